package inside

import (
	"encoding/binary"
	"net/netip"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

// TCPListeners returns the addresses of the listening TCP sockets of a family in the caller's network
// namespace: see sock_diag(7). Unlike reading /proc/net/tcp, it does not make the kernel go through
// all connections of the machine. Not every kernel supports it.
func TCPListeners(family uint8) (list []Socket, err error) {
	kernel, err := netlink.Dial(unix.NETLINK_SOCK_DIAG, nil)
	if err != nil {
		return nil, err
	}
	defer kernel.Close()
	request := [56]byte{family, unix.IPPROTO_TCP} // struct inet_diag_req_v2
	binary.NativeEndian.PutUint32(request[4:], 1<<unix.BPF_TCP_LISTEN)
	sockets, err := kernel.Execute(netlink.Message{
		Header: netlink.Header{Type: unix.SOCK_DIAG_BY_FAMILY, Flags: netlink.Request | netlink.Dump}, Data: request[:],
	})
	for _, s := range sockets { // struct inet_diag_msg
		if s.Header.Type != unix.SOCK_DIAG_BY_FAMILY {
			continue
		}
		ip := netip.AddrFrom16([16]byte(s.Data[8:]))
		if family == unix.AF_INET {
			ip = netip.AddrFrom4([4]byte(s.Data[8:]))
		}
		list = append(list, Socket{AddrPort: netip.AddrPortFrom(ip, binary.BigEndian.Uint16(s.Data[4:]))})
	}
	return list, err
}
