package tunnel

import (
	"context"
	"crypto/ed25519"
	"errors"
	"io"
	"net"
	"strconv"
	"time"

	"golang.org/x/crypto/ssh"

	"ddocker/cli/platform"
)

const (
	// version is the first output of [Serve]. The two ends speak SSH once more, for its channels. The user's ssh
	// has authenticated both already.
	version = "SSH-2.0-ddocker_tunnel"
	// dialTimeout bounds a connection from the host to an agent, and the last writes to one.
	dialTimeout = 5 * time.Second
	// portClosed rejects a connection that its address has refused. It is in SSH's range for private use.
	portClosed ssh.RejectionReason = 0xFE000000
)

// Tunnel makes TCP connections from a host.
type Tunnel struct {
	*Session
	client *ssh.Client
}

// Open returns the tunnel of a session whose command calls [Serve]. To give up, close the session.
func Open(s *Session) (*Tunnel, error) {
	if err := s.SkipTo(version); err != nil {
		return nil, err
	}
	conn, channels, requests, err := ssh.NewClientConn(s.Conn(), "", &ssh.ClientConfig{HostKeyCallback: ssh.InsecureIgnoreHostKey()})
	if err != nil {
		return nil, err
	}
	s.tunnels.Store(true)
	return &Tunnel{s, ssh.NewClient(conn, channels, requests)}, nil
}

// DialContext connects from the host to a TCP address.
func (t *Tunnel) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := t.client.DialContext(ctx, network, address)
	if rejected, ok := errors.AsType[*ssh.OpenChannelError](err); ok && rejected.Reason == portClosed {
		return nil, platform.ErrRefused
	} else if err != nil {
		return nil, err
	}
	return carried{conn, t.Session}, nil
}

// carried is a connection in a tunnel. The loss of the tunnel does not look like the end of its data.
type carried struct {
	net.Conn
	by *Session
}

func (c carried) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if err == io.EOF && c.by.drained.Load() {
		err = errors.New("ssh has lost its connection")
	}
	return n, err
}

// Serve makes the connections that the other end of in and out asks for, until that ends or ctx does.
func Serve(ctx context.Context, in io.Reader, out io.Writer) error {
	_, key, err := ed25519.GenerateKey(nil)
	if err != nil {
		return err
	}
	signer, err := ssh.NewSignerFromKey(key)
	if err != nil {
		return err
	}
	config := &ssh.ServerConfig{NoClientAuth: true, ServerVersion: version}
	config.AddHostKey(signer)
	_, wanted, requests, err := ssh.NewServerConn(stream{struct {
		io.ReadCloser
		io.Writer
	}{io.NopCloser(in), out}}, config)
	if err != nil {
		return err
	}
	go ssh.DiscardRequests(requests)
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case request, open := <-wanted:
			if !open {
				return nil
			}
			go connect(ctx, request)
		}
	}
}

// connect serves a channel of the type direct-tcpip.
func connect(ctx context.Context, request ssh.NewChannel) {
	var to struct {
		Host string
		Port uint32
		Rest []byte `ssh:"rest"`
	}
	if request.ChannelType() != "direct-tcpip" || ssh.Unmarshal(request.ExtraData(), &to) != nil {
		request.Reject(ssh.UnknownChannelType, "this tunnel carries only TCP")
		return
	}
	conn, err := (&net.Dialer{Timeout: dialTimeout}).DialContext(ctx, "tcp", net.JoinHostPort(to.Host, strconv.Itoa(int(to.Port))))
	if errors.Is(err, platform.ErrRefused) {
		request.Reject(portClosed, err.Error())
		return
	} else if err != nil {
		request.Reject(ssh.ConnectionFailed, err.Error())
		return
	}
	defer conn.Close()
	channel, requests, err := request.Accept()
	if err != nil {
		return
	}
	go func() {
		io.Copy(channel, conn)
		channel.Close()
	}()
	go func() {
		ssh.DiscardRequests(requests) // until the channel is closed
		conn.SetWriteDeadline(time.Now().Add(dialTimeout))
	}()
	io.Copy(conn, channel) // TLS closes one direction by a message of its own, so an end here is the end of both
}
