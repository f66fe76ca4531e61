package nodetest

import (
	"context"
	"sync"
	"time"

	"ddocker/gossip/silence"
)

// Machines is the silence.Machines of all nodes of a test. The machine of a node that gossip reports as dead is silent at
// once, unless Set says otherwise.
type Machines struct {
	alive func(node string) bool

	mu      sync.Mutex
	states  map[string]silence.State
	since   map[string]time.Time
	changed chan struct{}
}

// NewMachines returns machines that follow what alive says of their agents.
func NewMachines(alive func(node string) bool) *Machines {
	return &Machines{alive: alive, states: map[string]silence.State{}, since: map[string]time.Time{}, changed: make(chan struct{})}
}

// Set gives a node a state from now on, whatever gossip says. With silence.Answers the node follows gossip again.
func (m *Machines) Set(node string, state silence.State) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.states[node], m.since[node] = state, time.Now()
	close(m.changed)
	m.changed = make(chan struct{})
}

// Of returns the verdict on a node.
func (m *Machines) Of(node string) silence.Verdict {
	alive := m.alive(node)
	m.mu.Lock()
	defer m.mu.Unlock()
	v := silence.Verdict{State: m.states[node], Gone: !alive, Witnessed: true}
	if v.State == silence.Answers && alive {
		delete(m.since, node)
		return v
	}
	if m.since[node].IsZero() {
		m.since[node] = time.Now()
	}
	if v.Since = m.since[node]; v.State != silence.AgentAway {
		v.State, v.For = silence.Silent, time.Since(v.Since)
	}
	return v
}

// Changed returns a channel that the next Set closes.
func (m *Machines) Changed() <-chan struct{} {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.changed
}

// Probe is Of.
func (m *Machines) Probe(_ context.Context, node string) silence.Verdict { return m.Of(node) }

// Doubt does nothing.
func (m *Machines) Doubt(string) {}

// Heard does nothing.
func (m *Machines) Heard(string) {}
