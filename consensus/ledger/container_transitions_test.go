package ledger

// transition says that a command may lead from one state, or one presence, to another. By is the name
// of its field in [Command], or "Gang" for what any command may do to the members of a gang. "Abort" is any
// command that aborts the placement's migration.
type transition[T State | Presence] struct {
	by       string
	from, to T
}

// stateTransitions returns every way in which a command changes the state of a placement. The tests
// check each command that they apply against this list and the next one.
func stateTransitions() []transition[State] {
	return []transition[State]{
		{"Reserve", StateNone, StateHolding},
		{"Reserve", StateNone, StateWaiting},    // with Wait, if there is no free capacity
		{"Reserve", StateNone, StateDispatched}, // a job that finds capacity

		{"Rest", StateHolding, StateResting},    // the container has ended
		{"Rest", StateHolding, StateWaiting},    // a job has failed and is retried, or it or a spare container has been preempted
		{"Rest", StateWaiting, StateResting},    // with Quit
		{"Rest", StateDispatched, StateResting}, // the container did not start
		{"Rest", StateDispatched, StateWaiting}, // the same, with Again
		{"Rest", StateResting, StateWaiting},    // it has been preempted for one that could not start

		{"RenameJob", StateWaiting, StateResting}, // it was blocked

		{"Stop", StateWaiting, StateResting},
		{"Stop", StateDispatched, StateHolding}, // after the switch of a migration

		{"Wake", StateResting, StateHolding},
		{"Wake", StateResting, StateWaiting}, // with Wait
		{"Wake", StateWaiting, StateHolding}, // with Runs: it was started outside the cluster

		{"Dispatch", StateWaiting, StateDispatched},
		{"Begin", StateDispatched, StateHolding},

		{"Move", StateResting, StateHolding}, // a move always comes with a grant
		{"Move", StateWaiting, StateDispatched},

		{"Proceed", StateResting, StateHolding}, // the switch of a migration, to capacity on the target
		{"Proceed", StateWaiting, StateDispatched},
		{"Proceed", StateHolding, StateDispatched}, // its end: the container is started
		{"Proceed", StateHolding, StateResting},
		{"Rest", StateDispatched, StateHolding}, // with Quit, after the switch

		{"Abort", StateHolding, StateDispatched}, // the container is started again on its source
		{"Abort", StateHolding, StateResting},
		{"Abort", StateDispatched, StateWaiting},

		{"RestoreContainer", StateHolding, StateResting}, // on the host that has its copy
		{"RestoreContainer", StateWaiting, StateResting},
		{"RestoreContainer", StateDispatched, StateResting},
		{"RestoreContainer", StateNone, StateResting}, // it was lost
		{"Abort", StateResting, StateHolding},         // it is as it was before that
		{"Abort", StateResting, StateWaiting},
		{"Abort", StateResting, StateDispatched},
		{"Abort", StateResting, StateNone},

		{"RestoreContainer", StateHolding, StateWaiting}, // a failover without a backup
		{"RestoreContainer", StateDispatched, StateWaiting},
		{"RestoreContainer", StateNone, StateWaiting},
		{"Abort", StateWaiting, StateHolding},
		{"Abort", StateWaiting, StateDispatched},
		{"Abort", StateWaiting, StateNone},
		{"RestoreContainer", StateWaiting, StateHolding}, // a failover with a backup
		{"RestoreContainer", StateDispatched, StateHolding},
		{"RestoreContainer", StateNone, StateHolding},
		{"Abort", StateHolding, StateWaiting},
		{"Abort", StateHolding, StateNone},
		{"ReportState", StateHolding, StateDispatched}, // it has gone down with its machine, which is back
		{"Retire", StateWaiting, StateHolding},         // its failover is taken back
		{"Retire", StateResting, StateHolding},

		{"ReportRemount", StateHolding, StateDispatched}, // it is stopped, and restarts with restored volumes

		{"Release", StateDispatched, StateWaiting}, // while it is moving: it returns to its former host
		{"Release", StateDispatched, StateResting}, // the same, if it was stopped meanwhile
		{"Release", StateHolding, StateNone},
		{"Release", StateResting, StateNone},
		{"Release", StateWaiting, StateNone},
		{"Release", StateDispatched, StateNone},

		{"Remove", StateDispatched, StateWaiting}, // the removal of a node releases its placements
		{"Remove", StateDispatched, StateResting},
		{"Remove", StateHolding, StateNone},
		{"Remove", StateResting, StateNone},
		{"Remove", StateWaiting, StateNone},
		{"Remove", StateDispatched, StateNone},

		{"Displace", StateHolding, StateNone},
		{"Displace", StateResting, StateNone},
		{"Displace", StateWaiting, StateNone},
		{"Displace", StateDispatched, StateNone},
		{"Displace", StateDispatched, StateResting}, // it returns to its former host

		{"Miss", StateHolding, StateNone},
		{"Miss", StateResting, StateNone},
		{"Miss", StateWaiting, StateNone},
		{"Miss", StateDispatched, StateNone},

		{"Adopt", StateNone, StateHolding},
		{"Adopt", StateNone, StateResting}, // as it was, or because others have its place
		{"Adopt", StateNone, StateWaiting},

		{"Enlist", StateNone, StateResting},
		{"Enlist", StateNone, StateHolding}, // it runs, and nobody else has its place

		{"Gang", StateDispatched, StateWaiting}, // its round is called off
		{"Gang", StateDispatched, StateResting}, // the same, and the gang leaves the queue
		{"Gang", StateWaiting, StateResting},    // another member has left the queue
		{"Gang", StateResting, StateWaiting},    // the last member has ended, and all are retried
		{"Gang", StateNone, StateResting},       // a new member of a gang that rests
	}
}

// presenceTransitions returns every way in which a command changes the presence of a container.
func presenceTransitions() []transition[Presence] {
	return []transition[Presence]{
		{"Reserve", PresenceNone, PresenceReserved},

		{"Confirm", PresenceReserved, PresenceMade},
		{"Confirm", PresenceMoving, PresenceMade},

		{"Move", PresenceMade, PresenceMoving},
		{"Dispatch", PresenceMade, PresenceMoving}, // to another host

		{"Proceed", PresenceMade, PresenceMoving},
		{"Proceed", PresenceMoving, PresenceMade},
		{"Abort", PresenceMoving, PresenceMade},
		{"RestoreContainer", PresenceMade, PresenceMoving},
		{"RestoreContainer", PresenceNone, PresenceMoving},
		{"Abort", PresenceMoving, PresenceNone},

		{"Rest", PresenceMoving, PresenceMade}, // it was dispatched, and returns to its former host
		{"Release", PresenceMoving, PresenceMade},
		{"Remove", PresenceMoving, PresenceMade},

		{"Release", PresenceReserved, PresenceNone},
		{"Release", PresenceMoving, PresenceNone},
		{"Release", PresenceMade, PresenceNone},

		{"Remove", PresenceReserved, PresenceNone},
		{"Remove", PresenceMoving, PresenceNone},
		{"Remove", PresenceMade, PresenceNone},

		{"Displace", PresenceReserved, PresenceNone},
		{"Displace", PresenceMoving, PresenceNone},
		{"Displace", PresenceMoving, PresenceMade},
		{"Displace", PresenceMade, PresenceNone},

		{"Miss", PresenceReserved, PresenceNone},
		{"Miss", PresenceMade, PresenceNone},
		{"Adopt", PresenceNone, PresenceMade},
		{"Enlist", PresenceNone, PresenceMade},

		{"Gang", PresenceMoving, PresenceMade},
	}
}
