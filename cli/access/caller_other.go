//go:build !linux

package access

import "net"

// stranger knows of no other user: only Linux says who is at the other end of a TCP connection.
func stranger(net.Conn) (uid int, is bool) { return -1, false }
