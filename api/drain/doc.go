// Package drain moves the containers and idle volumes of drained hosts. Any node takes the order and shows how far it has come; both
// are in the ledger. The drained host carries it out, since no container can leave without that host.
package drain
