package apiclient

import (
	"cmp"
	"context"
	"net/http"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"sync"

	"ddocker/protocol"
)

// LevelCheck keeps a command from an agent of another [protocol.Level], which might ignore a part of a request in silence.
// All connections of a command share one. Every answer names the agent's level, so the check costs a ping only if the command's
// first request changes something.
type LevelCheck struct {
	UserAgent string // for its pings
	IsOff     bool

	mu      sync.Mutex // guards what follows
	agent   string     // the address of the agent that was dialed last
	matches bool       // its level is known to be this program's
	refusal error      // why the last request was not made, if the level was the reason
}

// Refusal returns the error with which the check has stopped the command, or nil.
func (c *LevelCheck) Refusal() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.refusal
}

// Dialed notes a new connection. If the command has checked another agent so far, the request that waits for the connection
// has passed already. Then this agent is checked with ping, which must use the connection.
func (c *LevelCheck) Dialed(agent string, ping func() (*http.Response, error)) error {
	c.mu.Lock()
	hasMoved := c.matches && agent != c.agent
	if !hasMoved {
		c.agent = agent
	}
	c.mu.Unlock()
	if !hasMoved || c.IsOff {
		return nil
	}

	pong, err := ping()
	if err != nil {
		return err
	}
	return c.judge(agent, pong)
}

// Learn takes the level from an answer, if that has one.
func (c *LevelCheck) Learn(answer *http.Response) {
	level := answer.Header.Get(protocol.HeaderLevel)
	if level == "" {
		return
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	c.matches = level == strconv.Itoa(protocol.Level)
	if c.matches {
		c.refusal = nil
	}
}

// Allow returns an error unless r may be sent. If necessary, it asks the agent over transport.
func (c *LevelCheck) Allow(r *http.Request, transport http.RoundTripper) error {
	if servesAnyLevel(r) {
		return nil
	}
	return c.Require(r.Context(), transport)
}

// Require returns an error unless the agent has this program's level. Only a match is remembered, so that a command that
// lasts recovers after an upgrade.
func (c *LevelCheck) Require(ctx context.Context, transport http.RoundTripper) error {
	c.mu.Lock()
	matches := c.matches
	c.mu.Unlock()
	if matches || c.IsOff {
		return nil
	}

	ping, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+AgentName+"/_ping", nil)
	if err != nil {
		return err
	}
	ping.Header.Set("User-Agent", c.UserAgent)
	pong, err := transport.RoundTrip(ping)
	if err != nil {
		return err
	}

	c.mu.Lock()
	agent := c.agent
	c.mu.Unlock()
	return c.judge(agent, pong)
}

// judge concludes from an agent's answer to a ping, and closes it.
func (c *LevelCheck) judge(agent string, pong *http.Response) error {
	defer pong.Body.Close()
	said := readRefusal(pong) // this also frees the connection for the request
	if pong.StatusCode >= http.StatusBadRequest && pong.Header.Get(protocol.HeaderLevel) == "" {
		return said // the level stays unknown, as while the agent starts
	}

	err := CompareLevel(agent, pong.Header)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.agent, c.matches, c.refusal = agent, err == nil, err
	return err
}

// CompareLevel returns an error unless the headers of a successful answer come from an agent of this program's level.
func CompareLevel(agent string, h http.Header) error {
	level, _ := strconv.Atoi(h.Get(protocol.HeaderLevel)) // agents before 2.0 name none
	if level == protocol.Level {
		return nil
	}

	sentence := protocol.ExplainLevels(protocol.Level, level, runtime.GOOS+"-"+runtime.GOARCH)
	if level == 0 && strings.HasPrefix(h.Get("Server"), "Docker/") {
		sentence = cmp.Or(agent, "the server") + " is a Docker Engine, not a ddocker agent: name an agent with -H"
	}
	return &APIError{http.StatusBadRequest, protocol.KindLevel, sentence}
}

// Over returns transport with the check.
func (c *LevelCheck) Over(transport http.RoundTripper) http.RoundTripper {
	return checkedTransport{c, transport}
}

type checkedTransport struct {
	check *LevelCheck
	base  http.RoundTripper
}

// RoundTrip checks before a request that changes something. A request that only reads is checked by its own answer.
func (t checkedTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Method != http.MethodGet && r.URL.Path != protocol.PathPlan {
		if err := t.check.Allow(r, t.base); err != nil {
			if r.Body != nil {
				r.Body.Close()
			}
			return nil, err
		}
	}

	answer, err := t.base.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	t.check.Learn(answer)

	// An agent that starts or waits says why it does not serve. A plain engine lacks even the routes for any level.
	isUnavailable := answer.StatusCode == http.StatusServiceUnavailable
	isExempt := servesAnyLevel(r) && answer.StatusCode != http.StatusNotFound
	if isUnavailable || isExempt {
		return answer, nil
	}
	if err := t.check.Require(r.Context(), t.base); err != nil {
		answer.Body.Close()
		return nil, err
	}
	return answer, nil
}

var apiVersion = regexp.MustCompile(`^/v[0-9.]+/`)

func servesAnyLevel(r *http.Request) bool {
	return protocol.ServesAnyLevel(r.Method, apiVersion.ReplaceAllString(r.URL.Path, "/"))
}
