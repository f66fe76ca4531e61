package socket

import (
	"io"
	"net"
	"os"
	"sync/atomic"
	"syscall"
	"unsafe"
)

// stream is a *net.TCPConn or a *net.UnixConn.
type stream interface {
	net.Conn
	syscall.Conn
	CloseWrite() error
}

// direct is a socket whose system calls are not announced to Go's scheduler. They never block. But
// the scheduler expects that they may: it wakes a thread to watch each call, and hands the processor
// to a third one if a large piece takes a while.
type direct struct {
	stream
	raw    syscall.RawConn
	writes atomic.Uint64 // calls of Write
}

const (
	// maxCall is the most bytes for one system call, during which garbage cannot be collected.
	maxCall = 1 << 20
	// unixBuffer is how many bytes may wait in a unix socket, if the kernel allows it. Unlike TCP's,
	// its buffer does not grow by itself.
	unixBuffer = 1 << 20
)

// Direct returns a connection that behaves like c, and owns it.
func Direct(c net.Conn) net.Conn {
	switch c := c.(type) {
	case *net.TCPConn:
	case *net.UnixConn:
		c.SetWriteBuffer(unixBuffer) // the usual size works, too
	default:
		return c
	}
	raw, err := c.(stream).SyscallConn()
	if err != nil {
		return c
	}
	return &direct{stream: c.(stream), raw: raw}
}

// NetConn returns the connection that Direct was given.
func (c *direct) NetConn() net.Conn { return c.stream }

// SetLinger is that of a TCP connection. It does nothing on a unix socket.
func (c *direct) SetLinger(seconds int) error {
	if tcp, ok := c.stream.(*net.TCPConn); ok {
		return tcp.SetLinger(seconds)
	}
	return nil
}

// Read implements net.Conn.
func (c *direct) Read(p []byte) (n int, err error) {
	if len(p) == 0 {
		return c.stream.Read(p)
	}
	var errno syscall.Errno
	err = c.raw.Read(func(fd uintptr) bool {
		n, errno = call(syscall.SYS_READ, fd, p)
		return errno != syscall.EAGAIN
	})
	c.writes.Load() // tells the race detector that an answer comes after its question, as package net does
	if err = c.failure("read", errno, err); err == nil && n == 0 {
		err = io.EOF
	}
	return n, err
}

// Write implements net.Conn.
func (c *direct) Write(p []byte) (n int, err error) {
	c.writes.Add(1)
	var errno syscall.Errno
	err = c.raw.Write(func(fd uintptr) bool {
		for errno = 0; errno == 0 && n < len(p); {
			var more int
			more, errno = call(syscall.SYS_WRITE, fd, p[n:])
			n += more
		}
		return errno != syscall.EAGAIN
	})
	return n, c.failure("write", errno, err)
}

// call reads or writes. P must not be empty.
func call(number, fd uintptr, p []byte) (int, syscall.Errno) {
	for {
		n, _, errno := syscall.RawSyscall(number, fd, uintptr(unsafe.Pointer(&p[0])), uintptr(min(len(p), maxCall)))
		switch errno {
		case 0:
			return int(n), 0
		case syscall.EINTR:
		default:
			return 0, errno
		}
	}
}

// failure returns the error that package net would, for the outcomes of a system call and of the wait
// for the socket.
func (c *direct) failure(op string, errno syscall.Errno, waiting error) error {
	if e, ok := waiting.(*net.OpError); ok {
		e.Op = op
	}
	if waiting != nil || errno == 0 {
		return waiting
	}
	return &net.OpError{Op: op, Net: c.LocalAddr().Network(), Source: c.LocalAddr(), Addr: c.RemoteAddr(), Err: os.NewSyscallError(op, errno)}
}

// Listener is a listener whose connections are [Direct].
type Listener struct{ net.Listener }

// Accept waits for the next connection.
func (l Listener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	return Direct(c), err
}
