// Package mesh carries the packets of networks that spread over several hosts. It adds a VXLAN port
// to each bridge of a [Plan], and sends VXLAN through WireGuard or directly. It knows no ledger and
// no engine.
//
// The kernel holds all state: [Mesh.Apply] compares it with the plan, so a new agent takes over
// from an old one and from a crash in the same way. docs/dev/cluster.md describes the devices.
package mesh
