// Package isolation keeps the containers of different users apart on an engine's default bridge.
//
// A container is known by its port on the bridge, which it can neither choose nor forge, and which ends with each of its
// runs. The port's device group stands for the owner. Fixed rules of nftables let frames pass only between ports of one
// group, so a new port reaches no other port until it is given a group. The host and the outside are not affected.
package isolation
