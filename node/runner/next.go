package runner

import (
	"slices"

	"ddocker/consensus/ledger"
)

// Action is what a runner does next.
type Action uint8

// The actions.
const (
	Nothing Action = iota // until a wake-up, or until [Look.NextLook]
	CatchUp               // read the ledger, because this replica may be behind

	StopOutgrown // stop a container that is above its share, and in the way of a neighbour or the queue
	RecordExcess // propose that it is above its share, was stopped for that, or is neither

	NoteFailure // end the gang's round, because this member has failed
	Expire      // begin the stop of a member that has reached its time limit
	RecordStop  // propose a user's stop
	UndoStop    // propose that the container runs in spite of its stop
	ReportState // propose what has become of a container that fails over
	ConfirmStop // propose that a stop from this host's absence is carried out
	Inspect     // ask the engine again for a container that it has not shown

	Rest  // give the place back
	Adopt // ask for the place of a container that runs without one

	RecordPolicy  // make the ledger owe the engine's restart policy
	TakePolicy    // take it from the engine
	ReturnPolicy  // give it back to the engine
	ConfirmPolicy // propose that nothing is owed any more

	RemoveLeftover // remove what an interrupted recreation has left
	Remount        // recreate the container with restored volumes, or propose that it is stopped for that
	RestoreName    // give the container its own name again
	ConfirmName    // propose that it has the name that a rerun has given it

	Recreate    // create the container that was dispatched here from another host
	ReadyMember // prepare a gang's member, and propose that it is ready
	Start       // start a dispatched container
	Begin       // propose that it has been started
	Dismiss     // propose that it will not be started

	FailOver // propose that this host takes over the container of a silent machine

	Freeze        // propose that the container is stopped for its move
	SetAside      // give a frozen container another name
	ConfirmFrozen // propose that the rest of its files can be copied
	FinishMove    // propose that the move is done

	// These are tasks, which run beside the runner.
	FinishStop    // carry out the noted stop of a job's member
	StopMember    // stop a member whose round is over
	StopPreempted // stop a container that must free capacity
	StopFrozen    // stop a container for its move or remount
	StopOwed      // stop a container that its user has stopped while this host was away
	StopUnfilled  // stop a container that runs without the files of a volume
	Retire        // stop and rename a container that was given up or started elsewhere
	Sweep         // remove what a move has left on this host
	CopyMost      // copy the files while the container may run
	CopyRest      // copy what has changed
	Arrive        // create the container with these files
)

// Next returns what is due for a placement. It does no I/O.
func Next(l *Look) Action {
	action := findDue(l)
	if l.Current || worksWithoutLeader(l, action) {
		return action
	}
	return CatchUp
}

// worksWithoutLeader reports whether an action is right even if the replica is behind.
func worksWithoutLeader(l *Look, action Action) bool {
	if action == Expire || action == Nothing && !l.expiresAt().IsZero() { // after a restart the replica may lack an update of the limit
		return l.WasCurrent
	}
	if action == StopMember { // after a reboot the replica goes through earlier rounds, and their outcomes
		return l.WasCurrent || l.Memory.Halt != nil
	}
	return slices.Contains([]Action{Nothing, NoteFailure, RecordStop, FinishStop, StopOutgrown, RecordExcess}, action)
}

