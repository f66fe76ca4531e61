package access

import (
	"encoding/binary"
	"net"
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

// stranger returns the user at the other end of a connection within this machine, and whether that is known to
// be another one than this process's and root. The kernel forgets the user when that end is closed.
func stranger(c net.Conn) (uid int, is bool) {
	uid = socketUser(c.RemoteAddr().(*net.TCPAddr), c.LocalAddr().(*net.TCPAddr))
	return uid, uid > 0 && uid != os.Getuid() && strconv.Itoa(uid) != os.Getenv("SUDO_UID")
}

// socketQuestion asks the kernel about one TCP socket: see sock_diag(7). Reading /proc/net/tcp instead would take
// milliseconds.
type socketQuestion struct {
	unix.NlMsghdr
	Family, Protocol uint8
	_                [2]byte
	States           uint32
	FromPort, ToPort [2]byte
	From, To         [16]byte
	_                uint32
	Cookie           int64
}

// socketAnswer is the start of the kernel's answer.
type socketAnswer struct {
	unix.NlMsghdr
	_    [64]byte
	User uint32
}

// socketUser returns the user of the socket with these addresses, or -1.
func socketUser(from, to *net.TCPAddr) int {
	q := socketQuestion{Family: unix.AF_INET6, Protocol: unix.IPPROTO_TCP, States: ^uint32(0), Cookie: -1}
	q.NlMsghdr = unix.NlMsghdr{Len: uint32(binary.Size(q)), Type: unix.SOCK_DIAG_BY_FAMILY, Flags: unix.NLM_F_REQUEST}
	if from.IP.To4() != nil {
		q.Family = unix.AF_INET
	}
	copy(q.From[:], from.AddrPort().Addr().Unmap().AsSlice())
	copy(q.To[:], to.AddrPort().Addr().Unmap().AsSlice())
	binary.BigEndian.PutUint16(q.FromPort[:], uint16(from.Port))
	binary.BigEndian.PutUint16(q.ToPort[:], uint16(to.Port))
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, unix.NETLINK_SOCK_DIAG)
	if err != nil {
		return -1
	}
	kernel := os.NewFile(uintptr(fd), "sock_diag")
	defer kernel.Close()
	if binary.Write(kernel, binary.NativeEndian, q) != nil {
		return -1
	}
	var a socketAnswer
	reply := make([]byte, 1024)
	n, _ := kernel.Read(reply) // after an error, too little is decoded
	if _, err := binary.Decode(reply[:n], binary.NativeEndian, &a); err != nil || a.Type != unix.SOCK_DIAG_BY_FAMILY {
		return -1
	}
	return int(a.User)
}
