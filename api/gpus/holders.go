package gpus

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/container"

	"ddocker/api/fleet"
	"ddocker/api/local"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/sched"
)

// shownHolders is the highest number of containers that a refusal names.
const shownHolders = 4

// holder is a container that holds GPUs which a refused request could use.
type holder struct {
	*protocol.CardHolder
	host     string
	starting bool // the cluster is about to start it
}

// AddHolders adds the containers that hold the wanted GPUs to a refusal for lack of GPUs. It
// marks stopped containers, because they keep their GPUs and are easily overlooked. It does not
// name containers that the caller may not see, nor those with shares, which may be a whole class.
// Other errors are returned unchanged.
func (a *GPUs) AddHolders(c *fleet.Call, r *sched.Request, err error) error {
	refusal, ok := errors.AsType[*ledger.Refusal](err)
	if !ok || refusal.Code != ledger.Full || !r.AllGPUs && len(r.GPUs) == 0 {
		return err
	}
	ended, unstarted := "stopped, and keeps them until it is removed", "not started yet, and keeps them until it is removed"
	if ledger.See(a.Cfg.Log, (*ledger.Ledger).Rests) {
		ended, unstarted = "not running, and releases them soon unless it is started", "not started yet"
	}
	var words []string
	holders, shares := a.holding(r) // first: a container that starts in between is then not taken for a stopped one
	var ids []string
	for _, h := range holders {
		ids = append(ids, h.ID)
	}
	sees, stopped := a.Visibility(c), a.ListStopped(c.Context(), ids)
	for _, h := range holders {
		switch {
		case !sees(h.Owner):
		case h.starting:
			words = append(words, h.Name+" on "+h.host+" (starting)")
		case stopped[h.ID] == container.StateCreated:
			words = append(words, fmt.Sprintf("%s on %s (%s)", h.Name, h.host, unstarted))
		case stopped[h.ID] != "":
			words = append(words, fmt.Sprintf("%s on %s (%s)", h.Name, h.host, ended))
		default:
			words = append(words, h.Name+" on "+h.host)
		}
	}
	if more := len(words) - shownHolders; more > 0 {
		words = append(words[:shownHolders], fmt.Sprintf("%d more", more))
	}
	if shares == 1 {
		words = append(words, "1 container with a share")
	} else if shares > 1 {
		words = append(words, fmt.Sprintf("%d containers with shares", shares))
	}
	if len(words) == 0 {
		return err
	}
	return refusal.Between("", "; GPUs are held by "+strings.Join(words, ", "))
}

// holding returns the containers with whole GPUs that the request could use, on hosts that have enough such
// GPUs, and the number of shares of such GPUs.
func (a *GPUs) holding(r *sched.Request) (list []holder, shares int) {
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, h := range l.Hosts() {
			if _, may := r.Admits(h); !may {
				continue
			}
			known, fit, sharesHere := gpusOf(l, h.ID), 0, 0
			var here []holder
			for i := range h.GPUs {
				if !Matches(r, &h.GPUs[i]) || h.GPUs[i].Unavailable.Fault == sched.GPUDrained {
					continue
				}
				fit++
				user := known.holders[h.GPUs[i].UUID]
				if n := len(known.shares[h.GPUs[i].UUID]); n > 0 {
					sharesHere += n
				} else if user != nil && !slices.ContainsFunc(here, func(o holder) bool { return o.CardHolder == user }) {
					here = append(here, holder{user, h.Name, l.PlacementOf(user.ID).Dispatched()})
				}
			}
			if fit >= len(r.GPUs) {
				list, shares = append(list, here...), shares+sharesHere
			}
		}
	})
	return list, shares
}

// Matches reports whether the request could use the GPU.
func Matches(r *sched.Request, g *sched.GPU) bool {
	if !r.RunsOn(g.Traits) || r.Share() > g.Shareable() {
		return false
	}
	return r.AllGPUs || slices.ContainsFunc(r.GPUs, func(w sched.GPURequest) bool {
		return (w.UUID == "" || w.UUID == g.UUID || w.UUID == g.Of) && (w.Index == "" || w.Index == g.Index) &&
			(w.Model == "" || sched.SameModel(g.Model, w.Model)) && g.HasSize(w.Memory)
	})
}

// ListStopped returns the states of those of these containers that are not running, by ID, on the hosts that answer.
func (a *GPUs) ListStopped(ctx context.Context, ids []string) map[string]string {
	ids = slices.DeleteFunc(ids, func(id string) bool { return id == "" })
	if len(ids) == 0 {
		return nil // an empty filter would match all
	}

	states := map[string]string{}
	wanted := wire.Filters{"id": ids[:min(len(ids), local.MaxListedIDs)], "status": {"created", "exited", "dead"}}
	query := url.Values{"all": {"1"}, "filters": {wanted.String()}}
	for _, one := range a.Hosts.Each(ctx, wire.PathContainers, query) {
		var list []struct{ ID, State string }
		if one.Err == nil && json.Unmarshal(one.Body, &list) == nil {
			for _, c := range list {
				states[c.ID] = c.State
			}
		}
	}
	return states
}
