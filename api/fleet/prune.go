package fleet

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	timestamp "github.com/docker/docker/api/types/time"
	"github.com/docker/docker/api/types/versions"

	"ddocker/api/plans"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/protocol"
)

// Docker's keys for what a prune removed.
const (
	ContainersDeleted = "ContainersDeleted"
	NetworksDeleted   = "NetworksDeleted"
	VolumesDeleted    = "VolumesDeleted"
)

// stepTimeout limits the removal of one thing, which may have to stop, or have many files.
const stepTimeout = 10 * time.Minute

// Take sends the call to each of the hosts that answers, and returns one answer for each host, in their
// order. It is for calls that may take their time on a host.
func (h *Hosts) Take(c *Call, query url.Values, list []Host) []Answer {
	answers := make([]Answer, len(list))
	var asking sync.WaitGroup
	for i, one := range list {
		answers[i] = Answer{Host: one, Err: ErrSilent}
		asking.Go(func() {
			if !h.Answers(one.ID) {
				return
			}
			if err := h.checkEngine(c.Context(), one.ID); err != nil {
				if c.Context().Err() == nil && !wire.IsEngineError(err) {
					h.NoteSilent(one.ID)
				}
				return
			}
			ctx, cancel := context.WithTimeout(c.Context(), takeTimeout)
			defer cancel()
			answers[i].Body, answers[i].Err = h.Do(ctx, c.Method, one.ID, c.EnginePath(""), query)
		})
	}
	asking.Wait()
	return answers
}

// checkEngine returns an error unless the node's engine answers soon. That of an unschedulable host must describe
// itself, because it also answers pings while its containerd hangs.
func (h *Hosts) checkEngine(ctx context.Context, id string) error {
	if _, err := h.Get(ctx, id, "/_ping", nil); err != nil || !h.api.Unschedulable(id) {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, OwnPatience)
	defer cancel()
	_, err := h.Do(ctx, http.MethodGet, id, "/info", nil)
	return err
}

// PruneUntil returns the time before which an image must have been made to be pruned, in seconds
// since 1970. wanted has the values of the filter "until".
func PruneUntil(wanted []string) (int64, error) {
	until := time.Now().Unix() + 1
	for _, text := range wanted {
		at, err := timestamp.GetTimestamp(text, time.Now())
		if err != nil {
			return 0, wire.Invalid("invalid filter: until=%s: %s", text, err)
		}
		seconds, _, _ := strings.Cut(at, ".")
		if until, err = strconv.ParseInt(seconds, 10, 64); err != nil {
			return 0, wire.Invalid("invalid filter: until=%s: %s", text, err)
		}
	}
	return until, nil
}

// UnusedPruner prunes containers, networks or volumes. An engine's own prune knows neither owners nor the queue, so
// things are removed one by one.
type UnusedPruner struct {
	Deleted string   // Docker's key for the list of what was removed
	Filters []string // the keys of filters that engines accept here
	// List returns the unused things of all users.
	List func(c *Call, s *PruneScope) []Unused
}

// Unused is a container, network or volume that a prune may remove.
type Unused struct {
	Thing    protocol.Effect
	Node     string
	Reported string // what stands for it in Docker's answer
	Labels   map[string]string
	Created  time.Time
	// Account is set if the owner has made it for somebody else: see [protocol.LabelAccount].
	Account string
	Backup  *ledger.Backup
	Blocked []protocol.Effect // the containers that cannot start without it
	// Remove returns a refusal if something uses the thing by then. Freed is in bytes.
	Remove func(ctx context.Context) (freed int64, err error)
}

// PruneUnused returns the [Pruner] for one kind of thing.
func (a *Fleet) PruneUnused(p UnusedPruner) Pruner {
	return func(c *Call, s *PruneScope) (CarryOut, error) {
		s.TakeNodeLabel()
		for key := range s.Filters {
			if !slices.Contains(p.Filters, key) {
				if c.Version != "" && versions.LessThan(c.Version, "1.42") { // as Docker 20.10 spells it
					return nil, wire.Refusef(http.StatusBadRequest, "Invalid filter '%s'", key)
				}
				return nil, wire.Refusef(http.StatusBadRequest, "invalid filter '%s'", key)
			}
		}
		until, err := PruneUntil(s.Filters["until"])
		if err != nil {
			return nil, err
		}

		chosen := map[string][]Unused{}
		for _, one := range p.List(c, s) {
			isMeant := one.Created.Unix() < until && s.Filters.Prunes(wire.WithOwner(one.Labels, one.Thing.Owner))
			if isMeant && a.chooseUnused(c, s, one) {
				chosen[one.Node] = append(chosen[one.Node], one)
			}
		}

		return func(w http.ResponseWriter) (any, error) {
			gone, freed := a.removeUnused(w, c, chosen)
			if p.Deleted == NetworksDeleted { // networks take no space
				return map[string]any{p.Deleted: gone}, nil
			}
			return map[string]any{p.Deleted: gone, "SpaceReclaimed": freed}, nil
		}, nil
	}
}

