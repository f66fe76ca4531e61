// Package datasets keeps this host's copies of datasets in agreement with the ledger, and each version on two hosts.
//
// The ledger counts a copy only after the disk has it, and stops counting it before it is evicted. Code that changes a copy, or
// reports it, holds that version's lock.
package datasets
