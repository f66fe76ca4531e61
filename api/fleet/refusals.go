package fleet

import (
	"bytes"
	"net/http"
	"slices"
	"time"

	"ddocker/api/local"
	"ddocker/api/wire"
	"ddocker/sched"
)

// An engine may refuse a request for a property of its own that the cluster does not know: its file system, a
// plugin, a network interface. Its words do not tell that from a request that is wrong everywhere, so other
// hosts are tried.

const (
	// MaxRefusals is how many engines may refuse one request.
	MaxRefusals = 8
	// refusalTime is how long their refusals may take before no further host is tried. An engine waits 15 s for
	// a plugin that it does not have.
	refusalTime = 10 * time.Second
)

// Refusals are the refusals of one request by engines. The zero value has none.
type Refusals struct {
	First *wire.Recorder // the one that the client gets if no host accepts the request
	Nodes []string
	// IsUnmet says that no engine is known to have a driver or a runtime that the request needs.
	IsUnmet bool
	all     []*wire.Recorder // in the order of Nodes
	took    time.Duration
}

// Add notes a refusal that took so long, and reports whether another host may be tried.
func (r *Refusals) Add(node string, answer *wire.Recorder, took time.Duration) bool {
	if r.First == nil {
		r.First = answer
	}
	r.Nodes, r.all, r.took = append(r.Nodes, node), append(r.all, answer), r.took+took
	return len(r.Nodes) < MaxRefusals && r.took < refusalTime
}

// ChooseRefusal returns the refusal for the client if no host accepts the request. If several engines have refused it alike,
// or no other could accept it, the host is not to blame. The refusal then has the engine's exact words, which clients compare.
func (a *Fleet) ChooseRefusal(r *Refusals) *wire.Recorder {
	if len(r.all) == 1 && !r.IsUnmet && len(a.Hosts.All()) > 1 {
		return r.First
	}
	plain := a.WithoutHost(r.all[0], r.Nodes[0])
	for i, other := range r.all {
		if !bytes.Equal(a.WithoutHost(other, r.Nodes[i]).Body.Bytes(), plain.Body.Bytes()) {
			return r.First
		}
	}
	return plain
}

// WithoutHost returns an engine's refusal without the name of the node, which that has added.
func (a *Fleet) WithoutHost(refusal *wire.Recorder, node string) *wire.Recorder {
	plain := &wire.Recorder{Headers: refusal.Headers.Clone(), Status: refusal.Status}
	plain.Headers.Del("Content-Length")
	plain.Body.Write(local.UnnameHost(refusal.Body.Bytes(), a.Hosts.Name(node)))
	return plain
}

// MayDiffer reports whether another engine may accept a request that one has refused with this status. A name
// that is taken and a lack of rights hold everywhere, and 502 and above come from no engine.
func MayDiffer(status int) bool {
	return slices.Contains([]int{http.StatusBadRequest, http.StatusNotFound, http.StatusInternalServerError, http.StatusNotImplemented}, status)
}

// PreferAsked makes the request prefer this node, which the client has asked.
func (a *Fleet) PreferAsked(r *sched.Request) {
	const words = "the host that was asked"
	if !slices.ContainsFunc(r.Prefer, func(known sched.Rule) bool { return known.Words == words }) {
		r.Prefer = append(r.Prefer, sched.Rule{Words: words, Hosts: []string{a.Cfg.Self}})
	}
}
