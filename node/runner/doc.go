// Package runner owns the containers of this host's placements. Only it starts, stops, renames, recreates or removes them, or
// sets their restart policy.
//
// Each placement has a runner, and each runner a turn, under which changes of its containers are decided. A runner that has something to
// do has a goroutine. It takes one [Look] at the ledger, the engine and its own [Memory], asks [Next] what is due, does that,
// and looks again. Events of the engine, changes of the ledger and reconciliations only wake runners.
//
// A user's request takes the same turn: see requests.go. Graces and copies take long, so they run beside the runner as tasks,
// and the turn is free meanwhile.
//
// A container without a placement has a runner under its own ID.
package runner
