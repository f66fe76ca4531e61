package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/docker/docker/client"

	"ddocker/protocol"
	"ddocker/test/lab"
)

// patience limits every single action that is measured or waited for.
const patience = 2 * time.Minute

// site is a socket that speaks Docker's API: that of an engine, or that of an agent, which serves
// the whole cluster.
type site struct {
	*client.Client
	name   string // the host's name
	socket string
}

func newSite(name, address string) (*site, error) {
	keep := &http.Client{Transport: &http.Transport{MaxIdleConns: clients, MaxIdleConnsPerHost: clients}}
	c, err := client.NewClientWithOpts(client.WithHTTPClient(keep), client.WithHost(address), client.WithAPIVersionNegotiation())
	return &site{c, name, strings.TrimPrefix(address, "unix://")}, err
}

// cluster has hosts with agents, usually three, and plain engines for comparison.
type cluster struct {
	crowd     int  // idle containers, for the measurements with many
	burst     int  // creates of a burst
	populated bool // the idle containers are there
	lab       *lab.Lab
	bin       string  // the program of its agents
	agents    []*site // the leader comes first
	plain     []*site
	engine    map[string]*site // the engines of all hosts, by name
}

// entry returns a follower, through which the cluster is used. far returns the name of the other
// follower, so a container there involves all three hosts.
func (c *cluster) entry() *site { return c.agents[1] }
func (c *cluster) far() string  { return c.agents[2].name }

// newCluster returns a cluster without agents.
func (b *bench) newCluster(l *lab.Lab) (*cluster, error) {
	c := &cluster{lab: l, bin: b.bin, engine: map[string]*site{}, crowd: b.size(30, 3), burst: b.size(30, 2)}
	for i, h := range l.Hosts() {
		s, err := newSite(h.Name(), h.Engine())
		if err != nil {
			return nil, err
		}
		if c.engine[h.Name()] = s; i >= 3 && len(c.plain) < b.plainEngines() {
			c.plain = append(c.plain, s)
		}
	}
	return c, nil
}

// startThree returns a cluster of three voters that run this program.
func (b *bench) startThree(ctx context.Context, l *lab.Lab, bin string) (*cluster, error) {
	c, err := b.newCluster(l)
	if err != nil {
		return nil, err
	}
	c.bin = bin
	if err := c.startAgents(ctx, 3); err != nil {
		return nil, err
	}
	return c, leaderFirst(ctx, c.agents)
}

// startAgents starts agents until the first n hosts have one. Host 1 founds the cluster.
func (c *cluster) startAgents(ctx context.Context, n int) (err error) {
	for i := len(c.agents) + 1; i <= n; i++ {
		var join []string
		_, missing := os.Stat(filepath.Join(c.lab.Dir, c.lab.Host(i).Name(), "state", "tls"))
		if hasJoined := missing == nil; i > 1 && !hasJoined {
			if join, err = c.invitation(ctx, "1"); err != nil {
				return err
			}
		}
		if _, err := c.script(ctx, append([]string{"agent", fmt.Sprint(i)}, join...)...); err != nil {
			return err
		}
		agent, err := newSite(c.lab.Host(i).Name(), c.lab.Host(i).Agent())
		if err != nil {
			return err
		}
		c.agents = append(c.agents, agent)
	}
	return nil
}

// limitLink limits a host's link to rate in each direction.
func (c *cluster) limitLink(ctx context.Context, host, rate string) error {
	_, err := c.script(ctx, "narrow", strings.TrimPrefix(host, "h"), rate)
	return err
}

// invitation returns the flags that let other hosts join through the host with that number.
func (c *cluster) invitation(ctx context.Context, by string) ([]string, error) {
	token, err := c.script(ctx, "exec", by, c.bin, "token")
	if err != nil {
		return nil, err
	}
	at, err := os.ReadFile(filepath.Join(c.lab.Dir, "h"+by, "address"))
	return []string{"--join", strings.TrimSpace(string(at)), "--token", strings.TrimSpace(token)}, err
}

// script runs a command of lab.sh on this lab and returns its output.
func (c *cluster) script(ctx context.Context, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	var out, fault bytes.Buffer
	cmd := c.scriptCommand(ctx, args...)
	cmd.Stdout, cmd.Stderr = &out, &fault
	if err := cmd.Run(); err != nil {
		return "", fmt.Errorf("lab.sh %s: %w\n%s", strings.Join(args, " "), err, fault.String())
	}
	return out.String(), nil
}

func (c *cluster) scriptCommand(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, c.lab.Script(), args...)
	cmd.Env = slices.Concat(os.Environ(), c.lab.Env(), []string{"DDOCKER_BIN=" + c.bin})
	cmd.WaitDelay = time.Second
	return cmd
}

// leaderFirst waits until all agents are voters and accept containers. Then it moves the leader
// to the front.
func leaderFirst(ctx context.Context, agents []*site) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	return lab.Poll(ctx, func() error {
		nodes, err := agents[0].nodes(ctx)
		if err != nil {
			return err
		}
		voters, leader := 0, -1
		for i, a := range agents {
			switch n := nodes[a.name]; {
			case n.State != "alive" || n.Reason != "":
			case n.Role == "leader":
				voters, leader = voters+1, i
			case n.Role == "voter":
				voters++
			}
		}
		if voters < len(agents) || leader < 0 {
			return fmt.Errorf("wait for %d voters: %+v", len(agents), nodes)
		}
		agents[0], agents[leader] = agents[leader], agents[0]
		return nil
	})
}

// node is a node in the answer of /ddocker/nodes.
type node struct {
	Name, State, Role, Reason string
	Disk                      protocol.HostDisk
}

func (s *site) nodes(ctx context.Context) (map[string]node, error) {
	body, err := s.ask(ctx, http.MethodGet, "/ddocker/nodes", nil)
	if err != nil {
		return nil, err
	}
	defer body.Close()
	var list []node
	if err := json.NewDecoder(body).Decode(&list); err != nil {
		return nil, fmt.Errorf("read the nodes: %w", err)
	}
	nodes := map[string]node{}
	for _, n := range list {
		nodes[n.Name] = n
	}
	return nodes, nil
}

// ask sends a request that Docker's client does not have. It returns the body of the response,
// which the caller must close.
func (s *site) ask(ctx context.Context, method, path string, body io.Reader) (io.ReadCloser, error) {
	req, err := http.NewRequestWithContext(ctx, method, "http://"+client.DummyHost+path, body)
	if err != nil {
		return nil, err
	}
	resp, err := s.HTTPClient().Do(req)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode < 300 {
		return resp.Body, nil
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(io.LimitReader(resp.Body, 1<<16))
	return nil, errors.Join(fmt.Errorf("%s %s: %s: %s", method, path, resp.Status, text), err)
}
