package judge

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"ddocker/test/lab"
)

const (
	// patience limits every single request.
	patience = 20 * time.Second
	// beat is the interval at which the nodes are compared.
	beat = 250 * time.Millisecond
)

// Judge judges the cluster of one lab.
type Judge struct {
	// Full names the host whose disk the test has filled, if any. Nodes may report that, but no other problem.
	Full string

	hosts   []*lab.Host
	engines []*Client
	agents  []*Client
}

// New returns the judge of a lab. It sends no request yet.
func New(l *lab.Lab) *Judge {
	j := &Judge{hosts: l.Hosts()}
	for _, h := range j.hosts {
		j.engines = append(j.engines, NewClient(h.Engine()))
		j.agents = append(j.agents, NewClient(h.Agent()))
	}
	return j
}

// Agent returns the agent of host i, counted from 1.
func (j *Judge) Agent(i int) *Client { return j.agents[i-1] }

// Engine returns the engine of host i, counted from 1.
func (j *Judge) Engine(i int) *Client { return j.engines[i-1] }

// Client speaks HTTP to an engine or an agent.
type Client struct{ web *http.Client }

// NewClient returns a client for an address as docker uses it, "unix:///…". It does not connect
// yet.
func NewClient(address string) *Client {
	return &Client{&http.Client{Transport: &http.Transport{
		IdleConnTimeout: time.Second, // idle connections must not count as the agent's descriptors for long
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return (&net.Dialer{}).DialContext(ctx, "unix", strings.TrimPrefix(address, "unix://"))
		},
	}}}
}

// StatusError is a response with a status of 400 or more.
type StatusError struct {
	Code    int
	Message string
}

// Error returns the status and the message.
func (r *StatusError) Error() string { return fmt.Sprintf("%d: %s", r.Code, r.Message) }

// Ask sends a request and decodes the JSON answer into a value. If into is a *[]byte, it gets the
// answer unchanged, and a *http.Header gets only its header; if it is nil, the answer is discarded.
func (s *Client) Ask(ctx context.Context, method, path string, body, into any) error {
	var text io.Reader
	if body != nil {
		b, err := json.Marshal(body)
		if err != nil {
			return err
		}
		text = bytes.NewReader(b)
	}
	req, err := http.NewRequestWithContext(ctx, method, "http://lab"+path, text)
	if err != nil {
		return err
	}
	if body != nil {
		req.Header.Set("Content-Type", "application/json")
	}
	resp, err := s.web.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(resp.Body)
	if err != nil {
		return err
	}
	if resp.StatusCode >= http.StatusBadRequest {
		said := StatusError{Code: resp.StatusCode, Message: string(answer)}
		json.Unmarshal(answer, &said) // it may not be JSON
		return &said
	}
	switch into := into.(type) {
	case nil:
		return nil
	case *[]byte:
		*into = answer
		return nil
	case *http.Header:
		*into = resp.Header
		return nil
	default:
		return json.Unmarshal(answer, into)
	}
}

// Drain reads a response to its end and discards it.
func (s *Client) Drain(ctx context.Context, path string) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://lab"+path, nil)
	if err != nil {
		return err
	}
	resp, err := s.web.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	_, err = io.Copy(io.Discard, resp.Body)
	return err
}

func (s *Client) get(ctx context.Context, path string, into any) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	return s.Ask(ctx, http.MethodGet, path, nil, into)
}

// WaitForAgreement waits until all nodes agree, and returns how long that took. It fails when ctx ends.
func (j *Judge) WaitForAgreement(ctx context.Context) (time.Duration, error) {
	began := time.Now()
	tick := time.NewTicker(beat)
	defer tick.Stop()
	for {
		err := j.Agree(ctx)
		if err == nil {
			return time.Since(began), nil
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return time.Since(began), fmt.Errorf("the nodes do not agree: %w", err)
		}
	}
}

// node is a node in the answer of /ddocker/nodes.
type node struct{ ID, Name, State, Role, Reason string }

// listed is a container in a node's list.
type listed struct {
	ID    string
	Names []string
	State string
}

// Agree returns an error if the nodes disagree with each other or with the engines. It compares
// which nodes are alive, who leads and votes, which containers exist and whether they run, and
// the whole ledger, byte by byte.
func (j *Judge) Agree(ctx context.Context) error {
	have, err := j.brief(ctx)
	if err != nil {
		return err
	}
	var first []byte
	leader := ""
	for i, agent := range j.agents {
		name := j.hosts[i].Name()
		leads, err := agent.healthy(ctx, len(j.hosts), j.Full)
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		var rows []listed
		var ledger []byte
		if err := errors.Join(agent.get(ctx, "/containers/json?all=1", &rows), agent.get(ctx, "/ddocker/raft/snapshot?usage=0", &ledger)); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		if saw := briefly(rows); !slices.Equal(saw, have) {
			return fmt.Errorf("%s lists %v, the engines have %v", name, saw, have)
		}
		if i == 0 {
			first, leader = ledger, leads
		}
		if leads != leader {
			return fmt.Errorf("%s reports the leader %s, not %s", name, leads, leader)
		}
		if !bytes.Equal(ledger, first) {
			return fmt.Errorf("the ledger of %s differs from that of %s", name, j.hosts[0].Name())
		}
	}
	return nil
}

// healthy returns the leader that a node reports. It returns an error if the node reports a
// problem with another node or with its log.
func (s *Client) healthy(ctx context.Context, hosts int, full string) (leader string, err error) {
	var nodes []node
	var raft struct {
		Leader          string
		Voters          int
		Commit, Applied uint64
	}
	if err := errors.Join(s.get(ctx, "/ddocker/nodes", &nodes), s.get(ctx, "/ddocker/raft", &raft)); err != nil {
		return "", err
	}
	for _, n := range nodes {
		isExpected := n.Reason == "" || n.Name == full && n.Reason == `disk full, takes no new work: see "ddocker system df -v"`
		if n.State != "alive" || !isExpected {
			return "", fmt.Errorf("it reports %s as %s %s", n.Name, n.State, n.Reason)
		}
	}
	if len(nodes) != hosts || raft.Leader == "" || raft.Voters != hosts || raft.Applied > raft.Commit {
		return "", fmt.Errorf("it knows %d hosts, and its log is in the state %+v", len(nodes), raft)
	}
	return raft.Leader, nil
}

// brief returns every container of every engine and whether it runs, sorted.
func (j *Judge) brief(ctx context.Context) ([]string, error) {
	var all []listed
	for i, engine := range j.engines {
		var rows []listed
		if err := engine.get(ctx, "/containers/json?all=1", &rows); err != nil {
			return nil, fmt.Errorf("the engine of %s: %w", j.hosts[i].Name(), err)
		}
		all = append(all, rows...)
	}
	return briefly(all), nil
}

func briefly(rows []listed) (all []string) {
	for _, r := range rows {
		all = append(all, fmt.Sprintf("%s %.12s %s", strings.Join(r.Names, ","), r.ID, r.State))
	}
	slices.Sort(all)
	return all
}
