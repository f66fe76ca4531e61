package local

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

const (
	// PathPrepare makes a node's engine create a network of the cluster, unless it has it.
	PathPrepare = "/ddocker/local/furnish"
	// PathClear makes a node's engine remove what is left of a network or a volume that was removed
	// from the cluster.
	PathClear = "/ddocker/local/clear"
	// PathNamesakes makes a node report its unmanaged volumes, and the namesakes among them, now.
	PathNamesakes = "/ddocker/local/namesakes"
	// PathRenameVolume gives the unmanaged volume "name" the name "to".
	PathRenameVolume = "/ddocker/local/rename-volume"
	// PathWritten asks what somebody has put into volumes, or into a container that never ran.
	// PathDepart removes such a container, unless there is something in it.
	PathWritten = "/ddocker/local/written"
	PathDepart  = "/ddocker/local/depart"
)

// prepare makes sure that this engine has a network of the cluster, and answers with the network's
// ID.
func (l *Local) prepare(w http.ResponseWriter, r *http.Request) {
	query := r.URL.Query()
	l.catchUp(r.Context(), query.Get(wire.QueryIndex))
	err := l.Cfg.Node.EnsureNetwork(r.Context(), query.Get("name"))
	if err == nil && query.Has(QueryPlacement) {
		err = l.Cfg.Node.JoinNetworks(r.Context(), query.Get(QueryPlacement))
	}
	if err != nil {
		wire.FailWith(w, err)
		return
	}
	var id string
	l.Cfg.Log.View(func(v *ledger.Ledger) {
		if o := v.Object(ledger.Network, query.Get("name")); o != nil {
			i, _ := o.Instance(l.Cfg.Self)
			id = i.ID
		}
	})
	wire.Reply(w, http.StatusOK, map[string]string{"ID": id})
}

// clearUp removes what this engine still has of a network or a volume that was removed from the
// cluster.
func (l *Local) clearUp(w http.ResponseWriter, r *http.Request) {
	query := r.URL.Query()
	l.catchUp(r.Context(), query.Get(wire.QueryIndex))
	if err := l.Cfg.Node.RemoveLeftover(r.Context(), ledger.Kind(query.Get("kind")), query.Get("name")); err != nil {
		wire.FailWith(w, err)
		return
	}
	w.WriteHeader(http.StatusNoContent)
}

func (l *Local) reportNamesakes(w http.ResponseWriter, r *http.Request) {
	l.catchUp(r.Context(), r.URL.Query().Get(wire.QueryIndex))
	if err := errors.Join(l.Cfg.Node.ReportNamesakes(r.Context()), l.Cfg.Node.ReportVolumes(r.Context())); err != nil {
		wire.FailWith(w, err)
	}
}

func (l *Local) renameVolume(w http.ResponseWriter, r *http.Request) {
	query := r.URL.Query()
	if err := l.Cfg.Node.RenameUnmanagedVolume(r.Context(), query.Get("name"), query.Get("to")); err != nil {
		wire.FailWith(w, err)
	}
}

// written answers what would be lost with a container or with volumes of this engine. With depart,
// it removes the container if nothing would be lost.
func (l *Local) written(w http.ResponseWriter, r *http.Request, depart bool) {
	query := r.URL.Query()
	l.catchUp(r.Context(), query.Get(wire.QueryIndex))
	var what string
	var err error
	switch container := query.Get("container"); {
	case depart:
		what, err = l.Cfg.Node.RemoveMoved(r.Context(), container)
	case container != "":
		what, err = l.Cfg.Node.ExamineForMove(r.Context(), container)
	default:
		what, err = l.Cfg.Engine.FindFile(r.Context(), query["volume"])
	}
	if err != nil {
		wire.FailWith(w, err)
		return
	}
	wire.Reply(w, http.StatusOK, map[string]string{"What": what})
}

// prune passes a prune of containers to this engine, and tells the cluster which containers it
// removed.
func (l *Local) prune(w http.ResponseWriter, r *http.Request, version string) {
	answer := &wire.Recorder{Headers: http.Header{}, Status: http.StatusOK}
	keep := l.watchAnonymous(context.WithoutCancel(r.Context()), nil)
	l.pass(answer, r, version, "/containers/prune")
	if err := keep(); err != nil {
		l.Cfg.Logger.Warn("the anonymous volumes of pruned containers have lost their owners", "err", err)
	}
	var done struct{ ContainersDeleted []string }
	if answer.Status == http.StatusOK {
		json.Unmarshal(answer.Body.Bytes(), &done)
	}
	for _, id := range done.ContainersDeleted {
		// If this fails, the node does it at its next comparison with the engine.
		if err := l.Cfg.Node.Removed(r.Context(), id); err != nil {
			w.Header().Add("Warning", fmt.Sprintf("199 ddocker %q", err.Error()))
		}
	}
	for key, values := range answer.Headers {
		w.Header()[key] = values
	}
	w.WriteHeader(answer.Status)
	w.Write(answer.Body.Bytes())
}
