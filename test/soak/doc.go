// Command soak runs a cluster of three real hosts under mixed load and random faults for a given
// time. It reports what the cluster did wrong and whether it grew.
//
//	go run ./test/soak -time 30m            as root (make soak TIME=30m)
//	go run ./test/soak -time 2m -seed 7     the same faults in the same order as another run
//
// Several clients create, use, rename, commit and remove containers. About every half minute there
// is a fault: an agent is killed, an engine hangs or restarts, a host is cut off or cannot hear
// another one.
//
// Every few minutes there is a quiet time without load, in which the cluster is judged:
//
//   - All nodes agree within a minute.
//   - Nothing is held twice.
//   - Everything that was acknowledged exists, and everything that was removed does not. Only a
//     container that was given up with its host comes back, stopped and renamed.
//   - No container was touched except by the client that asked for it.
//
// The agent of the first host is never killed, so its memory, goroutines and descriptors must not
// grow.
//
// The directory that -out names gets the report, report.md and report.svg. The exit code is 1 if
// anything was wrong.
package main
