// Package containers serves the routes of containers: create, list, inspect, start, change the
// limits, rename and remove.
//
// The largest part is the create. It checks what the caller may use, turns the body into a
// reservation, asks the ledger for a host, and asks that host to make the container. If that
// fails, it goes through a list of remedies, such as the move of a whole Compose project. Begin with create.go.
//
// Package api puts Routes into its table. Package cluster uses the lists for its sums, and the
// agent calls Started for every container that starts on its host. Packages moves and why build on
// this one: the first has moves with files and backups, the second explanations, the queue and jobs.
//
// Which host has capacity is the ledger's decision, and how a host makes a container is the work of
// package node, which this package does not know. It reaches engines only through package fleet.
package containers
