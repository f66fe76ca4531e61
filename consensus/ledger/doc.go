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
// The files by subject:
//
//	the machine        ledger, command, verbs, level, level16, rights, memory, snapshot, restore, refusal, sentence
//	placements         placements, state, rest, stop, policy, limits, ports, cards, published, mounts
//	rules for hosts    filters, eligibility, crowd
//	the queue          line, roam, client_start, jobs, gangs, gang_line, gang_network
//	quotas             quotas, hard_limit, preempt, earmarks
//	shares of GPUs     shares
//	moves              move, migration, migration_stages, remnants, aside, evacuation
//	volumes that move  transfers, follow
//	backups            backups, copies, last_copies, revive, revive_volumes, displaced, enlist, superseded,
//	                   subjects, volume_backups, restore_volume
//	giving up          give_up, left_volumes
//	failover           failover, standby
//	what is lost       lost, lost_objects, lost_images, remove, inherit, inherit_things
//	images             images, names, holdings, claims, removals, evictions, find_image, code_images
//	networks, volumes  objects, span, spread, subnets, endpoints, volume_kinds, volume_names, volume_owner
//	hosts and users    nodes, amend, departing, users, logins, tokens, rotation, chown
//	reading            see, view, view_line, view_images, view_objects, view_owners
package ledger
