package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/docker/docker/client"
	"github.com/docker/go-units"

	"ddocker/protocol"
)

const (
	// readTimeout bounds a request that only reads.
	readTimeout = 30 * time.Second
	// changeTimeout bounds a request that changes something: it may wait for a container to stop or
	// for an image to be written.
	changeTimeout = 10 * time.Minute
	// answerLimit bounds the part of a response that is kept in memory, in bytes.
	answerLimit = 64 << 20
	// atOnce is how many requests a command for many containers sends at the same time. Over ssh each needs a
	// connection, and sshd takes ten new ones at once.
	atOnce = 8
	// agentName is the host name of the agent in URLs. It is never resolved: the dialer knows the
	// address.
	agentName = "ddocker"
)

// connection is one command's connection to the agents. It dials on first use.
type connection struct {
	docker  *client.Client // for Docker's own routes
	creator checkedClient  // for creates, whose types are those of docker's flags
	http    *http.Client   // for ddocker's own routes, and where Docker's types lack fields
	name    string         // User-Agent of this program
	// variables is what send puts into protocol.HeaderVariables.
	variables string
}

func (a *app) connect() (*connection, error) {
	if _, err := a.hosts(); err != nil {
		return nil, err
	}
	transport := a.transport()
	name := userAgent(a.Version)
	forDocker := &http.Client{Transport: transport, CheckRedirect: client.CheckRedirect}
	docker, err := client.NewClientWithOpts(
		client.WithHost("tcp://"+agentName),
		client.WithHTTPClient(forDocker),
		client.WithUserAgent(name),
		client.WithAPIVersionNegotiation(),
	)
	if err != nil {
		return nil, fmt.Errorf("prepare the connection: %w", err)
	}
	forDocker.Transport = headRecorder{forDocker.Transport} // only now: the client has taken its dialer from the transport
	creator, err := a.dockerClientOver(transport)
	if err != nil {
		return nil, fmt.Errorf("prepare the connection: %w", err)
	}
	return &connection{docker: docker, creator: creator, http: &http.Client{Transport: transport}, name: name}, nil
}

// transport returns a transport that dials the agents. It looks them up on first use, when the
// flags have been parsed.
func (a *app) transport() *http.Transport {
	hosts := func() ([]endpoint, error) {
		a.dialed.Store(true)
		return a.hosts()
	}
	d := &dialer{hosts: hosts, tls: a.clientTLS}
	way := &reachedAgent{}
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		login := a.routedLogin()
		switch up, _ := d.remembered(); {
		case way.endLogins.Load() && (login != nil || up.network == "ssh"):
			return a.redialRoute(ctx)
		case way.endLogins.Load():
			return d.dialOne(ctx, up)
		case login != nil:
			a.dialed.Store(true)
			return a.router.dial(ctx, a, login)
		}
		return d.dial(ctx, network, address)
	}
	way.transport = &http.Transport{DisableCompression: true, IdleConnTimeout: readTimeout, MaxIdleConnsPerHost: atOnce}
	way.transport.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		if err == nil {
			a.reached.Store(way)
		}
		return conn, err
	}
	return way.transport
}

// reachedAgent is a transport that has had a connection.
type reachedAgent struct {
	transport *http.Transport
	endLogins atomic.Bool // it starts no further ssh
}

// redialRoute connects over the route that is open already.
func (a *app) redialRoute(ctx context.Context) (net.Conn, error) {
	if config, err := a.clientTLS(); err == nil {
		if conn := a.router.up.Load().dial(ctx, config); conn != nil {
			return conn, nil
		}
	}
	return nil, errors.New("another connection would need another ssh")
}

// userAgent returns "ddocker/" and a version that always starts with a digit. The cluster
// recognizes this command line by it, which pulls missing images itself.
func userAgent(version string) string {
	version = strings.TrimPrefix(version, "v")
	if version == "" || version[0] < '0' || version[0] > '9' {
		version = strings.TrimSuffix("0+"+version, "+") // a build without a version tag
	}
	return "ddocker/" + version
}

// send sends a request and returns the response, whose body the caller must close. Statuses of 400
// and above become an *apiError.
func (c *connection) send(ctx context.Context, method, path string, query url.Values, body []byte) (*http.Response, error) {
	target := url.URL{Scheme: "http", Host: agentName, Path: path, RawQuery: query.Encode()}
	request, err := http.NewRequestWithContext(ctx, method, target.String(), bytes.NewReader(body))
	if err != nil {
		return nil, fmt.Errorf("ask the cluster: %w", err)
	}
	return c.do(request)
}

// do is send for a request that the caller has made.
func (c *connection) do(request *http.Request) (*http.Response, error) {
	limitPrune(request)
	request.Header.Set("User-Agent", c.name)
	if c.variables != "" {
		request.Header.Set(protocol.HeaderVariables, c.variables)
	}
	answer, err := c.http.Do(request)
	if err != nil {
		return nil, fmt.Errorf("ask the cluster for %s: %w", request.URL.Path, err)
	}
	if answer.StatusCode < http.StatusBadRequest {
		return answer, nil
	}
	defer answer.Body.Close()
	return nil, readRefusal(answer)
}

func readRefusal(answer *http.Response) error {
	text, err := io.ReadAll(io.LimitReader(answer.Body, 1<<20))
	if err != nil {
		return fmt.Errorf("read the cluster's refusal: %w", err)
	}
	var refusal struct{ Message string }
	if json.Unmarshal(text, &refusal) != nil || refusal.Message == "" {
		refusal.Message = firstOf(strings.TrimSpace(string(text)), answer.Status)
	}
	message := strings.TrimSpace(refusal.Message)
	kind := kindOf(answer.StatusCode, answer.Header, message)
	if kind == protocol.KindNoRoute {
		message += `. The agent is older than this program, or is a plain Docker Engine (see "ddocker version"): ` + adviseUpgrade
	}
	return &apiError{answer.StatusCode, kind, message}
}

// read sends a request and returns the body of the response.
func (c *connection) read(ctx context.Context, method, path string, query url.Values, body []byte) ([]byte, error) {
	_, text, err := c.ask(ctx, method, path, query, body)
	return text, err
}

// ask sends a request and returns the headers and the body of the response.
func (c *connection) ask(ctx context.Context, method, path string, query url.Values, body []byte) (http.Header, []byte, error) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	answer, err := c.send(ctx, method, path, query, body)
	if err != nil {
		return nil, nil, err
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(io.LimitReader(answer.Body, answerLimit+1))
	if err != nil {
		return nil, nil, fmt.Errorf("read the answer of %s: %w", path, err)
	}
	if len(text) > answerLimit {
		return nil, nil, fmt.Errorf("the answer of %s is larger than %s", path, units.BytesSize(answerLimit))
	}
	return answer.Header, text, nil
}

// get decodes the JSON response of a GET request into value.
func (c *connection) get(ctx context.Context, path string, query url.Values, value any) error {
	return c.decode(ctx, http.MethodGet, path, query, value)
}

// decode sends a request and decodes the JSON response into value.
func (c *connection) decode(ctx context.Context, method, path string, query url.Values, value any) error {
	text, err := c.read(ctx, method, path, query, nil)
	if err != nil {
		return err
	}
	return understand(path, text, value)
}

func understand(path string, text []byte, value any) error {
	if err := json.Unmarshal(text, value); err != nil {
		return fmt.Errorf("understand the answer of %s: %w", path, err)
	}
	return nil
}
