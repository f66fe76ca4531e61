// Package nodetest provides a cluster of nodes in memory, for tests in virtual time.
//
// The tests of node, node/gpus, node/images and api use it. The nodes are real, and so is what they
// do. The parts below them are replaced: a Log without raft, a Machine without /proc, a simulated
// Docker Engine for each host, and a network in memory.
//
//	nodetest.InWorld(t, 2, func(w *nodetest.World) {
//		p, id := w.Hosts[0].Create("web", sched.Request{})
//		…
//	})
//
// A replica of the Log can lag behind, as a follower does, until it is read or waited for. A replica
// that is cut off can neither propose nor read.
package nodetest
