package command

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"ddocker/cli/console"
	"ddocker/cli/tunnel"
)

const (
	// AnswerTimeout is how long a user may take for ssh's questions.
	AnswerTimeout = 5 * time.Minute
	// TunnelCommand is the hidden command that is the host's end of a tunnel. Clients of other releases run it.
	TunnelCommand = "login-tunnel"
	// RouteFile has the [route] that worked last.
	RouteFile = "route.json"
	// headStart is how long an agent may take to answer before the next is tried, too. If the last command needed ssh,
	// it is also all the time that is spent on direct connections before ssh.
	headStart = 300 * time.Millisecond
	// sshConnectTimeout bounds the time until a host's sshd answers. It includes the questions of a jump host.
	sshConnectTimeout = 20 * time.Second
)

// route is a way to an agent.
type route struct {
	SSH   string `json:"ssh,omitempty"` // the login's ssh://, or the name of one of its spares; empty: direct
	Agent string `json:"agent"`         // its address
}

// attempt is the search for an agent directly, or through one host.
type attempt struct {
	ssh      string // as in route
	patience time.Duration
}

// planAttempts returns the order in which a command looks for an agent, after one that took the route last.
func planAttempts(login *SSHLogin, last route) []attempt {
	hosts := []attempt{{login.SSH, dialTimeout}}
	for _, s := range login.Spares {
		hosts = append(hosts, attempt{s.Name, dialTimeout})
	}
	if last.SSH == "" {
		return append([]attempt{{"", dialTimeout}}, hosts...)
	}
	return slices.Concat([]attempt{{"", headStart}}, putFirst(hosts, attempt{last.SSH, dialTimeout}), []attempt{{"", dialTimeout}})
}

// putFirst returns the list with an element moved to its front, if it has that.
func putFirst[T comparable](list []T, first T) []T {
	if at := slices.Index(list, first); at > 0 {
		return slices.Concat([]T{first}, list[:at], list[at+1:])
	}
	return list
}

// dialFunc makes a TCP connection.
type dialFunc func(ctx context.Context, network, address string) (net.Conn, error)

// openRoute is a route that has worked for this command.
type openRoute struct {
	route
	through dialFunc
}

// dial returns nil if the route does not work now, or is nil.
func (o *openRoute) dial(ctx context.Context, config *tls.Config) (conn net.Conn) {
	if o != nil {
		conn, _ = dialFirst(ctx, o.through, []string{o.Agent}, config, dialTimeout, new(unreachableError))
	}
	return conn
}

// router connects a login through ssh to an agent: directly if that works, otherwise through ssh. It is TLS with the
// user's key either way. All connections of a command share one router, and so one ssh.
type router struct {
	searching chan struct{}             // held during a search; guards the next three
	tunnels   map[string]*tunnel.Tunnel // by route.SSH
	down      *unreachableError         // why the last search has failed
	failed    time.Time                 // and when

	up atomic.Pointer[openRoute] // the last result of a search

	mu       sync.Mutex // guards what follows
	sessions []*tunnel.Session
	closed   bool
}

func newRouter() *router {
	return &router{searching: make(chan struct{}, 1), tunnels: map[string]*tunnel.Tunnel{}}
}

// RoutedLogin returns the user's login through ssh, or nil if the command does not use one.
func (a *App) RoutedLogin() *SSHLogin {
	used, _ := a.Hosts()
	if stored, err := ParseHosts(a.LoggedIn()); err != nil || !slices.Equal(used, stored) {
		return nil
	}
	return ReadSSHLogin(a.Certificates())
}

