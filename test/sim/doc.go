// Command sim runs many clusters in virtual time, under random schedules of clients and faults,
// and reports those that broke a promise:
//
//	go run ./test/sim -n 2000 -turns 2000 -moves 2000
//	go run ./test/sim -turns 1 -seed 57 -keep
//	go run ./test/sim -tests TestAGang
//
// The schedules are run by TestSimulation, TestSimulationOfTurns and TestSimulationOfMoves in package agent. Its test
// binary is built once, with an overlay on Go's runtime that takes every choice from the seed. Each general schedule,
// each group of schedules that share a cluster, and each test gets a new process, so a run depends on no earlier one.
package main
