package names

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"

	"ddocker/internal/systemd"

	"golang.org/x/sys/unix"
)

// sockets are what the agent holds in a container's namespace. systemd has copies of the last three.
type sockets struct {
	name      string // in the store: the container's short ID, a dash and the UDP port
	ns        namespace
	udp       *net.UDPConn
	tcp       *net.TCPListener
	netfilter *os.File // owns the table
}

func shortID(container string) string { return container[:min(len(container), 12)] }

// shortID returns that of the container.
func (s *sockets) shortID() string {
	id, _, _ := strings.Cut(s.name, "-")
	return id
}

func (s *sockets) ports() ports {
	return ports{uint16(s.udp.LocalAddr().(*net.UDPAddr).Port), uint16(s.tcp.Addr().(*net.TCPAddr).Port)}
}

// openSockets makes the sockets in the namespace of the calling thread, and redirects queries to them.
func openSockets(container string) (*sockets, error) {
	udp, errUDP := listen(unix.SOCK_DGRAM)
	tcp, errTCP := listen(unix.SOCK_STREAM)
	netfilter, errNetfilter := newSocket(unix.AF_NETLINK, unix.SOCK_RAW, unix.NETLINK_NETFILTER)
	s, err := assemble([]*os.File{udp, tcp, netfilter})
	if err != nil {
		return nil, fmt.Errorf("open sockets: %w", cmp.Or(errUDP, errTCP, errNetfilter, err))
	}
	s.name = fmt.Sprintf("%s-%d", shortID(container), s.ports().udp)
	if err := redirect(s.netfilter, s.ports()); err != nil {
		s.close()
		return nil, fmt.Errorf("add an nftables table: %w", err)
	}
	return s, nil
}

// newSocket makes a socket in the namespace of the calling thread. Package net is not used for that:
// it reads some settings once, and would take a container's for the host's.
func newSocket(domain, kind, protocol int) (*os.File, error) {
	fd, err := unix.Socket(domain, kind|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, protocol)
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(fd), "socket"), nil
}

// bindSocket makes a socket on a free port of an address, and calls then with it.
func bindSocket(kind int, ip [4]byte, then func(fd int) error) (*os.File, error) {
	socket, err := newSocket(unix.AF_INET, kind, 0)
	if err != nil {
		return nil, err
	}
	if err := control(socket, func(fd int) error {
		if err := unix.Bind(fd, &unix.SockaddrInet4{Addr: ip}); err != nil {
			return err
		}
		return then(fd)
	}); err != nil {
		socket.Close()
		return nil, err
	}
	return socket, nil
}

func listen(kind int) (*os.File, error) {
	const backlog = 128
	return bindSocket(kind, resolverIP, func(fd int) error {
		if kind == unix.SOCK_STREAM {
			return unix.Listen(fd, backlog)
		}
		return nil
	})
}

// assemble tells the three sockets apart. It takes over the files, also if it fails.
func assemble(files []*os.File) (*sockets, error) {
	s := new(sockets)
	for _, file := range files {
		if file == nil {
			continue
		}
		var domain, kind int
		control(file, func(fd int) error { // after an error no case matches
			domain, _ = unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_DOMAIN)
			kind, _ = unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_TYPE)
			return nil
		})
		switch {
		case domain == unix.AF_NETLINK && s.netfilter == nil:
			s.netfilter = file
			continue
		case domain == unix.AF_INET && kind == unix.SOCK_DGRAM && s.udp == nil:
			conn, _ := net.FilePacketConn(file)
			s.udp, _ = conn.(*net.UDPConn)
		case domain == unix.AF_INET && kind == unix.SOCK_STREAM && s.tcp == nil:
			listener, _ := net.FileListener(file)
			s.tcp, _ = listener.(*net.TCPListener)
		}
		file.Close()
	}
	err := errors.New("a socket is missing")
	if s.udp != nil && s.tcp != nil && s.netfilter != nil {
		s.ns, err = namespaceOfSocket(s.udp)
	}
	if err != nil {
		s.close()
		return nil, err
	}
	return s, nil
}

// takeStored returns the sockets that an earlier agent has left. It removes incomplete sets, as a
// full store leaves them.
func takeStored() (all []*sockets) {
	byName := map[string][]*os.File{}
	for _, file := range systemd.TakeStored() {
		byName[file.Name()] = append(byName[file.Name()], file)
	}
	for name, files := range byName {
		s, err := assemble(files)
		if err != nil {
			systemd.Remove(name) // or else the next agent does
			continue
		}
		s.name = name
		all = append(all, s)
	}
	return all
}

// store gives systemd its copies.
func (s *sockets) store() error {
	return control(s.udp, func(udp int) error {
		return control(s.tcp, func(tcp int) error {
			return control(s.netfilter, func(netfilter int) error { return systemd.Store(s.name, udp, tcp, netfilter) })
		})
	})
}

// withdraw lets the engine answer again, and takes the sockets out of the store.
func (s *sockets) withdraw() error {
	return errors.Join(unredirect(s.netfilter, s.ports()), systemd.Remove(s.name))
}

// close closes the agent's own copies.
func (s *sockets) close() {
	s.netfilter.Close()
	if s.udp != nil {
		s.udp.Close()
	}
	if s.tcp != nil {
		s.tcp.Close()
	}
	s.ns.file.Close()
}
