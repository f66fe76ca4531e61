package command

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/docker/cli/cli/connhelper/commandconn"
	"github.com/docker/cli/cli/connhelper/ssh"

	"ddocker/cli/apiclient"
	"ddocker/cli/tunnel"
)

// sshTimeout bounds the time until an agent answers through the user's ssh, which may ask for a
// passphrase.
const sshTimeout = 30 * time.Second

// dialSSH connects through the user's own ssh to the agent on the host, or to the socket there that
// e names. On that host, "ddocker system dial-stdio" connects to the socket; docker has the same
// command.
func dialSSH(ctx context.Context, e Endpoint) (net.Conn, error) {
	host, err := ssh.ParseURL(e.String())
	if err != nil {
		return nil, err
	}
	// Each connection is an ssh of its own, and only one could have the ports that the user's settings forward.
	flags := []string{"-T", "-o", "ClearAllForwardings=yes", "-o", fmt.Sprintf("ConnectTimeout=%.0f", dialTimeout.Seconds())}
	if host.User != "" { // Command would quote the name, although no shell reads it
		flags, host.User = append([]string{"-l", host.User}, flags...), ""
	}
	args, err := host.Command(flags, "ddocker", "-H", SocketOf(host), "system", "dial-stdio")
	if err != nil {
		return nil, err
	}
	conn, err := commandconn.New(ctx, "ssh", args...)
	if err != nil {
		return nil, err
	}
	if _, err := greet(ctx, conn); err != nil {
		conn.Close()
		return nil, err
	}
	return conn, nil
}

// SocketOf returns the path of the agent's socket on the host.
func SocketOf(host *ssh.Spec) string {
	if strings.Trim(host.Path, "/") == "" {
		return defaultSocket
	}
	return host.Path
}

// greet waits until an agent answers at the other end. A started ssh does not yet mean that there
// is one.
func greet(ctx context.Context, conn net.Conn) (*http.Response, error) {
	var pong *http.Response
	done := make(chan error, 1)
	go func() {
		var err error
		pong, err = ping(conn)
		done <- err
	}()
	select {
	case <-ctx.Done():
		return nil, ctx.Err()
	case err := <-done:
		if err != nil {
			// commandconn adds much text of its own; ssh's own message is at the end.
			if _, said, ok := strings.Cut(err.Error(), "stderr="); ok && strings.TrimSpace(said) != "" {
				return nil, errors.New(strings.TrimPrefix(strings.TrimSpace(said), "Error: "))
			}
		}
		return pong, err
	}
}

// PingRequest asks whether an agent is there. The answer begins with HTTPMark.
const (
	PingRequest = "HEAD /_ping HTTP/1.1\r\nHost: " + apiclient.AgentName + "\r\n\r\n"
	HTTPMark    = "HTTP/1.1 "
)

// ping skips what the host's login scripts print before the answer.
func ping(conn net.Conn) (*http.Response, error) {
	// The write fails if ssh has already ended, and only the read then says why.
	_, _ = io.WriteString(conn, PingRequest)
	from := bufio.NewReader(conn)
	if err := tunnel.SkipNoise(from, HTTPMark); err != nil {
		return nil, err
	}
	return ReadPong(from)
}

// ReadPong reads the answer to PingRequest, which has no body.
func ReadPong(from io.Reader) (*http.Response, error) {
	return http.ReadResponse(bufio.NewReader(from), &http.Request{Method: http.MethodHead})
}
