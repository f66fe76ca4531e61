package socket

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// Gone reports whether the other end has closed a connection, and not just its half of it: reading
// shows no difference. TCP is always below TLS here, which ends a half without telling TCP.
func Gone(c net.Conn) (closed bool) {
	events := int16(unix.POLLRDHUP)
	if c.LocalAddr().Network() == "unix" {
		events = unix.POLLHUP
	}
	withSocket(c, func(fd int) {
		n, _ := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: events}}, 0)
		closed = n > 0
	})
	return closed
}

// ResetOnClose sets whether closing a TCP connection resets it (1) or ends it in order (0).
func ResetOnClose(c net.Conn, on int32) {
	withSocket(c, func(fd int) { unix.SetsockoptLinger(fd, unix.SOL_SOCKET, unix.SO_LINGER, &unix.Linger{Onoff: on}) })
}

// withSocket calls use with the connection's socket, if it has an open one.
func withSocket(c net.Conn, use func(fd int)) {
	if socket, ok := Lowest(c).(syscall.Conn); ok {
		if raw, err := socket.SyscallConn(); err == nil {
			raw.Control(func(fd uintptr) { use(int(fd)) })
		}
	}
}

// Lowest returns the connection below TLS and other wrappers.
func Lowest(c net.Conn) net.Conn {
	if above, ok := c.(interface{ NetConn() net.Conn }); ok {
		return Lowest(above.NetConn())
	}
	return c
}
