// Package handback makes a host's containers work with plain docker when its agent ends for good.
//
// Three things depend on the agent: the aliases of GPUs, the restart policies that the ledger keeps for stopped containers, and
// the socket that containers get in place of the engine's. All are repaired outside the containers. So nothing is stopped or
// recreated, and a host that joins again finds the same IDs.
//
// An uninstall also lifts the pinning of cores. A host that is only out of its cluster keeps it, because it often joins again.
package handback
