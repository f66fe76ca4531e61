package inside

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"net/netip"
	"strconv"
)

// These are the kernel's socket states, from include/net/tcp_states.h. A UDP socket that is bound
// and not connected is in the state close.
const (
	StateClose  = "07"
	StateListen = "0A"
)

// Socket is a line in one of the kernel's tables of sockets.
type Socket struct {
	netip.AddrPort
	Inode string
}

// Sockets returns the sockets in this state from one of the kernel's tables. A
// table has a heading, and then a line for each socket: "sl local_address rem_address st …".
// Addresses are in hexadecimal, as IP:port.
func Sockets(table []byte, state string) ([]Socket, error) {
	var bound []Socket
	heading := true
	for line := range bytes.Lines(table) {
		if heading {
			heading = false
			continue
		}
		f := bytes.Fields(line)
		if len(f) < 4 {
			return nil, fmt.Errorf("short line %q", line)
		}
		if string(f[3]) != state {
			continue
		}
		ip, number, _ := bytes.Cut(f[1], []byte(":"))
		port, err := strconv.ParseUint(string(number), 16, 16)
		if err != nil {
			return nil, fmt.Errorf("bad address %q: %w", f[1], err)
		}
		addr, err := kernelAddr(ip)
		if err != nil {
			return nil, fmt.Errorf("bad address %q: %w", f[1], err)
		}
		s := Socket{AddrPort: netip.AddrPortFrom(addr, uint16(port))}
		if len(f) > 9 {
			s.Inode = string(f[9])
		}
		bound = append(bound, s)
	}
	return bound, nil
}

// kernelAddr parses an IP address as the kernel prints it: in words of 32 bits, each as a
// hexadecimal number in this machine's byte order, although its bytes are in network order.
func kernelAddr(text []byte) (netip.Addr, error) {
	ip := make([]byte, hex.DecodedLen(len(text)))
	if _, err := hex.Decode(ip, text); err != nil {
		return netip.Addr{}, err
	}
	if len(ip) != 4 && len(ip) != 16 {
		return netip.Addr{}, fmt.Errorf("unexpected length of %d bytes", len(ip))
	}
	for at := 0; at < len(ip); at += 4 {
		binary.NativeEndian.PutUint32(ip[at:], binary.BigEndian.Uint32(ip[at:]))
	}
	addr, _ := netip.AddrFromSlice(ip)
	return addr, nil
}
