package command

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync/atomic"

	"github.com/docker/docker/client"

	"ddocker/cli/apiclient"
)

// Connect returns a connection to the agents, which dials on first use.
func (a *App) Connect() (*apiclient.Connection, error) {
	if _, err := a.Hosts(); err != nil {
		return nil, err
	}
	transport := a.Transport()
	name := a.Level.UserAgent
	forDocker := &http.Client{Transport: transport, CheckRedirect: client.CheckRedirect}
	docker, err := client.NewClientWithOpts(
		client.WithHost("tcp://"+apiclient.AgentName),
		client.WithHTTPClient(forDocker),
		client.WithUserAgent(name),
		client.WithAPIVersionNegotiation(),
	)
	if err != nil {
		return nil, fmt.Errorf("prepare the connection: %w", err)
	}
	// Only now, when the client has taken its dialer from the transport.
	forDocker.Transport = apiclient.HeadRecorder{RoundTripper: a.Level.Over(forDocker.Transport)}
	creator, err := a.DockerClientOver(transport)
	if err != nil {
		return nil, fmt.Errorf("prepare the connection: %w", err)
	}
	return &apiclient.Connection{Docker: docker, Creator: creator, HTTP: &http.Client{Transport: a.Level.Over(transport)}, UserAgent: name}, nil
}

// Transport returns a transport that dials the agents. It looks them up on first use, when the
// flags have been parsed. Requests over it must pass a.Level.
func (a *App) Transport() *http.Transport {
	hosts := func() ([]Endpoint, error) {
		a.dialed.Store(true)
		return a.Hosts()
	}
	d := &dialer{hosts: hosts, tls: a.clientTLS}
	way := &reachedAgent{}
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		login := a.RoutedLogin()
		switch up, _ := d.remembered(); {
		case a.DialAgent != nil:
			return a.DialAgent(ctx)
		case way.endLogins.Load() && (login != nil || up.Network == "ssh"):
			return a.redialRoute(ctx)
		case way.endLogins.Load():
			return d.dialOne(ctx, up)
		case login != nil:
			a.dialed.Store(true)
			return a.Router.dial(ctx, a, login)
		}
		return d.dial(ctx, network, address)
	}
	way.transport = &http.Transport{DisableCompression: true, IdleConnTimeout: apiclient.ReadTimeout, MaxIdleConnsPerHost: apiclient.AtOnce}
	way.transport.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}

		agent := a.nameAgent(d)
		if err := a.Level.Dialed(agent, func() (*http.Response, error) { return greet(ctx, conn) }); err != nil {
			conn.Close()
			return nil, err
		}
		a.reached.Store(way)
		return conn, nil
	}
	return way.transport
}

// nameAgent returns the address of the agent that d, or else the login's route, has reached last.
func (a *App) nameAgent(d *dialer) string {
	if up, _ := d.remembered(); up != (Endpoint{}) {
		return up.String()
	}
	if up := a.Router.up.Load(); up != nil {
		return Endpoint{"tcp", up.Agent}.String()
	}
	return ""
}

// reachedAgent is a transport that has had a connection.
type reachedAgent struct {
	transport *http.Transport
	endLogins atomic.Bool // it starts no further ssh
}

// redialRoute connects over the route that is open already.
func (a *App) redialRoute(ctx context.Context) (net.Conn, error) {
	if config, err := a.clientTLS(); err == nil {
		if conn := a.Router.up.Load().dial(ctx, config); conn != nil {
			return conn, nil
		}
	}
	return nil, errors.New("another connection would need another ssh")
}

// ConnectAgain returns a connection to the agent that the command has reached, if any. It starts no further ssh.
func (a *App) ConnectAgain() (*apiclient.Connection, bool) {
	reached := a.reached.Load()
	if reached == nil {
		return nil, false
	}
	reached.endLogins.Store(true)
	return &apiclient.Connection{HTTP: &http.Client{Transport: a.Level.Over(reached.transport)}, UserAgent: a.Level.UserAgent}, true
}