// findDue returns the action of the first case that holds. So their order settles every conflict between features.
func findDue(l *Look) Action {
	switch {
	// The neighbours cannot wait for the grace of another stop.
	case l.isAboveShare() && (l.HasNeighbour || l.OwesGPUs):
		return StopOutgrown

	// The stop of a job's member goes on whatever else wants to stop it, so that its program gets one signal.
	case l.isEnding() && !l.Memory.Tasks.has(Stopping):
		return FinishStop

	// A gang ends as a whole, also without a leader.
	case l.runsAfterItsRound():
		return StopMember
	case l.hasFailedInRound():
		return NoteFailure

	// The ledger must have a user's stop before anything that could start the container again: a rest or a freeze.
	case l.hasUnrecordedStop():
		return RecordStop

	// A stop by the cluster is under way. What follows depends on its end.
	case l.Memory.Tasks.has(Stopping):
		return Nothing
	case l.isOverdue():
		return Expire
	case l.findOutgrow() != nil:
		return RecordExcess
	case l.lacksContainer():
		return Inspect

	// The container runs and must not. It loses its restart policy first, or the engine could start it again.
	case l.Displaced != nil && l.Container != nil:
		return Retire
	case l.LacksFiles && l.runs():
		return StopUnfilled
	case l.owesStop() && l.runs():
		return StopOwed
	case l.owesStop():
		return ConfirmStop
	case l.runsWithoutPlace():
		return Adopt
	case l.isPreempted():
		return StopPreempted
	case l.mustLosePolicy() && l.Placement.Restart != l.Container.Restart:
		return RecordPolicy
	case l.mustLosePolicy():
		return TakePolicy
	case (l.isFreezing() || l.isHeldForRemount()) && l.runs():
		return StopFrozen

	// The ledger differs from what has happened.
	case l.Interrupted && l.isStateReportDue(): // it may start again, so it keeps its place
		return ReportState
	case l.isRestDue():
		return Rest
	case l.hasOutlivedStop():
		return UndoStop
	case l.isStateReportDue():
		return ReportState

	// The container differs from what the placement needs.
	case l.hasLeftover():
		return RemoveLeftover
	case l.lacksName():
		return RestoreName
	case l.hasOwedName():
		return ConfirmName
	case l.lacksPolicy():
		return ReturnPolicy
	case l.hasPolicyBack():
		return ConfirmPolicy

	// This host copies files or creates the container for a move. Nothing may remove or start anything before that has ended.
	case l.Memory.Tasks.has(Moving):
		return Nothing
	case len(l.Remnants) > 0 && !l.Memory.Tasks.has(Sweeping):
		return Sweep
	case l.Placement.IsMigrating():
		return findDueOfMove(l)
	case l.isRemountDue():
		return Remount
	case l.isDispatched():
		return findDueOfDispatch(l)
	case l.Takeover != nil && !l.Now.Before(l.lastProbeAt()):
		return FailOver
	}
	return Nothing
}

// findDueOfMove is findDue for a placement that is moving.
func findDueOfMove(l *Look) Action {
	p := l.Placement
	if !hasStage(p, l.Node) {
		return Nothing
	}
	switch p.Migration.Stage {
	case ledger.MigrationCopying:
		return CopyMost
	case ledger.MigrationCopied:
		if l.mayFreeze() {
			return Freeze
		}
	case ledger.MigrationStopping:
		if !l.isAside() {
			return SetAside
		}
		return ConfirmFrozen
	case ledger.MigrationStopped:
		return CopyRest
	case ledger.MigrationSwitched:
		return Arrive
	case ledger.MigrationArrived:
		return FinishMove
	}
	return Nothing
}

// findDueOfDispatch is findDue for a placement that has got its place in the queue.
func findDueOfDispatch(l *Look) Action {
	p, gang := l.Placement, l.Placement.Gang()
	switch {
	case p.Presence() == ledger.PresenceReserved, l.isRemnantInTheWay():
		return Nothing
	case p.Presence() == ledger.PresenceMoving:
		return Recreate
	case gang != nil && gang.Phase == ledger.PhaseDispatched:
		return ReadyMember
	case gang != nil && !gang.IsLaunched():
		return Nothing // other members are not ready yet
	case l.wasStarted():
		return Begin
	case !p.ShouldRun(), gang != nil && gang.Outcome != nil:
		return Dismiss
	case p.NeedsRemount(), l.Memory.Stops > 0, l.Memory.Tasks.has(Fetching), l.Now.Before(l.clientAwaitedUntil()):
		return Nothing
	}
	return Start
}
