package local

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/url"
	"time"

	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/gpu"
	"ddocker/protocol"
)

// PathReadings returns a node's Readings.
const PathReadings = "/ddocker/local/readings"

const (
	// listPatience is how long the readings wait for the engine. Those of the GPUs are sent without it.
	listPatience = 3 * time.Second
	// MaxListedIDs keeps a filter well below the size that an engine allows for a request's head.
	MaxListedIDs = 5000
)

// Readings is the part of the cluster's picture that only the host knows.
type Readings struct {
	GPUs []protocol.GPUReading `json:"Cards"`
	// Containers is nil if the engine does not answer. It may lack members of jobs that wait or have ended.
	Containers []ContainerState
	// Activities has the running containers of the cluster, by ID. It is empty if the host cannot tell.
	Activities map[string]protocol.Activity `json:",omitempty"`
	// GPUMemory has the bytes that the containers with processes on a GPU use there, by ID; nil if the driver does not tell.
	GPUMemory map[string]*int64 `json:",omitempty"`
}

// ContainerState is a part of a row in an engine's list.
type ContainerState struct{ ID, State, Status string }

func (l *Local) readings(w http.ResponseWriter, r *http.Request) {
	all := Readings{Containers: l.containerStates(r.Context()), GPUMemory: map[string]*int64{}}
	if all.Containers != nil {
		all.Activities, _ = l.Cfg.Usage.Activities(r.Context()) // the GPUs are sent all the same
	}
	for _, g := range l.Cfg.Usage.GPUs().GPUs {
		all.GPUs = append(all.GPUs, protocol.GPUReading{
			UUID: g.UUID, Index: g.Index, Model: g.Model, Profile: g.Profile, Memory: g.Memory,
			Used: ifRead(g.Used), Utilization: ifRead(g.Utilization), Temperature: ifRead(g.Temperature), Power: ifRead(g.Power),
			Idle: g.Idle, Hour: l.Cfg.Usage.LastHour(g.UUID),
		})
		for _, p := range g.Processes {
			all.GPUMemory[p.Container] = nil
			if used, known := g.MemoryOf(p.Container); known {
				all.GPUMemory[p.Container] = &used
			}
		}
	}
	wire.Reply(w, http.StatusOK, all)
}

func ifRead[N int | int64](n N) *N {
	if n == gpu.Unread {
		return nil
	}
	return &n
}

// containerStates returns nil if the engine does not answer.
func (l *Local) containerStates(ctx context.Context) (list []ContainerState) {
	ctx, cancel := context.WithTimeout(ctx, listPatience)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://docker"+wire.PathContainers+"?"+l.chooseContainers().Encode(), nil)
	if err != nil {
		return nil
	}
	answer, err := l.Open(r, wire.OwnVersion)
	if err != nil {
		return nil
	}
	defer answer.Body.Close()
	if json.NewDecoder(io.LimitReader(answer.Body, wire.MaxAnswer)).Decode(&list) != nil {
		return nil
	}
	return list
}

// chooseContainers returns the query for the engine's list. It leaves out the members of jobs that rest:
// an engine takes seconds to list thousands.
func (l *Local) chooseContainers() url.Values {
	ids := map[string]bool{}
	l.Cfg.Log.View(func(state *ledger.Ledger) {
		n := state.Node(l.Cfg.Self)
		if n == nil {
			return
		}
		for _, o := range n.Observed.Containers {
			ids[o.ID] = true
		}
		for _, p := range state.Live(n.Node) {
			isRestingMember := p.Job != nil && p.Rests()
			if !isRestingMember && p.Container != "" {
				ids[p.Container] = true
			}
		}
	})
	switch {
	case len(ids) > MaxListedIDs:
		return url.Values{"all": {"1"}}
	case len(ids) == 0: // an empty filter would match all
		return nil
	}
	return url.Values{"all": {"1"}, "filters": {string(wire.Raw(map[string]any{"id": ids}))}}
}
