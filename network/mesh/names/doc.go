// Package names answers DNS queries inside the containers of networks that spread. The engine's
// resolver at 127.0.0.11 knows only the containers of its own host.
//
// Give a [Server] the [Table] whenever it changes, and tell it about the engine's events. In each
// running client it keeps a resolver: two sockets, and an nftables table that redirects port 53 to
// them. The resolver answers for the members of the client's networks, and passes all other queries
// on to the engine.
//
// The engine's event comes too late for a program's first look-up. So the gate holds a process that
// opens the container's resolv.conf until its namespace has a resolver.
//
// The descriptors are also in systemd's store, so queries wait while the agent restarts. When the
// last copy is closed, the kernel removes the table, and the engine answers again.
package names
