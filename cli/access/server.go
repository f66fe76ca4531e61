package access

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/url"
	"sync"

	"golang.org/x/crypto/ssh"

	"ddocker/protocol"
)

// defaultUser is the name by which ssh asks for the container's own user.
const defaultUser = "default"

// server serves one connection of an ssh client.
type server struct {
	Cluster
	name   string // of the container
	user   string // as for "docker exec --user"
	client *ssh.ServerConn
	news   io.Writer
	agent  string                  // the name of the socket for the user's ssh agent
	end    context.CancelCauseFunc // ends the connection

	mu        sync.Mutex         // guards listeners
	listeners map[address]Stream // in the container
}

// ServeSSH is the ssh server of a container for the client at the other end of in and out, until that
// client ends. Home is the directory that Install was given. Reasons for which the protocol has no
// place go to news.
func ServeSSH(ctx context.Context, c Cluster, name, home string, in io.Reader, out, news io.Writer) error {
	s := &server{Cluster: c.withOwnerOf(ctx, name), name: name, news: news, listeners: map[address]Stream{}, agent: "ssh-agent-" + rand.Text()[:12]}
	usual, err := s.login(ctx, url.Values{})
	if err != nil { // also a client that opens no session learns what is wrong
		return err
	}
	key, err := hostKey(home)
	if err != nil {
		return err
	}
	client, channels, requests, err := ssh.NewServerConn(pipes{in: in, out: out}, newServerConfig(key))
	if err != nil {
		return fmt.Errorf("no ssh client has connected (%w): run \"ssh %s.ddocker\"", err, name)
	}
	switch s.client, s.user = client, client.User(); s.user {
	case defaultUser:
		s.user = ""
	case "root":
		s.user = "0" // also without /etc/passwd
	case usual.Name:
		if _, err := s.login(ctx, url.Values{}); err != nil { // the name is not from /etc/passwd
			s.user = ""
		}
	}
	ctx, s.end = context.WithCancelCause(ctx)
	defer s.end(nil)
	go s.answer(ctx, requests)
	for {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case request, open := <-channels:
			if !open {
				return nil
			}
			if request.ChannelType() == "session" {
				go s.session(ctx, request)
			} else {
				go s.dial(ctx, request)
			}
		}
	}
}

// newServerConfig lets everybody in, by any method: many libraries begin with a key or a password.
func newServerConfig(key ssh.Signer) *ssh.ServerConfig {
	config := &ssh.ServerConfig{
		// OpenSSH says that its output is closed only to servers whose name begins like its own.
		ServerVersion:     "SSH-2.0-OpenSSH_compatible ddocker",
		NoClientAuth:      true,
		PasswordCallback:  func(ssh.ConnMetadata, []byte) (*ssh.Permissions, error) { return nil, nil },
		PublicKeyCallback: func(ssh.ConnMetadata, ssh.PublicKey) (*ssh.Permissions, error) { return nil, nil },
		KeyboardInteractiveCallback: func(ssh.ConnMetadata, ssh.KeyboardInteractiveChallenge) (*ssh.Permissions, error) {
			return nil, nil
		},
	}
	config.AddHostKey(key)
	return config
}

// login asks the holder about the user. One without a name in the container gets that of its owner.
func (s *server) login(ctx context.Context, query url.Values) (l protocol.SessionLogin, err error) {
	stream, err := s.way(ctx, s.name, protocol.PathSessionLogin, s.asUser(query))
	if err != nil {
		return l, err
	}
	defer stream.Close()
	if json.NewDecoder(stream).Decode(&l) != nil {
		return l, s.lost()
	}
	l.Name = cmp.Or(l.Name, s.owner)
	return l, nil
}

func (s *server) lost() error {
	return fmt.Errorf("the connection to container %s was lost: see \"ddocker ps -a\" and \"ddocker nodes\"", s.name)
}

// asUser adds the user to a query.
func (s *server) asUser(query url.Values) url.Values {
	if s.user != "" {
		query.Set("user", s.user)
	}
	return query
}

// complain writes a sentence for a terminal that may be in raw mode.
func (s *server) complain(to io.Writer, err error) {
	fmt.Fprintf(to, "ddocker: %s\r\n", unprintable.ReplaceAllString(s.Describe(err), "?"))
}

// pipes is standard input and output as a connection. Package ssh sets no deadlines.
type pipes struct {
	net.Conn
	in  io.Reader
	out io.Writer
}

// Read reads standard input.
func (p pipes) Read(b []byte) (int, error) { return p.in.Read(b) }

// Write writes standard output.
func (p pipes) Write(b []byte) (int, error) { return p.out.Write(b) }

// Close leaves both open: they end with the process.
func (pipes) Close() error { return nil }

// LocalAddr returns an empty address.
func (pipes) LocalAddr() net.Addr { return new(net.UnixAddr) }

// RemoteAddr returns an empty address.
func (pipes) RemoteAddr() net.Addr { return new(net.UnixAddr) }
