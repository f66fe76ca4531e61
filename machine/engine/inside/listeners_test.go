package inside

import (
	"net"
	"slices"
	"testing"

	"golang.org/x/sys/unix"
)

func TestTCPListenersHasASocketWhileItListens(t *testing.T) {
	for family, address := range map[uint8]string{unix.AF_INET: "127.0.0.2:0", unix.AF_INET6: "[::1]:0"} {
		l, err := net.Listen("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		for _, want := range []bool{true, false} {
			if list, err := TCPListeners(family); err != nil || slices.Contains(list, Socket{AddrPort: l.Addr().(*net.TCPAddr).AddrPort()}) != want {
				t.Errorf("%v listens: %v; got %v, %v", l.Addr(), want, list, err)
			}
			l.Close()
		}
	}
}
