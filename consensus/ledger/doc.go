// Package ledger records what the cluster has and which node holds what: the nodes and their
// capacity, the placements and the resources granted to them, the names of containers and images,
// the nodes that have each image, networks and volumes, users, join tokens and the cluster's
// settings.
//
//	l := ledger.New()
//	data, _ := ledger.Encode(ledger.Command{ID: "r1", Reserve: &ledger.Reserve{…}})
//	result := l.Apply(index, leaderTime, data)
//	if result.Refusal != nil { … }
//
// The ledger is a deterministic state machine. Only Apply, and Restore, change it. Every replica
// that applies the same commands in the same order has the same state and returns the same
// results. Therefore the package uses no clock (commands come with the leader's time), no random
// numbers, no map order and no I/O. It has no locks either: callers that share a Ledger between
// goroutines must guard it.
//
// Replicas of different releases may word a refusal or the reason for an abort differently, so Apply must never decide by
// such a sentence.
//
// The proposer suggests hosts, and the ledger decides: a Reserve names candidates, and Apply takes
// the first one that fits at that moment, by the rules of package sched.
//
// The state machine is in ledger.go, and in the files about commands, verbs, levels, snapshots and refusals.
// Most other file names begin with their subject:
//
//	container  placements, their states, limits and ports
//	queue      the order of waiting containers, quotas and preemption
//	job        sweeps, gangs and dependencies
//	packed     the compact form of archived members
//	gpu        which node has a GPU, and shares of its memory
//	move       migrations and evacuations
//	backup     copies of containers and volumes, and their restores
//	failover   standby hosts, and when they take over
//	image      names of images, and the nodes that have them
//	object     what networks, volumes and projects have in common
//	volume     names, owners and transfers of volumes
//	network    subnets and addresses
//	node       hosts, join tokens and secrets
//	user       users, logins and owners
package ledger
