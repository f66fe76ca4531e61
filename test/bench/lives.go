package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"sync"
	"time"

	"ddocker/test/lab"
)

// members is the number of hosts in the cluster for the rows that change the membership.
const members = 5

// onLives measures the rows that change the membership. The cluster grows to five hosts, loses the
// leader's network, changes its secrets, and shrinks.
func (b *bench) onLives(ctx context.Context, l *lab.Lab) error {
	c, err := b.newCluster(l)
	if err != nil {
		return err
	}
	b.measure(ctx, rowJoin, func(ctx context.Context) error { return b.join(ctx, c) })
	if err := c.startAgents(ctx, members); err != nil {
		return err
	}
	for _, part := range []struct {
		row     string
		measure func(context.Context, *cluster) error
	}{{rowCut, b.cut}, {rowRotate, b.rotate}, {rowLeave, b.leave}} {
		b.measure(ctx, part.row, func(ctx context.Context) error { return part.measure(ctx, c) })
	}
	return nil
}

// join founds a cluster and lets the other hosts join one after another. It measures the time
// from the command that prints the token until a container is running on the new host, through
// its own agent.
func (b *bench) join(ctx context.Context, c *cluster) error {
	var took sample
	if err := c.startAgents(ctx, 1); err != nil {
		return err
	}
	for i := 1; i < members; i++ {
		began := time.Now()
		if err := c.startAgents(ctx, i+1); err != nil {
			return err
		}
		s := c.agents[i]
		if err := s.usable(ctx); err != nil {
			return err
		}
		took.add(time.Since(began))
		if err := s.remove(ctx, "joined-"+s.name); err != nil {
			return err
		}
	}
	b.report("a host joins: from the token until a container runs there, the longest", took.quantile(1)/1000, "%.2f s", took.String())
	b.besideSwarm(jobJoin)
	return nil
}

// usable returns when a container is running on the host itself.
func (s *site) usable(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	return lab.Poll(ctx, func() error {
		_, err := s.launch(ctx, "joined-"+s.name, s.name)
		return err
	})
}

// whole waits until all members are alive and accept containers, and enough of them are voters.
// It returns the leader and the others.
func (c *cluster) whole(ctx context.Context) (leader *site, others []*site, err error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	err = lab.Poll(ctx, func() error {
		for _, a := range c.agents {
			if leader, others, err = c.seenBy(ctx, a); err != nil {
				return err
			}
		}
		return nil
	})
	return leader, others, err
}

func (c *cluster) seenBy(ctx context.Context, s *site) (leader *site, others []*site, err error) {
	nodes, err := s.nodes(ctx)
	if err != nil {
		return nil, nil, err
	}
	voters := 0
	for _, a := range c.agents {
		n := nodes[a.name]
		switch {
		case n.State != "alive" || n.Reason != "":
			return nil, nil, fmt.Errorf("%s does not see %s alive: %+v", s.name, a.name, n)
		case n.Role == "leader":
			leader, voters = a, voters+1
			continue
		case n.Role == "voter":
			voters++
		}
		others = append(others, a)
	}
	if leader == nil || voters < 3 || len(nodes) != len(c.agents) {
		return nil, nil, fmt.Errorf("%s sees %d voters: %+v", s.name, voters, nodes)
	}
	return leader, others, nil
}

// ps runs docker ps -a on the host's agent.
func (s *site) ps(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	out, err := exec.CommandContext(ctx, "docker", "-H", "unix://"+s.socket, "ps", "-a").CombinedOutput()
	if err != nil {
		return fmt.Errorf("docker ps by %s: %w: %s", s.name, err, out)
	}
	return nil
}

// steadily repeats do until stop is called. stop returns the time of each call, and the errors.
func steadily(ctx context.Context, do func(context.Context) error) (stop func() (sample, error)) {
	ctx, cancel := context.WithCancel(ctx)
	var took sample
	var failed error
	var running sync.WaitGroup
	running.Go(func() {
		for ctx.Err() == nil {
			err := timed(&took, func() error { return do(context.WithoutCancel(ctx)) })
			failed = errors.Join(failed, err)
			time.Sleep(100 * time.Millisecond) // about the highest rate of a person
		}
	})
	return func() (sample, error) {
		cancel()
		running.Wait()
		return took, failed
	}
}

