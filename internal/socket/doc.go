// Package socket reads and writes the kernel's sockets with fewer wake-ups than package net. A
// wake-up costs more CPU than a message between two nodes does, or than 32 KiB of a stream.
//
//	c = socket.Direct(c) // any connection of the agent
//	c = socket.Gather(c) // one whose other end writes long streams in small pieces
//
// Both return other connections, such as those of a network in memory, unchanged. [Gone] and
// [ResetOnClose] reach the socket below TLS.
package socket
