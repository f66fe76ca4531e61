package fleet

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	timestamp "github.com/docker/docker/api/types/time"

	"ddocker/api/wire"
	"ddocker/machine/engine"
	"ddocker/protocol"
)

// Docker's keys for what a prune removed.
const (
	ContainersDeleted = "ContainersDeleted"
	NetworksDeleted   = "NetworksDeleted"
	VolumesDeleted    = "VolumesDeleted"
)

// PruneEach makes every host that answers prune, and merges the lists of what they deleted under
// the key deleted. For each entry it calls include, which reports whether the client is told of it.
// If skip is not nil, it selects hosts that are left out.
func (a *Fleet) PruneEach(w http.ResponseWriter, c *Call, deleted string, skip func(Host) bool, include func(node, what string) bool) {
	query := c.URL.Query()
	f, err := wire.ParseFilters(query.Get("filters"))
	if err != nil {
		wire.Fail(w, http.StatusBadRequest, "invalid filter: %s", err)
		return
	}
	nodes := f.TakeLabel(protocol.LabelNode)
	if deleted == ContainersDeleted && len(f["label!"]) == 0 { // with two, an engine spares only what has both labels
		f["label!"] = []string{engine.LabelStarts}
	}
	query.Set("filters", f.String())
	total, gone := uint64(0), []json.RawMessage{}
	hosts := slices.DeleteFunc(a.Hosts.All(), func(one Host) bool {
		return len(nodes) > 0 && !slices.Contains(nodes, one.Name) || skip != nil && skip(one)
	})
	for _, one := range a.Hosts.Take(c, query, hosts) {
		if wire.IsEngineError(one.Err) {
			wire.FailWith(w, one.Err) // all engines judge the filters alike
			return
		}
		if one.Err != nil {
			a.Log.Warn("cannot prune host", "host", one.Name, "err", one.Err)
			continue
		}
		var done map[string]json.RawMessage
		var list []json.RawMessage
		var space uint64
		json.Unmarshal(one.Body, &done)
		json.Unmarshal(done[deleted], &list)
		json.Unmarshal(done["SpaceReclaimed"], &space)
		for _, what := range list {
			var name string
			if json.Unmarshal(what, &name) != nil || include(one.ID, name) {
				gone = append(gone, what)
			}
		}
		total += space
	}
	slices.SortFunc(gone, slices.Compare[json.RawMessage])
	gone = slices.CompactFunc(gone, slices.Equal[json.RawMessage]) // a network may be on several hosts
	answer := map[string]any{deleted: gone, "SpaceReclaimed": total}
	if deleted == NetworksDeleted {
		delete(answer, "SpaceReclaimed") // networks take no space
	}
	if len(gone) == 0 {
		answer[deleted] = nil // as engines do
	}
	wire.Reply(w, http.StatusOK, answer)
}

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

// checkEngine returns an error unless the node's engine answers soon. That of a closed host must describe
// itself, because it also answers pings while its containerd hangs.
func (h *Hosts) checkEngine(ctx context.Context, id string) error {
	if _, err := h.Get(ctx, id, "/_ping", nil); err != nil || !h.api.Closed(id) {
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

// PrunesByOwner reports whether a prune depends on owners, so that it needs [Fleet.PruneOwn].
func (a *Fleet) PrunesByOwner(c *Call) bool {
	f, _ := wire.ParseFilters(c.URL.Query().Get("filters")) // the prune refuses filters that cannot be read
	return !a.Who(c).Admin() || f.NamesOwner()
}

// OwnPrune is a prune that removes only the caller's things; all things count as an admin's. An engine's
// own prune does not know owners, so the things are removed one by one.
type OwnPrune struct {
	Deleted string   // Docker's key for the list of what was removed
	Filters []string // the keys of filters that engines accept here
	// List returns the caller's things that seem to be unused.
	List func(c *Call) []OwnThing
	// Remove returns an error if something uses the thing by then. freed is in bytes.
	Remove func(ctx context.Context, one *OwnThing) (freed int64, err error)
}

// OwnThing is one of the caller's containers, networks or volumes, and its host.
type OwnThing struct {
	Host
	Ref     string            // the engine's name or ID for it
	Labels  map[string]string // see wire.WithOwner
	Created time.Time
}

// PruneOwn carries out the prune.
func (a *Fleet) PruneOwn(w http.ResponseWriter, c *Call, p OwnPrune) {
	f, err := wire.ParseFilters(c.URL.Query().Get("filters"))
	if err != nil {
		wire.Fail(w, http.StatusBadRequest, "invalid filter: %s", err)
		return
	}
	nodes := f.TakeLabel(protocol.LabelNode)
	for key := range f {
		if !slices.Contains(p.Filters, key) {
			wire.Fail(w, http.StatusBadRequest, "invalid filter '%s'", key)
			return
		}
	}
	until, err := PruneUntil(f["until"])
	if err != nil {
		wire.FailWith(w, err)
		return
	}
	gone, freed := []string{}, int64(0)
	names := a.CallVolumes(c) // before the volumes are removed
	ctx, cancel := context.WithTimeout(context.WithoutCancel(c.Context()), takeTimeout)
	defer cancel()
	for _, one := range p.List(c) {
		switch {
		case len(nodes) > 0 && !slices.Contains(nodes, one.Name), one.Created.Unix() >= until, !f.Prunes(one.Labels):
			continue
		}
		n, err := p.Remove(ctx, &one)
		if err != nil {
			a.Log.Debug("cannot prune a user's object", "what", one.Ref, "host", one.Name, "err", err)
			continue
		}
		gone, freed = append(gone, one.Ref), freed+n
	}
	slices.Sort(gone)
	if p.Deleted == VolumesDeleted {
		for i := range gone {
			gone[i] = names.Of(gone[i])
		}
	}
	answer := map[string]any{p.Deleted: gone, "SpaceReclaimed": freed}
	if p.Deleted == NetworksDeleted {
		delete(answer, "SpaceReclaimed") // as in PruneEach
	}
	if len(gone) == 0 {
		answer[p.Deleted] = nil
	}
	wire.Reply(w, http.StatusOK, answer)
}
