package fleet

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/docker/docker/api/types/versions"

	"ddocker/api/wire"
)

// APIRange has the versions of the API that an engine speaks, and what else it says about itself.
// It is empty until the engine has answered.
type APIRange struct {
	Oldest, Newest string
	Machine        string // the processor, as Go names it: "amd64"
	Builder        string // the builder that clients should use; used only of this node's engine
	Swarm          bool   // it tells clients about Swarm, as engines since 23 do; used only of this node's engine
}

// Own returns the versions of this node's engine.
func (h *Hosts) Own() APIRange {
	h.Mu.Lock()
	defer h.Mu.Unlock()
	return h.Versions[h.api.Cfg.Self]
}

// upgraded forgets the versions of a host's engine if an answer shows another newest version.
func (h *Hosts) upgraded(id, newest string) {
	h.Mu.Lock()
	defer h.Mu.Unlock()
	if newest != "" && h.Versions[id].Newest != newest {
		delete(h.Versions, id)
	}
}

// Common returns the versions that all engines speak whose versions are known: up to the lowest of
// their newest versions. So a new client asks for nothing that only some engines know. Each engine
// is asked once, and again after an upgrade. An engine that does not answer costs one wait.
func (h *Hosts) Common(ctx context.Context) (all APIRange) {
	list := h.askRanges(ctx)
	h.Mu.Lock()
	defer h.Mu.Unlock()
	for _, one := range list {
		r := h.Versions[one.ID]
		if r.Newest == "" {
			continue
		}
		if all.Newest == "" || versions.LessThan(r.Newest, all.Newest) {
			all.Newest = r.Newest
		}
		if all.Oldest == "" || versions.GreaterThan(r.Oldest, all.Oldest) {
			all.Oldest = r.Oldest
		}
	}
	if all.Newest != "" && versions.GreaterThan(all.Oldest, all.Newest) {
		all.Oldest = all.Newest // there is no common version: each request is changed to the version of its engine
	}
	return all
}

// Speaking returns the IDs of the nodes whose engines speak the version, in ascending order.
func (h *Hosts) Speaking(ctx context.Context, version string) (ids []string) {
	list := h.askRanges(ctx)
	h.Mu.Lock()
	defer h.Mu.Unlock()
	for _, one := range list {
		if r := h.Versions[one.ID]; r.Newest != "" && !versions.LessThan(r.Newest, version) {
			ids = append(ids, one.ID)
		}
	}
	slices.Sort(ids)
	return ids
}

// Machines returns the processors of the nodes, by ID, as far as they are known.
func (h *Hosts) Machines(ctx context.Context) map[string]string {
	list := h.askRanges(ctx)
	h.Mu.Lock()
	defer h.Mu.Unlock()
	kinds := map[string]string{}
	for _, one := range list {
		if kind := h.Versions[one.ID].Machine; kind != "" {
			kinds[one.ID] = kind
		}
	}
	return kinds
}

// askRanges asks the engines whose versions are unknown, and returns all nodes.
func (h *Hosts) askRanges(ctx context.Context) []Host {
	list := h.All()
	var asking sync.WaitGroup
	for _, one := range list {
		h.readAbout(one.ID)
		h.Mu.Lock()
		known := h.Versions[one.ID].Newest != ""
		h.Mu.Unlock()
		if !known && h.Answers(one.ID) {
			asking.Go(func() {
				defer h.AwaitConnecting(ctx, one.ID)()
				h.AskRange(ctx, one.ID, Patience)
			})
		}
	}
	asking.Wait()
	return list
}

// AskRange asks a node's engine for its versions, and waits that long for the answer.
func (h *Hosts) AskRange(ctx context.Context, id string, wait time.Duration) {
	waiting, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	body, err := h.Do(waiting, http.MethodGet, id, "/version", nil)
	if err != nil {
		if ctx.Err() == nil && !wire.IsEngineError(err) {
			h.NoteSilent(id)
		}
		return
	}
	var v struct{ APIVersion, MinAPIVersion, Arch string }
	if json.Unmarshal(body, &v) != nil || v.APIVersion == "" {
		return
	}
	r := APIRange{Oldest: cmp.Or(v.MinAPIVersion, v.APIVersion), Newest: v.APIVersion, Machine: v.Arch}
	if id == h.api.Cfg.Self {
		if header, _, err := h.Exchange(waiting, http.MethodGet, id, "/_ping", nil); err == nil {
			r.Builder, r.Swarm = header.Get("Builder-Version"), header.Get("Swarm") != ""
		}
	}
	h.Mu.Lock()
	defer h.Mu.Unlock()
	h.Versions[id] = r
}

// InComponent returns the engine's component of an answer to /version with these versions in it.
func (r APIRange) InComponent(component json.RawMessage) json.RawMessage {
	var c, details map[string]json.RawMessage
	if r.Newest == "" || json.Unmarshal(component, &c) != nil || json.Unmarshal(c["Details"], &details) != nil || details["ApiVersion"] == nil {
		return component
	}
	details["ApiVersion"], details["MinAPIVersion"] = wire.Raw(r.Newest), wire.Raw(r.Oldest)
	c["Details"] = wire.Raw(details)
	return wire.Raw(c)
}
