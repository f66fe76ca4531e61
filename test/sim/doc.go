// Command sim runs many clusters in virtual time, under random schedules of clients and faults,
// and reports those that broke a promise:
//
//	go run ./test/sim -n 10000
//	go run ./test/sim -n 0 -turns 10000 -seed 1
//	go run ./test/sim -n 0 -moves 10000 -seed 1
//
// The schedules are run by TestSimulation, TestSimulationOfTurns and TestSimulationOfMoves in package agent. Its test
// binary is built once and runs in one process for each core, some schedules at a time.
package main
