package containers

import (
	"cmp"
	"context"
	"maps"
	"net/http"

	"ddocker/api/fleet"
	"ddocker/api/wire"
)

// A create has three parts: [Containers.order] reads the request, [Containers.createOnce] makes one attempt at it, and
// [remedies] say what is done when an attempt fails.

func (a *Containers) create(w http.ResponseWriter, c *fleet.Call) error {
	var order *Order
	body, err := wire.Receive(w, c.Request, wire.CreateShape())
	if err == nil {
		order, err = a.gatherOrder(c, body)
	}
	if err != nil {
		return a.CallVolumes(c).InRefusal(err)
	}
	return a.createOrdered(w, c, order)
}

// creation is an order on its way to a host.
type creation struct {
	api   *Containers
	call  *fleet.Call
	order *Order

	// The last attempt has ended with either the holder's answer or an error.
	answer *wire.Recorder
	err    error

	retries int             // of this round: see [sharesRetries]
	used    map[string]bool // by the names of the remedies
	// unsureMove says that other containers may or may not be moving for this one. No remedy follows that.
	unsureMove error
}

// createOrdered makes attempts at an order until its container is made or no remedy is left, and answers the client.
func (a *Containers) createOrdered(w http.ResponseWriter, c *fleet.Call, order *Order) error {
	order.following.spread = order.Reserve.Spread
	a.awaitPrevious(c.Context(), order)
	a.rankSweepHosts(c.Context(), order)
	a.untieFromFullDisk(c.Context(), order)

	cr := &creation{api: a, call: c, order: order, used: map[string]bool{}}
	for {
		cr.answer, cr.err = a.createOnce(c, order)
		if cr.isMade() || !cr.applyRemedy() {
			break
		}
	}

	answer, err := cr.conclude()
	if err != nil {
		return err
	}
	relayAnswer(w, answer)
	return nil
}

func (cr *creation) ctx() context.Context { return cr.call.Context() }

func (cr *creation) isMade() bool { return cr.err == nil && cr.answer.Status == http.StatusCreated }

// conclude follows the last attempt. It returns what the client gets: an engine's answer, or an error of the cluster.
func (cr *creation) conclude() (*wire.Recorder, error) {
	a, c, o := cr.api, cr.call, cr.order
	switch {
	case cr.isMade():
		a.finishCreate(c, o, cr.answer.Body.Bytes())
		return cr.answer, nil
	case cr.isEngineToBlame():
		return a.ChooseRefusal(&o.refusals), nil
	case isFull(cr.err):
		return nil, cr.explainFull(cmp.Or(cr.unsureMove, cr.err))
	case cr.err != nil:
		return nil, a.CallVolumes(c).InRefusal(a.adviseOtherName(c, o.Reserve.Name, o.Reserve.Job, cr.err))
	case a.isWrongAnywhere(o, cr.answer):
		return a.WithoutHost(cr.answer, o.last.node), nil
	}
	return cr.answer, nil
}

// explainFull adds to the error of an order that no host can take what is in its way, and what its owner can do.
func (cr *creation) explainFull(err error) error {
	a, c, o := cr.api, cr.call, cr.order
	err = a.explainStays(c, o, err)
	err = a.CallVolumes(c).InRefusal(err)
	err = a.gpus.AddHolders(c, &o.Reserve.Request, err)
	err = a.addModels(&o.Reserve.Request, err)
	err = o.fetching.explain(err)
	return a.adviseWaiting(cr.ctx(), o.asQueued(), err)
}

// relayAnswer gives the client a holder's answer to its create.
func relayAnswer(w http.ResponseWriter, answer *wire.Recorder) {
	answer.Headers.Del(wire.HeaderBusy)
	maps.Copy(w.Header(), answer.Headers)
	w.WriteHeader(answer.Status)
	_, _ = w.Write(answer.Body.Bytes()) // it fails only if the client has gone
}
