package fleet

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strings"
	"time"

	"ddocker/api/status"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/gossip/silence"
	"ddocker/protocol"
)

// Compose gives up a whole project if one container cannot be inspected. So the routes that only read find out quickly
// that no engine answers for a container, and then say what the cluster knows.

// Absence says why no engine answers for a container.
type Absence struct {
	Refusal error  // the answer to a client that needs the engine
	Says    string // the cause, as a sentence for the caller
	// MayServe says that only the agent is away or the engine is late, so that a container that ran probably still does.
	MayServe bool
}

// AcceptsAbsence reports whether the client takes the cluster's answer in place of an engine's. Most of ddocker's own
// commands would draw wrong conclusions from that.
func (c *Call) AcceptsAbsence() bool {
	return !c.IsFromDdocker() || c.URL.Query().Has(protocol.QueryUnreachable)
}

// IsFromDdocker reports whether the client is ddocker's own command line.
func (c *Call) IsFromDdocker() bool { return strings.HasPrefix(c.UserAgent(), "ddocker/") }

// Reading is the result of a request that only reads.
type Reading struct {
	status.Facts          // of the container that serves the request, which a move may have changed
	Body         []byte   // the engine's answer
	Away         *Absence // or why there is none
}

// Read sends the call to the container's engine. The error is a refusal, by that engine or by the cluster.
func (a *Fleet) Read(c *Call, t ledger.Target) (Reading, error) { return a.read(c, t, false) }

// ReachToRead is [Fleet.Reach], but leaves it to the caller to answer for an absent container.
func (a *Fleet) ReachToRead(c *Call, t ledger.Target) (Reading, error) { return a.read(c, t, true) }

func (a *Fleet) read(c *Call, t ledger.Target, pings bool) (Reading, error) {
	if lost := c.Container; lost.Is(ledger.Lost) {
		says := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) string { return status.DescribeLoss(l, lost) })
		return Reading{Facts: status.Facts{Record: lost}, Away: &Absence{Refusal: a.RefuseLost(lost, c.Ref), Says: says}}, nil
	}
	t, moving := a.followMove(c, t)
	r := Reading{Facts: status.Facts{Record: a.Record(t)}}
	absent := func(reach status.Reach, why error, mayServe bool) (Reading, error) {
		r.Reach, r.Away = reach, &Absence{Refusal: why, Says: wire.SentenceOf(why).For(a.Visibility(c)), MayServe: mayServe}
		return r, nil
	}
	if moving != nil {
		return absent(status.NotCreated, moving, false)
	}
	path, query := c.EnginePath(t.Container), c.URL.Query()
	if query.Del(protocol.QueryUnreachable); pings || t.Container == "" {
		path, query = "/_ping", nil
	}
	var err error
	r.Body, err = a.askHolder(c.Context(), t.Node, path, query)
	refused, answered := errors.AsType[*wire.StatusError](err)
	switch {
	case answered && refused.Status < http.StatusBadGateway && path != "/_ping":
		return r, err
	case err != nil:
		refusal := a.refuseSilent(c.Context(), t)
		return absent(a.WhyAbsent(t.Node), refusal, a.MayServe(t.Node, err))
	case t.Container != "":
		return r, nil
	case t.Placement != nil && strings.HasPrefix(t.Placement.ID, c.Ref): // a list has shown it under this ID
		return absent(status.NotCreated, a.RefuseUnmade(t), false)
	}
	return r, a.RefuseUnmade(t)
}

// askHolder sends a GET request to a node's engine. It waits for an engine that is merely late, but not for a silent machine.
func (a *Fleet) askHolder(ctx context.Context, node, path string, query url.Values) ([]byte, error) {
	if a.IsMachineSilent(node) {
		return nil, ErrSilent
	}
	ctx, done := a.whileMachineAnswers(ctx, node)
	defer done()
	// A host that has just returned is asked before gossip knows that: a proxy inspects its backends only once then.
	if closed := a.Unschedulable(node); closed || !a.Hosts.Answers(node) {
		wait := PingLateness
		if closed || a.Gone(node) {
			wait = Patience
		}
		soon, cancel := context.WithTimeout(ctx, wait)
		defer cancel()
		if _, err := a.Hosts.Do(soon, http.MethodGet, node, "/_ping", nil); err != nil {
			return nil, err
		}
		a.Hosts.restore(node)
	}
	ctx, awake := a.whileActive(ctx, node)
	defer awake()
	answer, err := a.Request(ctx, http.MethodGet, node, path, query, nil) // unlike Do, it leaves the API's version to the client
	if err != nil {
		return nil, err
	}
	if answer.Status != http.StatusOK {
		return nil, wire.ReadError(answer.Response(nil))
	}
	return answer.Body.Bytes(), nil
}

// whileMachineAnswers returns a context that ends when the node's machine proves silent. On an old connection to a machine
// that was unplugged, a request gets neither an error nor an answer. The caller calls done at the end of the request.
func (a *Fleet) whileMachineAnswers(ctx context.Context, node string) (_ context.Context, done func()) {
	ctx, cancel := context.WithCancel(ctx)
	watch := time.AfterFunc(Patience/3, func() {
		a.Cfg.Machines.Doubt(node)
		for ctx.Err() == nil {
			changed := a.Cfg.Machines.Changed()
			if a.IsMachineSilent(node) {
				cancel()
			}
			select {
			case <-changed:
			case <-ctx.Done():
			}
		}
	})
	return ctx, func() {
		watch.Stop()
		cancel()
	}
}

// IsMachineSilent reports whether the node's machine, and not merely its agent, does not answer.
func (a *Fleet) IsMachineSilent(node string) bool {
	return a.Cfg.Machines.Of(node).State == silence.Silent
}

// MayServe reports whether the containers of a node probably run on, although a request to its engine has failed with err.
func (a *Fleet) MayServe(node string, err error) bool {
	refused, answered := errors.AsType[*wire.StatusError](err)
	isEngineDown := answered && refused.Status == http.StatusBadGateway || a.Unschedulable(node)
	return !isEngineDown && !a.IsMachineSilent(node)
}
