package gossip

import (
	"net"
	"syscall"
)

const (
	receiveBuffer = 4 << 20 // bytes that the kernel should buffer for Packets
	packetSpace   = 2304    // bytes that Linux charges for a packet of up to packetBytes
)

// enlarge raises the socket's receive buffer to receiveBuffer and returns how many packets fit into
// it, or 0 if that is unknown. Only root may exceed the limit in net.core.rmem_max.
func enlarge(packets net.PacketConn) (capacity int) {
	c, ok := packets.(syscall.Conn)
	if !ok {
		return 0
	}
	raw, err := c.SyscallConn()
	if err != nil {
		return 0
	}
	size := 0
	err = raw.Control(func(fd uintptr) {
		if syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_RCVBUFFORCE, receiveBuffer) != nil {
			syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_RCVBUF, receiveBuffer)
		}
		size, _ = syscall.GetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_RCVBUF)
	})
	if err != nil {
		return 0
	}
	return size / packetSpace
}
