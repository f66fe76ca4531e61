package runner

import (
	"encoding/json"
	"errors"
	"os"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/internal/durable"
	"ddocker/machine/engine"
)

// Notes is the part of a runner's memory that outlives the agent. The notes of all runners are in one file, by placement.
type Notes struct {
	// Decided is the time of the preemption whose stop the audit log has, and Signalled how far that stop has come. So the
	// next life of the agent repeats neither the entry nor a signal.
	Decided   time.Time        `json:"decided,omitzero"`
	Signalled engine.Signalled `json:"signalled,omitempty"`
	// Stop is a user's stop that the ledger does not have yet.
	Stop *ledger.Stop `json:"stop,omitempty"`
	// Signal is a user's signal that may still end the container.
	Signal *Signal `json:"signal,omitempty"`
	// Ending is the stop of a job's member, until the ledger has its end.
	Ending *Ending `json:"ending,omitempty"`
	// Outgrown is the stop of a container above its share, until the ledger has it.
	Outgrown *ledger.Excess `json:"outgrown,omitempty"`
	// Dispatch is written before a container that has run before is started from the queue.
	Dispatch *Dispatch `json:"call,omitempty"`
	// Paused is the container that a move will start again. Without a leader only this note keeps it from being removed.
	Paused *Instance `json:"paused,omitempty"`
}

// Instance is a container between two starts. Started is as in [engine.Details].
type Instance struct {
	Container string `json:"container"`
	Started   string `json:"started,omitempty"`
}

// Dispatch is a container as it was before the start for one dispatch. Woke tells the restart after a move from the dispatch before.
type Dispatch struct {
	Run     uint64    `json:"run,omitempty"`
	Woke    time.Time `json:"woke"`
	Started string    `json:"started,omitempty"`
}

func (c *Dispatch) isOf(p *ledger.Placement) bool {
	return c != nil && p.Dispatched() && c.Run == p.Run && c.Woke.Equal(p.Woke)
}

// Signal is a signal that programs may outlive. It is a stop of the Run if the container that has begun at Started ends
// before Until.
type Signal struct {
	Run     uint64    `json:"run,omitempty"`
	Started string    `json:"started"`
	Until   time.Time `json:"until"`
}

// isOutlived reports whether the signal has not ended the container, and cannot do so any more.
func (s *Signal) isOutlived(c *engine.Details, now time.Time) bool {
	switch {
	case c.Started != s.Started:
		return true
	case c.Running:
		return now.After(s.Until)
	}
	return c.Finished.After(s.Until)
}

// prune forgets what is over for the placement, which may be nil. The file need not follow: each note says what it is about.
func (notes *Notes) prune(p *ledger.Placement, node string) {
	if !p.IsStopping() {
		notes.Decided, notes.Signalled = time.Time{}, engine.SignalledNone
	}
	if p == nil || p.Node != node {
		notes.Signal, notes.Ending = nil, nil
	}
	if !notes.Dispatch.isOf(p) {
		notes.Dispatch = nil
	}
	if !p.IsPausedByMove() {
		notes.Paused = nil
	}
}

// loadNotes reads the file, once. The caller must hold mu.
func (n *Runners) loadNotes() {
	if n.all != nil {
		return
	}
	n.all = map[string]*runner{}
	var saved map[string]Notes
	text, err := os.ReadFile(n.Cfg.StopsFile)
	if err == nil {
		err = json.Unmarshal(text, &saved)
	}
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		n.Log.Warn("the notes of the previous agent are unreadable: containers may get a signal again", "file", n.Cfg.StopsFile, "err", err)
	}
	for placement, notes := range saved {
		n.find(placement).memory.Notes = notes
	}
}

// note changes a runner's notes, and returns when they are on disk. A full disk must not keep a container from stopping, so
// a failure is only logged.
func (n *Runners) note(r *runner, change func(*Notes)) {
	n.saving.Lock()
	defer n.saving.Unlock()
	saved := map[string]Notes{}
	n.mu.Lock()
	change(&r.memory.Notes)
	for key, other := range n.all {
		if other.memory.Notes != (Notes{}) {
			saved[key] = other.memory.Notes
		}
	}
	n.mu.Unlock()
	text, err := json.Marshal(saved)
	if err == nil {
		err = durable.Write(n.Cfg.StopsFile, text)
	}
	if err != nil {
		n.Log.Warn("a restart of the agent would forget a stop or a start", "placement", r.key, "err", err)
	}
}
