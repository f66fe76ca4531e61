// Command bench measures the cluster beside what it is made of, on one machine: plain engines,
// bare raft, and Docker's own Swarm mode.
//
//	go run ./test/bench                     everything, as root (make bench)
//	go run ./test/bench -rows place,pick    only these rows
//	go run ./test/bench -strict             a missed target is an error
//
// It prints the figures of docs/dev/performance.md. Absolute times depend mostly on the machine, so the
// results are ratios wherever there is something to compare with. Both sides take turns in one run:
// if the machine becomes slower, both become slower.
//
// In most rows a cluster runs on the first three hosts of the lab. The engines of the next hosts stay
// plain, so that no agent watches them.
package main
