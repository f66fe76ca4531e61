package relay

import (
	"errors"
	"net"
	"net/netip"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// socket is a packet socket that replies from the address to which the client has sent. A host may
// have several addresses, and clients ignore replies from any other.
type socket struct {
	c    net.PacketConn
	real *net.UDPConn // c if it is a socket of the kernel whose datagrams have a destination address; else nil
}

func newSocket(c net.PacketConn) *socket {
	s := &socket{c: c}
	real, ok := c.(*net.UDPConn)
	if !ok {
		return s
	}
	raw, err := real.SyscallConn()
	if err != nil {
		return s
	}
	raw.Control(func(fd uintptr) {
		// The kernel accepts only the option of the socket's own family. If both fail, the kernel
		// chooses the address of replies.
		if unix.SetsockoptInt(int(fd), unix.IPPROTO_IPV6, unix.IPV6_RECVPKTINFO, 1) == nil ||
			unix.SetsockoptInt(int(fd), unix.IPPROTO_IP, unix.IP_PKTINFO, 1) == nil {
			s.real = real
		}
	})
	return s
}

// read receives a datagram.
func (s *socket) read(p []byte) (n int, from flow, err error) {
	if s.real == nil {
		n, sender, err := s.c.ReadFrom(p)
		if err != nil {
			return 0, flow{}, err
		}
		from.from, err = netip.ParseAddrPort(sender.String())
		return n, from, err
	}
	var control [128]byte
	n, k, _, sender, err := s.real.ReadMsgUDPAddrPort(p, control[:])
	return n, flow{sender, destination(control[:k])}, err
}

// destination returns the address to which a datagram was sent, from the kernel's control messages.
func destination(control []byte) netip.Addr {
	messages, err := unix.ParseSocketControlMessage(control)
	if err != nil {
		return netip.Addr{}
	}
	for _, m := range messages {
		switch {
		case m.Header.Level == unix.IPPROTO_IPV6 && m.Header.Type == unix.IPV6_PKTINFO && len(m.Data) >= unix.SizeofInet6Pktinfo:
			return netip.AddrFrom16([16]byte(m.Data[:16]))
		case m.Header.Level == unix.IPPROTO_IP && m.Header.Type == unix.IP_PKTINFO && len(m.Data) >= unix.SizeofInet4Pktinfo:
			return netip.AddrFrom4([4]byte(m.Data[4:8])) // the first four bytes are the interface's number
		}
	}
	return netip.Addr{}
}

// write sends a datagram to a client.
func (s *socket) write(p []byte, to flow) error {
	if err := s.c.SetWriteDeadline(time.Now().Add(sendTimeout)); err != nil {
		return err
	}
	if s.real == nil {
		_, err := s.c.WriteTo(p, net.UDPAddrFromAddrPort(to.from))
		return err
	}
	var control []byte
	switch {
	case to.at.Is4():
		control = unix.PktInfo4(&unix.Inet4Pktinfo{Spec_dst: to.at.As4()})
	case to.at.Is6():
		control = unix.PktInfo6(&unix.Inet6Pktinfo{Addr: to.at.As16()})
	}
	_, _, err := s.real.WriteMsgUDPAddrPort(p, control, to.from)
	return err
}

// waitReadable returns when c has something to read, so that a waiting reader needs no buffer. It
// returns at once if c is not a socket of the kernel, as in tests.
func waitReadable(c any) error {
	s, ok := c.(syscall.Conn)
	if !ok {
		return nil
	}
	raw, err := s.SyscallConn()
	if err != nil {
		return err
	}
	var fault error
	err = raw.Read(func(fd uintptr) bool {
		_, _, fault = unix.Recvfrom(int(fd), nil, unix.MSG_PEEK|unix.MSG_DONTWAIT)
		return !errors.Is(fault, unix.EAGAIN)
	})
	if err != nil {
		return err
	}
	return fault
}
