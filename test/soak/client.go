package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"ddocker/protocol"
	"ddocker/test/judge"
)

const (
	// onePatience limits each action of a client.
	onePatience = 40 * time.Second
	// listPatience is how long a list may take, whatever is broken. It covers one bounded wait
	// for hosts that are away, and a busy machine.
	listPatience = 5 * time.Second
	// most is how many containers one client has at the same time.
	most = 4
)

// client works on its own containers.
type client struct {
	*soak
	number int
	random *rand.Rand
	made   int      // number of the last name
	names  []string // names of its containers
	images []string
}

func (s *soak) newClient(number int) *client {
	return &client{soak: s, number: number, random: rand.New(rand.NewPCG(s.seed, uint64(number)+1))}
}

// counts counts what the clients did.
type counts struct{ done, refused, failed atomic.Int64 }

var errNothing = errors.New("the client has nothing to do this with")

// work performs one action after another until ctx ends.
func (c *client) work(ctx context.Context) {
	for ctx.Err() == nil {
		c.load.do(func() {
			if ctx.Err() == nil {
				c.one()
			}
		})
		pause(ctx, 200*time.Millisecond+time.Duration(c.random.IntN(600))*time.Millisecond)
	}
}

// one performs one random action. Errors are only counted: while half of the cluster is away,
// most requests are rightly refused. The next quiet time shows whether their effects are correct.
func (c *client) one() {
	ctx, cancel := context.WithTimeout(context.Background(), onePatience)
	defer cancel()
	some := []struct {
		name   string
		weight int
		do     func(context.Context) error
	}{
		{"create", 30, c.create}, {"remove", 20, c.remove}, {"stop", 8, c.stop}, {"start", 8, c.start},
		{"rename", 5, c.rename}, {"exec", 12, c.exec}, {"read slowly", 3, c.readSlowly}, {"logs", 5, c.logs}, {"list", 10, c.list},
		{"command line", 4, c.commandLine}, {"commit", 3, c.commit}, {"use an image elsewhere", 3, c.useImage},
		{"remove an image", 2, c.removeImage}, {"drain", 1, c.drain}, {"contend", 4, c.contend},
	}
	all := 0
	for _, s := range some {
		all += s.weight
	}
	at := c.random.IntN(all)
	for _, s := range some {
		if at -= s.weight; at < 0 {
			c.count(s.do(ctx))
			return
		}
	}
}

func (c *client) count(err error) {
	var refused *judge.StatusError
	switch {
	case errors.Is(err, errNothing):
	case err == nil:
		c.counts.done.Add(1)
	case errors.As(err, &refused) && refused.Code != http.StatusInternalServerError:
		c.counts.refused.Add(1)
	default:
		c.counts.failed.Add(1)
		c.mu.Lock()
		c.failures[firstWords(err.Error())]++
		c.mu.Unlock()
	}
}

// firstWords returns the start of an error with all digits replaced, so that equal errors can be
// counted.
func firstWords(text string) string {
	text = strings.Map(func(r rune) rune {
		if r >= '0' && r <= '9' {
			return '#'
		}
		return r
	}, text)
	return text[:min(len(text), 160)]
}

// agent returns the agent of a random host.
func (c *client) agent() *judge.Client { return c.judge.Agent(1 + c.random.IntN(3)) }

// pick returns one of the client's containers whose state is known.
func (c *client) pick() (own, error) {
	for _, at := range c.random.Perm(len(c.names)) {
		o, there := c.expected.get(c.names[at])
		if !there { // a quiet time has shown that it was never created
			c.forget(c.names[at])
			return own{}, errNothing
		}
		if !o.unsure {
			return o, nil
		}
	}
	return own{}, errNothing
}

func (c *client) forget(name string) {
	var rest []string
	for _, n := range c.names {
		if n != name {
			rest = append(rest, n)
		}
	}
	c.names = rest
}

func (c *client) name() string {
	c.made++
	return fmt.Sprintf("c%d-%d", c.number, c.made)
}

// command prints a line every second, so that there are logs.
var command = []string{"sh", "-c", "while :; do echo tick; sleep 1; done"}

func (c *client) create(ctx context.Context) error {
	if len(c.names) >= most {
		return c.remove(ctx)
	}
	body := map[string]any{"Image": "busybox", "Cmd": command, "StopSignal": "KILL"}
	labels, host := map[string]string{}, map[string]any{}
	if ports := c.random.IntN(3); ports > 0 {
		labels["ddocker.ports"] = fmt.Sprint(ports)
	}
	switch c.random.IntN(6) {
	case 0:
		host["NanoCpus"] = int64(1e9) // gets a core of its own, if one is free
	case 1, 2:
		host["NanoCpus"] = int64(1e8)
	}
	body["Labels"], body["HostConfig"] = labels, host
	return c.makeAndStart(ctx, c.name(), body)
}