// dial connects to the agent that has answered before, or else searches for one.
func (r *router) dial(ctx context.Context, a *App, login *SSHLogin) (net.Conn, error) {
	config, err := a.clientTLS()
	if err != nil {
		return nil, &unreachableError{reasons: []string{err.Error()}}
	}
	if time.Now().After(login.Expires) {
		return nil, &unreachableError{reasons: []string{fmt.Sprintf("your login has expired: run \"ddocker login %s\"", login.SSH)}}
	}
	tried := r.up.Load()
	if conn := tried.dial(ctx, config); conn != nil {
		return conn, nil
	}
	select {
	case r.searching <- struct{}{}:
		defer func() { <-r.searching }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if up := r.up.Load(); up != tried { // found while this connection has waited
		if conn := up.dial(ctx, config); conn != nil {
			return conn, nil
		}
	}
	if r.down != nil && time.Since(r.failed) < dialTimeout {
		return nil, r.down
	}
	conn, down := r.search(ctx, a, login, config)
	if conn != nil {
		return conn, nil
	}
	if ctx.Err() == nil {
		r.down, r.failed = down, time.Now()
	}
	return nil, down
}

// EndpointForDocker returns where plain docker reaches the agent that has answered. It knows no tunnel, but can use
// the account at a host's socket.
func (r *router) EndpointForDocker(login *SSHLogin) Endpoint {
	if up := r.up.Load(); up != nil && up.SSH == "" {
		return Endpoint{"tcp", up.Agent}
	}
	return Endpoint{"ssh", strings.TrimPrefix(login.SSH, "ssh://")}
}

// search makes the planned attempts, and stores the route that works for the next command.
func (r *router) search(ctx context.Context, a *App, login *SSHLogin, config *tls.Config) (net.Conn, *unreachableError) {
	file, down := filepath.Join(a.Certificates(), RouteFile), new(unreachableError)
	var last route
	if text, err := os.ReadFile(file); err == nil {
		json.Unmarshal(text, &last) // a damaged file costs only time
	}
	endpoints, err := a.Hosts()
	if err != nil {
		return nil, &unreachableError{reasons: []string{err.Error()}}
	}
	var agents []string
	for _, e := range endpoints {
		agents = append(agents, e.address)
	}
	for _, try := range planAttempts(login, last) {
		through, why := new(net.Dialer).DialContext, down
		if try.ssh != "" {
			t, err := r.openTunnel(ctx, a, login, try.ssh)
			if err != nil {
				down.reasons = append(down.reasons, fmt.Sprintf("cannot reach %s through ssh: %s", strings.TrimPrefix(try.ssh, "ssh://"), console.OneLine(err.Error())))
				continue
			}
			through = t.DialContext
		} else if try.patience == headStart {
			why = new(unreachableError) // the last attempt tells
		}
		if conn, agent := dialFirst(ctx, through, putFirst(agents, last.Agent), config, try.patience, why); conn != nil {
			found := route{try.ssh, agent}
			if text, err := json.Marshal(found); err == nil && found != last {
				os.WriteFile(file, text, 0o600) // likewise
			}
			r.up.Store(&openRoute{found, through})
			return conn, nil
		}
	}
	return nil, down
}

// openTunnel returns the tunnel through a host. It starts ssh unless one runs.
func (r *router) openTunnel(ctx context.Context, a *App, login *SSHLogin, name string) (*tunnel.Tunnel, error) {
	if t := r.tunnels[name]; t != nil && !t.Ended() {
		return t, nil
	}
	target, err := login.target(name, a.Certificates())
	if err != nil {
		return nil, err
	}
	if slices.Contains(a.Args, cobra.ShellCompRequestCmd) || slices.Contains(a.Args, cobra.ShellCompNoDescRequestCmd) {
		target.Options = append(target.Options, "BatchMode=yes")
	}
	session, err := r.start(target)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, AnswerTimeout)
	defer cancel()
	defer context.AfterFunc(ctx, func() { session.Close() })()
	t, err := tunnel.Open(session)
	if err != nil {
		session.Close()
		return nil, err
	}
	r.tunnels[name] = t
	return t, nil
}

// start starts an ssh that ends with the command.
func (r *router) start(target tunnel.Target) (*tunnel.Session, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed {
		return nil, errors.New("the command has ended")
	}
	session, err := tunnel.Start(target, "ddocker "+TunnelCommand, nil)
	if err == nil {
		r.sessions = append(slices.DeleteFunc(r.sessions, (*tunnel.Session).Ended), session)
	}
	return session, err
}

// close ends every ssh.
func (r *router) close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.closed = true
	for _, s := range r.sessions {
		s.Close()
	}
}

// dialFirst returns a connection to the agent that answers first, and its address. Each has a head start on the next,
// so one that is down costs little. Without a connection, why has got the reasons.
func dialFirst(ctx context.Context, dial dialFunc, agents []string, config *tls.Config, patience time.Duration, why *unreachableError) (net.Conn, string) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	type result struct {
		agent string
		conn  net.Conn
		err   error
	}
	results, running := make(chan result), 0
	var first result
	for running > 0 || len(agents) > 0 && ctx.Err() == nil {
		var next <-chan time.Time
		if len(agents) > 0 && ctx.Err() == nil {
			go func(agent string) {
				conn, err := dialTLS(ctx, dial, agent, config)
				results <- result{agent, conn, err}
			}(agents[0])
			agents, running, next = agents[1:], running+1, time.After(headStart)
		}
		select {
		case <-next:
		case got := <-results:
			switch running--; {
			case got.err != nil:
				why.add(Endpoint{"tcp", got.agent}, got.err)
			case first.conn != nil:
				got.conn.Close()
			default:
				first = got
				cancel()
			}
		}
	}
	return first.conn, first.agent
}

func dialTLS(ctx context.Context, dial dialFunc, agent string, config *tls.Config) (net.Conn, error) {
	raw, err := dial(ctx, "tcp", agent)
	if err != nil {
		return nil, err
	}
	conn := tls.Client(raw, config)
	if err := conn.HandshakeContext(ctx); err != nil {
		raw.Close()
		return nil, err
	}
	return conn, nil
}