func (a *Fleet) chooseUnused(c *Call, s *PruneScope, one Unused) bool {
	thing := one.Thing
	isForAccount := c.Caller.Admin() && one.Account != "" && one.Account != c.Caller.Name

	switch {
	case slices.ContainsFunc(thing.Hosts, s.Excludes):
	case isForAccount && !s.AllUsers:
		s.Spare()
	case thing.Job != "":
		// Without its finished members, a job would seem complete with a part of its results.
		if s.Reaches(thing.Owner) {
			s.Warn(`the members of jobs are kept: "ddocker jobs prune" removes ended jobs`)
		}
	case thing.Owner == "" && !c.Caller.Admin():
		if a.SeesOf(c, "") && !engine.AnonymousName.MatchString(thing.Name) {
			s.Warn(`what was created outside the cluster is skipped while it has no owner: an admin can give it to you with "ddocker chown"`)
		}
	default:
		return s.Choose(append(plans.Removal(thing, one.Backup), one.Blocked...)...)
	}
	return false
}

// DeleteFor sends a DELETE with the caller's rights, as a step of a plan. It goes on if the client leaves.
func (a *Fleet) DeleteFor(c *Call, path string, query url.Values) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(c.Context()), stepTimeout)
	defer cancel()
	target := url.URL{Scheme: "http", Host: "ddocker", Path: path, RawQuery: query.Encode()}
	request, err := http.NewRequestWithContext(ctx, wire.Del, target.String(), http.NoBody)
	if err != nil {
		return err
	}

	answer := &wire.Recorder{Headers: http.Header{}, Status: http.StatusOK}
	a.As(c.Caller).ServeHTTP(answer, request)
	if answer.Status >= http.StatusBadRequest {
		return wire.ReadError(answer.Response(nil))
	}
	return nil
}

// IsAbsent reports whether [Fleet.DeleteFor] has found nothing to delete.
func IsAbsent(err error) bool { return err != nil && wire.StatusFor(err) == http.StatusNotFound }

// removeUnused works on all hosts at once, until the client leaves. It warns of each host's last failure.
func (a *Fleet) removeUnused(w http.ResponseWriter, c *Call, byHost map[string][]Unused) (gone []string, freed int64) {
	var mu sync.Mutex
	var removing sync.WaitGroup
	for node, things := range byHost {
		removing.Go(func() {
			var failure error
			for _, one := range things {
				ctx, cancel := context.WithTimeout(context.WithoutCancel(c.Context()), takeTimeout)
				size, err := one.Remove(ctx)
				isStuck := err != nil && (ctx.Err() != nil || !a.Hosts.Answers(node))
				cancel()
				if err == nil {
					mu.Lock()
					gone, freed = append(gone, one.Reported), freed+size
					mu.Unlock()
				} else if isStuck || !IsDeclined(err) {
					failure = fmt.Errorf("%s: %w", one.Thing.Name, err)
				}
				if isStuck || c.Context().Err() != nil {
					break
				}
			}
			if failure != nil {
				a.Log.Warn("a prune is incomplete", "host", a.Hosts.Name(node), "err", failure)
				mu.Lock()
				defer mu.Unlock()
				wire.Warn(w.Header(), fmt.Sprintf(`the prune is incomplete on host %s (%s): see "ddocker nodes", and try again`, a.Hosts.Name(node), failure))
			}
		})
	}
	removing.Wait()
	slices.Sort(gone)
	return gone, freed
}

// IsDeclined reports whether an error proves that a request was not carried out.
func IsDeclined(err error) bool {
	refused, ok := errors.AsType[*wire.StatusError](err)
	return ok && refused.Status < http.StatusInternalServerError || ledger.RefusalIn(err) != nil
}