// cut cuts off the leader's host. The next create must soon run on a live host. Lists on the
// remaining hosts must not fail, and must not wait longer than for the one host.
func (b *bench) cut(ctx context.Context, c *cluster) error {
	var next, lists, usual sample
	var failed []string
	for round := range b.n {
		leader, others, err := c.whole(ctx)
		if err != nil {
			return err
		}
		for range b.n {
			if err := timed(&usual, func() error { return others[1].ps(ctx) }); err != nil {
				return err
			}
		}
		stop := steadily(ctx, others[1].ps)
		number := strings.TrimPrefix(leader.name, "h")
		began, name := time.Now(), fmt.Sprintf("cut-%d", round)
		if _, err := c.script(ctx, "cut", number); err != nil {
			return err
		}
		_, err = others[0].launch(ctx, name, "")
		next.add(time.Since(began))
		if err != nil {
			failed = append(failed, "create: "+err.Error())
		} else if on, err := others[0].holderOf(ctx, name); err != nil || on == leader.name {
			failed = append(failed, fmt.Sprintf("%s is on %s: %v", name, on, err))
		}
		time.Sleep(time.Duration(b.size(2, 0)) * time.Second) // the lists continue meanwhile
		took, fault := stop()
		if lists.values = append(lists.values, took.values...); fault != nil {
			failed = append(failed, fault.Error())
		}
		if _, err := c.script(ctx, "mend", number); err != nil {
			return err
		}
		if _, _, err := c.whole(ctx); err != nil {
			return err
		}
		if err := others[0].remove(ctx, name); err != nil {
			return err
		}
	}
	b.report("leader's host cut off: until the next container runs", next.median()/1000, "%.2f s", next.String())
	b.report("  the longest of them", next.quantile(1)/1000, "%.2f s", "")
	b.report("  docker ps by a survivor throughout, the longest", lists.quantile(1), "%.0f ms", lists.String()+"; usually "+usual.String())
	b.none("  requests that failed", failed)
	return nil
}

// holderOf returns the host of a running container.
func (s *site) holderOf(ctx context.Context, name string) (string, error) {
	it, err := s.ContainerInspect(ctx, name)
	if err != nil {
		return "", err
	}
	if it.State == nil || !it.State.Running || it.Config == nil {
		return "", errors.New("it does not run")
	}
	return it.Config.Labels["ddocker.node"], nil
}

// none adds a row for errors, of which there must be none.
func (t *table) none(what string, happened []string) {
	r := row{what: what, measured: fmt.Sprint(len(happened)), demanded: "0", missed: len(happened) > 0}
	if r.missed {
		r.detail, _, _ = strings.Cut(happened[0], "\n")
	}
	t.rows = append(t.rows, r)
}

// amid runs do while other hosts are asked for lists and containers. It returns the errors of
// these requests. No name is used twice: a container that was lost with a leaving host is back when that joins again.
func (b *bench) amid(ctx context.Context, lists, creates *site, do func() error) (failed []string, err error) {
	one := steadily(ctx, lists.ps)
	other := steadily(ctx, func(ctx context.Context) error {
		_, err := creates.once(ctx, "amid-"+rand.Text(), "")
		return err
	})
	err = do()
	time.Sleep(time.Duration(b.size(1, 0)) * time.Second)
	for _, stop := range []func() (sample, error){one, other} {
		if _, fault := stop(); fault != nil {
			failed = append(failed, fault.Error())
		}
	}
	return failed, err
}

// rotate changes the CA and the gossip key while the cluster is in use.
func (b *bench) rotate(ctx context.Context, c *cluster) error {
	_, others, err := c.whole(ctx)
	if err != nil {
		return err
	}
	var took sample
	failed, err := b.amid(ctx, others[0], others[1], func() error {
		return timed(&took, func() error {
			_, err := c.script(ctx, "exec", "1", "ddocker", "ca", "rotate")
			return err
		})
	})
	if err != nil {
		return err
	}
	b.report(fmt.Sprintf("CA and gossip key changed on %d hosts", members), took.median()/1000, "%.1f s", took.String())
	b.none("  requests that failed", failed)
	return nil
}

// steady is the time after which a leader knows which node can get its vote.
const steady = 5 * time.Second

// leave lets the leader leave and join again as a new host.
func (b *bench) leave(ctx context.Context, c *cluster) error {
	var took sample
	var failed []string
	for range b.few() {
		leader, others, err := c.whole(ctx)
		if err != nil {
			return err
		}
		time.Sleep(time.Duration(b.size(int(steady), 0)))
		number := strings.TrimPrefix(leader.name, "h")
		faults, err := b.amid(ctx, others[0], others[1], func() error {
			return timed(&took, func() error {
				_, err := c.script(ctx, "exec", number, "ddocker", "leave", "--force")
				return err
			})
		})
		if err != nil {
			return err
		}
		failed = append(failed, faults...)
		if err := c.again(ctx, number, strings.TrimPrefix(others[0].name, "h")); err != nil {
			return err
		}
	}
	b.report("the leader leaves, the longest", took.quantile(1)/1000, "%.2f s", took.String())
	b.none("  requests that failed", failed)
	return nil
}

// again lets a host that has left join again.
func (c *cluster) again(ctx context.Context, number, by string) error {
	if _, err := c.script(ctx, "halt", number); err != nil { // it also ends by itself, a moment later
		return err
	}
	join, err := c.invitation(ctx, by)
	if err != nil {
		return err
	}
	_, err = c.script(ctx, append([]string{"agent", number}, join...)...)
	return err
}
