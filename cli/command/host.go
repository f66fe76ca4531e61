package command

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"github.com/docker/cli/cli/connhelper/ssh"

	"ddocker/protocol/home"
)

const (
	defaultSocket = "/run/ddocker/ddocker.sock"
	defaultPort   = "7722"
)

// Endpoint is an address at which an agent may be listening.
type Endpoint struct {
	Network string // unix; tcp, always with TLS; or ssh
	address string // a path, host:port, or [USER@]HOST[:PORT][/PATH]
}

// String returns the endpoint as a URL.
func (e Endpoint) String() string { return e.Network + "://" + e.address }

// Hosts returns the agents to try, in order. They come from the first of these that is set: -H,
// DDOCKER_HOST, DOCKER_HOST, the user's login, an agent that the user runs without root, this machine's agent.
func (a *App) Hosts() ([]Endpoint, error) {
	docker := a.Getenv("DOCKER_HOST")
	if a.System.IsForeign() && (strings.HasPrefix(docker, "unix://") || strings.HasPrefix(docker, "npipe://")) {
		docker = "" // the laptop's own engine, such as Docker Desktop's
	}
	list := cmp.Or(a.Host, a.Getenv("DDOCKER_HOST"), docker, a.LoggedIn())
	if own := home.Socket(a.Getenv); list == "" && isListening(own) {
		return []Endpoint{{"unix", own}}, nil
	}
	if list == "" && a.ClientOnly {
		if _, err := os.Stat(defaultSocket); errors.Is(err, fs.ErrNotExist) {
			return nil, errors.New(`you are not logged in to a cluster: run "ddocker login ssh://HOST" with one of its hosts, or "ddocker login FILE"`)
		}
	}
	return ParseHosts(cmp.Or(list, defaultSocket))
}

// isListening reports whether a unix socket accepts connections. An agent that was killed leaves its socket's file behind.
func isListening(socket string) bool {
	conn, err := net.DialTimeout("unix", socket, dialTimeout)
	if err != nil {
		return false
	}
	conn.Close()
	return true
}

// ParseHosts parses a comma-separated list of agents, as -H takes it.
func ParseHosts(list string) ([]Endpoint, error) {
	var found []Endpoint
	for text := range strings.SplitSeq(list, ",") {
		e, err := ParseHost(strings.TrimSpace(text))
		if err != nil {
			return nil, err
		}
		found = append(found, e)
	}
	return found, nil
}

// ParseHost parses the address of one agent.
func ParseHost(text string) (Endpoint, error) {
	scheme, rest, hasScheme := strings.Cut(text, "://")
	switch {
	case hasScheme && scheme == "unix" && rest != "":
		return Endpoint{"unix", rest}, nil
	case hasScheme && scheme == "tcp" && rest != "":
		return tcpEndpoint(strings.TrimSuffix(rest, "/")), nil
	case hasScheme && scheme == "ssh" && rest != "":
		if at := strings.LastIndexByte(rest, '@'); at >= 0 && !strings.ContainsAny(rest[:at], "/:%") {
			rest = url.User(rest[:at]).String() + rest[at:] // a URL cannot have a name such as LAB\lee as it is
		}
		if _, err := ssh.ParseURL("ssh://" + rest); err != nil {
			return Endpoint{}, fmt.Errorf("%q is not a host: %w", text, err)
		}
		return Endpoint{"ssh", rest}, nil
	case !hasScheme && strings.Contains(text, "/"):
		return Endpoint{"unix", text}, nil
	case !hasScheme && text != "":
		return tcpEndpoint(text), nil
	}
	return Endpoint{}, fmt.Errorf("%q is not a host: write a socket's path, unix://PATH, HOST[:PORT], tcp://HOST[:PORT] or ssh://[USER@]HOST", text)
}

func tcpEndpoint(address string) Endpoint {
	if _, _, err := net.SplitHostPort(address); err != nil {
		address = net.JoinHostPort(strings.Trim(address, "[]"), defaultPort)
	}
	return Endpoint{"tcp", address}
}

// DockerHost returns the endpoint in docker's notation. For docker, ssh:// without a path means the
// host's plain engine, so the agent's socket is added.
func (e Endpoint) DockerHost() string {
	if path, err := filepath.Abs(e.address); e.Network == "unix" && err == nil {
		return "unix://" + path
	}
	if e.Network == "ssh" && !strings.Contains(e.address, "/") {
		return e.String() + defaultSocket
	}
	return e.String()
}
