// Package queue has the leader's decisions about the containers in the queue. The decisions only read the ledger, which
// checks each one when [Leader] proposes it.
package queue
