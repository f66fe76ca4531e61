package runner

import (
	"encoding/json"
	"maps"
	"os"
	"sync"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/internal/durable"
	"ddocker/machine/engine"
)

// stops has how far the stops of preempted containers have come, by placement. It is also in a file, so that the next
// life of the agent repeats neither a signal nor an entry of the audit log.
type stops struct {
	mu  sync.Mutex
	all map[string]stop // nil until the file is read
}

// stop is a stop that the audit log has.
type stop struct {
	Decided   time.Time        `json:"decided"` // the preemption's At
	Signalled engine.Signalled `json:"signalled,omitempty"`
}

// findStop returns how far the stop of a preempted container has come, and false if it has not begun.
func (n *Runners) findStop(p *ledger.Placement) (engine.Signalled, bool) {
	n.stops.mu.Lock()
	defer n.stops.mu.Unlock()
	if n.stops.all == nil {
		if text, err := os.ReadFile(n.Cfg.StopsFile); err != nil || json.Unmarshal(text, &n.stops.all) != nil || n.stops.all == nil {
			n.stops.all = map[string]stop{} // stops begin anew
		}
	}
	if s := n.stops.all[p.ID]; s.Decided.Equal(p.Preemption.At) {
		return s.Signalled, true
	}
	return engine.SignalledNone, false
}

// noteStop records how far a stop has come, and forgets those that are over. It must follow findStop.
func (n *Runners) noteStop(p *ledger.Placement, signalled engine.Signalled) {
	n.stops.mu.Lock()
	defer n.stops.mu.Unlock()
	maps.DeleteFunc(n.stops.all, func(id string, _ stop) bool { return !n.Placement(id).IsStopping() })
	n.stops.all[p.ID] = stop{p.Preemption.At, signalled}
	if n.Cfg.StopsFile == "" {
		return
	}
	text, _ := json.Marshal(n.stops.all) // it has only times and numbers
	if err := durable.Write(n.Cfg.StopsFile, text); err != nil {
		n.Log.Warn("a restart of the agent would signal this container again", "container", p.Name, "err", err)
	}
}