// makeAndStart creates and starts a container, and records what is known about it.
func (c *client) makeAndStart(ctx context.Context, name string, body map[string]any) error {
	c.expected.put(own{name: name, unsure: true, unsureOf: "create"})
	c.names = append(c.names, name)
	var made struct{ ID string }
	if err := c.agent().Ask(ctx, http.MethodPost, "/containers/create?name="+name, body, &made); err != nil {
		return err
	}
	c.expected.put(own{name: name, id: made.ID, unsure: true, unsureOf: "start"})
	if err := c.agent().Ask(ctx, http.MethodPost, "/containers/"+made.ID+"/start", nil, nil); err != nil {
		return err
	}
	c.expected.put(own{name: name, id: made.ID, runs: true})
	return nil
}

// command sends a command for one of the client's containers. Until it is answered, the state of
// the container is not known.
func (c *client) command(ctx context.Context, o own, method, path string, after func(*own)) error {
	c.expected.change(o.name, func(o *own) { o.unsure, o.unsureOf = true, path })
	if err := c.agent().Ask(ctx, method, "/containers/"+o.name+path, nil, nil); err != nil {
		return err
	}
	c.expected.change(o.name, func(o *own) { o.unsure = false; after(o) })
	return nil
}

func (c *client) stop(ctx context.Context) error {
	o, err := c.pick()
	if err != nil {
		return err
	}
	return c.command(ctx, o, http.MethodPost, "/stop?t=1", func(o *own) { o.runs = false })
}

func (c *client) start(ctx context.Context) error {
	o, err := c.pick()
	if err != nil {
		return err
	}
	return c.command(ctx, o, http.MethodPost, "/start", func(o *own) { o.runs = true })
}

func (c *client) remove(ctx context.Context) error {
	o, err := c.pick()
	if err != nil {
		return err
	}

	var answer http.Header
	c.expected.change(o.name, func(o *own) { o.unsure, o.unsureOf = true, "remove" })
	err = c.agent().Ask(ctx, http.MethodDelete, "/containers/"+o.name+"?force=1", nil, &answer)
	if mayBeGivenUp(o.name, answer, err) {
		c.givenUp.Store(o.id, o.name)
	}
	if err != nil {
		return err
	}
	c.expected.drop(o.name)
	c.forget(o.name)
	return nil
}

// mayBeGivenUp reports whether "rm -f" may have given a container up, as it does while the host is down. The answer then says so,
// unless it is lost: on its way to the client, or from the leader to the agent. A refusal gives nothing up.
func mayBeGivenUp(name string, answer http.Header, err error) bool {
	if err == nil {
		return strings.Contains(answer.Get(protocol.HeaderWarning), url.PathEscape("kept as "+name+"-on-"))
	}
	if refused, ok := errors.AsType[*judge.StatusError](err); ok {
		return refused.Code >= http.StatusInternalServerError && strings.Contains(refused.Message, "the cluster has not confirmed the change")
	}

	broken, ok := errors.AsType[*net.OpError](err)
	wasNeverSent := ok && broken.Op == "dial"
	return !wasNeverSent
}

func (c *client) rename(ctx context.Context) error {
	o, err := c.pick()
	if err != nil {
		return err
	}
	name := c.name()
	c.names = append(c.names, name)
	c.expected.put(own{name: name, unsure: true, unsureOf: "rename"})
	if err := c.command(ctx, o, http.MethodPost, "/rename?name="+name, func(*own) {}); err != nil {
		return err
	}
	c.expected.rename(o.name, name)
	c.forget(o.name)
	return nil
}

func (c *client) exec(ctx context.Context) error {
	o, err := c.pick()
	if err == nil && !o.runs {
		err = errNothing
	}
	if err != nil {
		return err
	}
	var made struct{ ID string }
	agent := c.agent()
	err = agent.Ask(ctx, http.MethodPost, "/containers/"+o.name+"/exec", map[string]any{"AttachStdout": true, "Cmd": []string{"echo", "out of " + o.name}}, &made)
	if err != nil {
		return err
	}
	var out []byte
	if err := agent.Ask(ctx, http.MethodPost, "/exec/"+made.ID+"/start", map[string]any{"Detach": false, "Tty": false}, &out); err != nil {
		return err
	}
	if !strings.Contains(string(out), "out of "+o.name) {
		return fmt.Errorf("exec says %.80q", out)
	}
	return nil
}

