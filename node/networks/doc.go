// Package networks keeps this host's part in the networks that spread: it derives from the ledger which devices
// and names the host needs, and hands that to the packages mesh and mesh/names. It also tells package isolation whose
// containers are on the default network.
//
// The work and the state grow with the networks that the host takes part in. A host without any has no device
// and no open port.
package networks
