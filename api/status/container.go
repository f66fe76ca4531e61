package status

import (
	"time"

	"github.com/docker/docker/api/types/container"

	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// Reach says whether an engine answers for a container, or why not.
type Reach uint8

// The values of Reach. A caller that has asked no host assumes Up.
const (
	Up Reach = iota
	EngineDown
	HostDown   // the agent does not answer, or the whole machine
	NotCreated // the host answers, and is still creating the container
)

// Facts is what the caller has found out about a container. Only the record is required.
type Facts struct {
	ledger.Record
	Reach Reach
	// EngineState is empty if the engine was not asked, or has not shown the container. EngineEnd may come with "exited".
	EngineState container.ContainerState
	EngineEnd   *ledger.End
	// WhenAsked is the placement at the time of the question. The answer lacks a start that the cluster has made since.
	WhenAsked *ledger.Placement
	// IsStartRefused says that the host would refuse a start, because of its owner's rights.
	IsStartRefused bool
}

// SetEngineState adds what an inspection says. The ledger has no end of a container that keeps its resources.
func (f *Facts) SetEngineState(state container.State) {
	f.EngineState = state.Status
	if state.Status != container.StateExited {
		return
	}
	finished, _ := time.Parse(time.RFC3339Nano, state.FinishedAt) // zero if it is unknown
	f.EngineEnd = &ledger.End{Code: state.ExitCode, At: finished}
	if state.OOMKilled {
		f.EngineEnd.Cause = ledger.CauseMemory
	}
}

// Phase is what a container is doing.
type Phase uint8

// The phases.
const (
	Creating Phase = iota
	Queued
	Starting    // the cluster is about to start it
	Running     // also while it is paused
	Moving      // it is stopped for the last part of a move, restore or failover
	NotRunning  // it has ended, or has never started
	Unreachable // it may be running
	Lost
)

// States that the cluster adds to Docker's.
const (
	StateUnreachable container.ContainerState = "unreachable"
	StateLost        container.ContainerState = "lost"
)

// Status is what a container is doing, and why.
type Status struct {
	Facts
	Phase Phase
	// State is the phase for Docker's clients. It differs from the engine's where the cluster knows better.
	State container.ContainerState
	End   *ledger.End // of its last run, if that is known
	// IsInactive says that the ledger knows that it has ended, is queued, or was stopped. StoppedByUser is the last of these.
	IsInactive, StoppedByUser bool
	// MovesTo is the name of the host to which it is moving. Resumes says that a move has stopped it, and starts it again.
	MovesTo    string
	Resumes    bool
	Conditions []protocol.Condition
}

// Of returns the status of a container.
func Of(l *ledger.Ledger, f Facts) Status {
	s, p := Status{Facts: f, End: findEnd(l, f)}, f.Placement
	if p != nil {
		s.IsInactive = p.Rests() || p.Stopped || p.Muted
		s.StoppedByUser, s.Resumes = p.Stopped, resumes(f)
	}
	if p.IsMigrating() {
		s.MovesTo = l.NodeName(p.Target())
	}
	s.Phase, s.State = s.findPhase(), s.findState()
	if p != nil {
		s.Conditions = s.listConditions(l)
	}
	return s
}

// OfPlacement returns the status of a present container as far as the ledger alone knows it.
func OfPlacement(l *ledger.Ledger, p *ledger.Placement) Status {
	return Of(l, Facts{Record: l.Record(ledger.TargetOf(p))})
}

// IsDown reports whether the container's host or engine does not answer.
func (r Reach) IsDown() bool { return r == EngineDown || r == HostDown }

// diskReportDelay is how long a host may take to report that its disk is full.
const diskReportDelay = 15 * time.Second

func findEnd(l *ledger.Ledger, f Facts) *ledger.End {
	switch p := f.Placement; {
	case p != nil && p.End != nil:
		return p.End
	case f.EngineState == container.StateCreated:
		return p.EndBeforeMove()
	case p != nil && f.EngineEnd != nil:
		return l.BlameDisk(p, f.EngineEnd, f.EngineEnd.At.Add(diskReportDelay))
	}
	return f.EngineEnd
}

func resumes(f Facts) bool {
	p := f.Placement
	if p.IsPausedByMove() {
		return true
	}
	if p.IsFrozen() || p.Rests() {
		return false
	}
	wasMoving := f.WhenAsked.IsMigrating() || f.WhenAsked.IsPausedByMove()
	return wasMoving && p.WasResumed() && !p.IsMigrating()
}

func (s *Status) findPhase() Phase {
	p := s.Placement
	wasDispatched := s.WhenAsked.HasQueueEntry() && !p.Rests()
	switch {
	case s.Is(ledger.Lost):
		return Lost
	case p.IsFrozen():
		return Moving
	case p.Waits():
		return Queued
	case s.EngineState == container.StateRunning:
		return Running
	case s.Resumes, p.Dispatched(), wasDispatched:
		return Starting
	case s.Container == "":
		return Creating
	case s.EngineState == container.StatePaused, s.EngineState == container.StateRestarting:
		return Running
	case s.EngineState != "", s.IsInactive:
		return NotRunning
	case s.Reach.IsDown():
		return Unreachable
	}
	return Running
}

func (s *Status) findState() container.ContainerState {
	p := s.Placement
	hasEndedForGood := p.State() == ledger.StateResting && p.End != nil
	switch {
	case s.Is(ledger.Lost):
		return StateLost
	case s.EngineState == container.StateRunning:
		return s.EngineState
	case s.Resumes:
		return container.StateRestarting
	case s.Reach != Up && hasEndedForGood:
		return container.StateExited
	case s.Reach != Up:
		return StateUnreachable
	case s.EngineState == container.StateCreated && hasRunElsewhere(p): // its new engine has never run it
		return container.StateExited
	}
	return s.EngineState
}

// Has reports whether the container has a condition.
func (s *Status) Has(code protocol.ConditionCode) bool { return s.Text(code) != "" }

// Text returns the text of the first of these conditions that the container has, or "".
func (s *Status) Text(codes ...protocol.ConditionCode) string {
	for _, code := range codes {
		for _, c := range s.Conditions {
			if c.Code == code {
				return c.Text
			}
		}
	}
	return ""
}

// HideReason returns what stands for an engine's words about a container, which may quote its paths and options, for those who
// may not read the container.
func HideReason(reason string) string {
	if reason == "" {
		return ""
	}
	return "the reason is private"
}

// StartFailure says why the container could not start when it left the queue, or returns "". It may name other users' things.
func (s *Status) StartFailure() string {
	if !s.Placement.Rests() {
		return ""
	}
	return protocol.TrimEngineLayers(s.Placement.Why)
}

// hasRunElsewhere reports whether a container that its engine has never started has ended before. P may be nil. A cluster that was
// restored from a snapshot knows a member's end, but not its move.
func hasRunElsewhere(p *ledger.Placement) bool {
	isEndedMember := p.State() == ledger.StateResting && p.Job != nil && p.End != nil && p.End.Cause != ledger.CauseEngine
	return isEndedMember || p.EndBeforeMove() != nil
}
