// Package moves serves the routes that take a container's files to another host: moves, backups,
// and the start of a backup's copy in place of its container. The backups of volumes share that code.
//
// The largest part is the plan of a move. It finds what ties the container to its host, and which
// hosts can take it. The package then only proposes commands and reports on them: the hosts copy
// the files in package node, as the ledger tells them. Package drain uses the same plans.
//
// Package containers has what lists and inspections show of moves and backups, and the stop of a
// container that is moving. Snapshots of the ledger are in package snapshots.
package moves
