// Package snapshots saves the ledger and the GPU-hours to a file, and restores such a file.
//
// A restore does not replace the ledger. It compares the file with the present state, and proposes
// ordinary commands for what is to come back. So it works on any host, loses no concurrent write,
// and leaves members, tokens and keys alone. After a failure it can be repeated.
package snapshots
