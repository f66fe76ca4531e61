package access

import (
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"path"
	"strings"

	"golang.org/x/crypto/ssh"

	"ddocker/protocol"
)

// address is a TCP port or a unix socket, as the client has named it.
type address struct {
	host, path string
	port       uint32
}

// parseAddress reads the address at the start of a message of this type.
func parseAddress(kind string, message []byte) (address, error) {
	if strings.Contains(kind, "streamlocal") {
		var m struct {
			Path string
			Rest []byte `ssh:"rest"`
		}
		err := ssh.Unmarshal(message, &m)
		return address{path: m.Path}, err
	}
	var m struct {
		Host string
		Port uint32
		Rest []byte `ssh:"rest"`
	}
	err := ssh.Unmarshal(message, &m)
	return address{host: m.Host, port: m.Port}, err
}

func (a address) query() url.Values {
	if a.path != "" {
		return url.Values{"path": {a.path}}
	}
	return url.Values{"host": {a.host}, "port": {fmt.Sprint(a.port)}}
}

// dial serves a connection of ssh -L, -D or -W.
func (s *server) dial(ctx context.Context, request ssh.NewChannel) {
	kind := request.ChannelType()
	to, err := parseAddress(kind, request.ExtraData())
	if err != nil || kind != "direct-tcpip" && kind != "direct-streamlocal@openssh.com" {
		request.Reject(ssh.UnknownChannelType, "ddocker forwards TCP ports and unix sockets only")
		return
	}
	far, err := s.way(ctx, s.name, protocol.PathDial, s.asUser(to.query()))
	if err != nil {
		request.Reject(ssh.ConnectionFailed, s.Describe(err))
		return
	}
	near, requests, err := request.Accept()
	if err != nil {
		far.Close()
		return
	}
	joinChannel(ctx, near, requests, far)
}

// joinChannel is join for a channel of ssh, whose requests end when the client closes it. What the
// client has sent before is still passed on.
func joinChannel(ctx context.Context, near ssh.Channel, requests <-chan *ssh.Request, far Stream) {
	sent := make(chan struct{})
	go func() {
		ssh.DiscardRequests(requests)
		<-sent
		far.Close()
	}()
	join(ctx, near, far, sent)
}

// answer serves the requests that belong to no channel: those of ssh -R.
func (s *server) answer(ctx context.Context, requests <-chan *ssh.Request) {
	for r := range requests {
		kind, cancel := strings.CutPrefix(r.Type, "cancel-")
		channel := map[string]string{"tcpip-forward": "forwarded-tcpip", "streamlocal-forward@openssh.com": "forwarded-streamlocal@openssh.com"}[kind]
		at, err := parseAddress(kind, r.Payload)
		switch {
		case err != nil || channel == "":
			r.Reply(false, nil)
		case cancel:
			s.mu.Lock()
			if l := s.listeners[at]; l != nil {
				l.Close()
				delete(s.listeners, at)
			}
			s.mu.Unlock()
			r.Reply(true, nil)
		default:
			var reply []byte
			port, err := s.listen(ctx, at, channel)
			if err != nil {
				s.complain(s.news, err)
			} else if port != at.port {
				reply = ssh.Marshal(struct{ Port uint32 }{port})
			}
			r.Reply(err == nil, reply)
		}
	}
}

// agentChannel is the type of the channels that lead to the user's ssh agent.
const agentChannel = "auth-agent@openssh.com"

// forwardAgent returns the socket in the container that leads to the user's ssh agent.
func (s *server) forwardAgent(ctx context.Context, l protocol.SessionLogin) (string, error) {
	if l.Temp == "" {
		return "", fmt.Errorf("container %s has no writable directory for the socket of your ssh agent: create it with --tmpfs /tmp", s.name)
	}
	at := address{path: path.Join(l.Temp, s.agent)}
	_, err := s.listen(ctx, at, agentChannel)
	return at.path, err
}

// listen listens in the container, unless it does so already, and returns the port. Each connection
// becomes a channel of this type.
func (s *server) listen(ctx context.Context, at address, channel string) (uint32, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.listeners[at] != nil {
		return at.port, nil
	}
	stream, err := s.way(ctx, s.name, protocol.PathListen, s.asUser(at.query()))
	if err != nil {
		return 0, err
	}
	lines := json.NewDecoder(stream)
	var next protocol.Arrival
	if lines.Decode(&next) != nil {
		stream.Close()
		return 0, s.lost()
	}
	at.port = next.Port
	s.listeners[at] = stream
	go func() {
		defer stream.Close()
		defer context.AfterFunc(ctx, func() { stream.Close() })()
		for lines.Decode(&next) == nil {
			go s.accept(ctx, at, channel, next)
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.listeners[at] == stream && ctx.Err() == nil {
			delete(s.listeners, at)
			if channel != agentChannel { // the next session recreates that one
				s.end(s.lost()) // the protocol has no other way to say that a forward has ended
			}
		}
	}()
	return at.port, nil
}

// accept joins a connection in the container with a new channel to the client.
func (s *server) accept(ctx context.Context, at address, channel string, from protocol.Arrival) {
	far, err := s.way(ctx, s.name, protocol.PathAccept, url.Values{"connection": {from.Connection}})
	if err != nil {
		s.complain(s.news, err)
		return
	}
	var message []byte
	switch {
	case at.path == "":
		message = ssh.Marshal(struct {
			Host     string
			Port     uint32
			From     string
			FromPort uint32
		}{at.host, at.port, "127.0.0.1", from.Port})
	case channel != agentChannel:
		message = ssh.Marshal(struct{ Path, Reserved string }{Path: at.path})
	}
	near, requests, err := s.client.OpenChannel(channel, message)
	if err != nil {
		far.Close() // the client tells its user why
		return
	}
	joinChannel(ctx, near, requests, far)
}
