// Package relay makes this host answer on the ports that containers on other hosts publish. It
// carries each connection and each datagram for such a port to the same port of the host that runs
// the container.
//
// Package agent creates the [Relay]. Package node decides which ports it answers on,
// and sets them with [Relay.Set]. The package knows nothing of containers or of the ledger. The
// [Gate] asks the agent on the other host for the rules of its firewall. That agent carries no data,
// unless the port is on its loopback address.
package relay