// readSlowly reads the long output of a program and pauses meanwhile. The client must get all of
// it, or an error.
func (c *client) readSlowly(context.Context) error {
	o, err := c.pick()
	if err != nil {
		return err
	}
	const much = 20_000_000
	by := c.lab.Host(1 + c.random.IntN(3))
	script := fmt.Sprintf("set -o pipefail; docker -H %s exec %s sh -c 'busybox yes | busybox head -c %d' | (dd bs=1000 count=1 2>/dev/null; sleep 10; cat) | wc -c", by.Agent(), o.name, much)
	r := by.Run("timeout", fmt.Sprint(int(onePatience.Seconds())), "bash", "-c", script)
	if r.Code != 0 {
		return fmt.Errorf("read slowly: %s", r.Stderr)
	}
	if got := strings.TrimSpace(r.Stdout); got != fmt.Sprint(much) {
		c.violated("a slow reader got %s bytes of %d, and no error", got, much)
	}
	return nil
}

func (c *client) logs(ctx context.Context) error {
	o, err := c.pick()
	if err != nil {
		return err
	}
	return c.agent().Ask(ctx, http.MethodGet, "/containers/"+o.name+"/logs?stdout=1&tail=20", nil, nil)
}

// list lists all containers. That must not take long, whatever is broken, as long as the agent
// runs.
func (c *client) list(ctx context.Context) error {
	began := time.Now()
	err := c.agent().Ask(ctx, http.MethodGet, "/containers/json?all=1", nil, nil)
	if took := time.Since(began); err == nil && took > listPatience {
		c.violated("a list took %v", took)
	}
	return err
}

func (c *client) commandLine(context.Context) error {
	h := c.lab.Host(1 + c.random.IntN(3))
	args := [][]string{{"ps", "-a"}, {"nodes"}, {"images"}, {"raft", "status"}}[c.random.IntN(4)]
	if r := h.Run(append([]string{"ddocker"}, args...)...); r.Code != 0 {
		return &judge.StatusError{Code: r.Code, Message: r.Stderr}
	}
	return nil
}

func (c *client) commit(ctx context.Context) error {
	o, err := c.pick()
	if err == nil && len(c.images) > 1 {
		err = errNothing
	}
	if err != nil {
		return err
	}
	c.made++
	image := fmt.Sprintf("i%d:%d", c.number, c.made)
	c.images = append(c.images, image) // it counts even if the commit fails
	repo, tag, _ := strings.Cut(image, ":")
	return c.agent().Ask(ctx, http.MethodPost, "/commit?"+url.Values{"container": {o.name}, "repo": {repo}, "tag": {tag}}.Encode(), nil, nil)
}

// useImage creates a container from a committed image on a random host.
func (c *client) useImage(ctx context.Context) error {
	if len(c.images) == 0 || len(c.names) >= most {
		return errNothing
	}
	return c.makeAndStart(ctx, c.name(), map[string]any{
		"Image": c.images[0], "Cmd": command, "Labels": map[string]string{"ddocker.node": fmt.Sprintf("h%d", 1+c.random.IntN(3))}, "StopSignal": "KILL",
	})
}

func (c *client) removeImage(ctx context.Context) error {
	if len(c.images) == 0 {
		return errNothing
	}
	err := c.agent().Ask(ctx, http.MethodDelete, "/images/"+c.images[0]+"?force=1", nil, nil)
	var refused *judge.StatusError
	if err == nil || errors.As(err, &refused) && refused.Code == http.StatusNotFound {
		c.images = c.images[1:]
	}
	return err
}

// drain drains a host for a moment.
func (c *client) drain(ctx context.Context) error {
	name := fmt.Sprintf("h%d", 1+c.random.IntN(3))
	if err := c.agent().Ask(ctx, http.MethodPost, "/ddocker/nodes/"+name+"/drain", nil, nil); err != nil {
		return err
	}
	pause(ctx, 2*time.Second)
	return c.agent().Ask(ctx, http.MethodPost, "/ddocker/nodes/"+name+"/activate", nil, nil)
}

// contend lets all clients compete for one name. At most one of them may have it at any time.
func (c *client) contend(ctx context.Context) error {
	var made struct{ ID string }
	name := fmt.Sprintf("prize%d", time.Now().Unix()/20)
	err := c.agent().Ask(ctx, http.MethodPost, "/containers/create?name="+name, map[string]any{"Image": "busybox", "Cmd": command}, &made)
	if err != nil {
		return err // the container may exist all the same; an earlier owner keeps the name
	}
	c.granted(name, made.ID)
	return nil
}

// granted records which container got the name of a prize. Prizes are only removed in quiet
// times, so until then a second container with the name is a violation.
func (s *soak) granted(name, id string) {
	if other, had := s.prize.LoadOrStore(name, id); had && other != id {
		s.violated("%s was given as %.12s, and as %.12s", name, other, id)
	}
}

func pause(ctx context.Context, d time.Duration) {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
	case <-ctx.Done():
	}
}
