package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/network"
	"github.com/docker/docker/pkg/stdcopy"
	"github.com/docker/go-connections/nat"
	"golang.org/x/sync/errgroup"

	"ddocker/protocol"
	"ddocker/test/lab"
)

const (
	// serviceNetwork is the network of the service "web" and its client, on both sides.
	serviceNetwork = "shop"
	// serveScript answers each connection with a line. askScript prints the answers to ten connections a second.
	serveScript = "exec nc -ll -p 8000 -e echo here"
	askScript   = "while :; do nc -w 1 web 8000 </dev/null 2>/dev/null & busybox usleep 100000; done"
	// publishedPort is where every host answers for the service.
	publishedPort = "18000"
)

// contender is a cluster of three hosts that restarts a service when its host dies.
type contender interface {
	// whole waits until all hosts are up, and returns the leader's name first.
	whole(context.Context) (hosts []string, err error)
	// deploy runs the service on one host and its client on another. The service may fail over to any host.
	deploy(ctx context.Context, host, clientHost string) error
	// clear removes both.
	clear(context.Context) error
}

// failover measures what users of a service see when its host dies.
func (b *bench) failover(ctx context.Context, l *lab.Lab) (err error) {
	c, err := b.newCluster(l)
	if err == nil {
		err = c.startAgents(ctx, 3)
	}
	if err == nil {
		_, _, err = c.whole(ctx)
	}
	if err == nil {
		_, err = c.entry().NetworkCreate(ctx, serviceNetwork, network.CreateOptions{})
	}
	if err != nil {
		return err
	}
	if err := b.restWithFailover(ctx, c); err != nil {
		return err
	}
	if err := b.throughProxy(ctx, c); err != nil {
		return err
	}
	theirs := &swarmContender{cluster: c, engines: []*site{c.engine["h4"], c.engine["h5"], c.engine["h6"]}}
	defer func() { err = errors.Join(err, disband(ctx, theirs.engines)) }()
	if err := theirs.found(ctx); err != nil {
		return err
	}
	return errors.Join(
		b.compareOutages(ctx, c, theirs, "a host is cut off: until its service answers again by name ÷ Swarm mode", 1),
		b.compareOutages(ctx, c, theirs, "  when that host was the leader", 0),
	)
}

// compareOutages cuts off a host of each side in the same moment. Rank 0 is the leader.
func (b *bench) compareOutages(ctx context.Context, c *cluster, swarm contender, what string, rank int) error {
	var ours, theirs sample
	for range b.size(b.n-2, 1) {
		both, ctx := errgroup.WithContext(ctx)
		both.Go(func() error { return c.measureOutage(ctx, ownContender{c}, rank, &ours) })
		both.Go(func() error { return c.measureOutage(ctx, swarm, rank, &theirs) })
		if err := both.Wait(); err != nil {
			return err
		}
	}
	b.ratio(what, ours, theirs, 0.75)
	return nil
}

// measureOutage adds the time from the cut until the client gets an answer again.
func (c *cluster) measureOutage(ctx context.Context, side contender, rank int, took *sample) error {
	ctx, cancel := context.WithTimeout(ctx, 2*patience)
	defer cancel()
	hosts, err := side.whole(ctx)
	if err != nil {
		return err
	}
	victim, survivor := hosts[rank], hosts[2]
	if err := side.deploy(ctx, victim, survivor); err != nil {
		return err
	}
	if _, err := c.engine[survivor].awaitAnswer(ctx, time.Now()); err != nil {
		return err
	}
	err = c.whileCut(ctx, victim, func(cut time.Time) error {
		answered, err := c.engine[survivor].awaitAnswer(ctx, cut.Add(time.Second))
		took.add(answered.Sub(cut))
		if _, isOurs := side.(ownContender); isOurs && err == nil {
			err = c.checkPublished(ctx, survivor)
		}
		return err
	})
	if err == nil {
		_, err = side.whole(ctx)
	}
	if err != nil {
		return err
	}
	return side.clear(ctx)
}

// whileCut calls watch while a host's cable is unplugged.
func (c *cluster) whileCut(ctx context.Context, host string, watch func(cut time.Time) error) error {
	number := strings.TrimPrefix(host, "h")
	if _, err := c.script(ctx, "cut", number); err != nil {
		return err
	}
	watched := watch(time.Now())
	_, err := c.script(context.WithoutCancel(ctx), "mend", number)
	return errors.Join(watched, err)
}

// awaitAnswer returns when the client on this engine has got its first answer after a time.
func (s *site) awaitAnswer(ctx context.Context, after time.Time) (time.Time, error) {
	log, err := s.ContainerLogs(ctx, "client", container.LogsOptions{ShowStdout: true, Follow: true, Timestamps: true})
	if err != nil {
		return time.Time{}, err
	}
	defer log.Close()
	text, plain := io.Pipe()
	defer text.Close()
	go func() {
		_, err := stdcopy.StdCopy(plain, io.Discard, log)
		plain.CloseWithError(err)
	}()
	for lines := bufio.NewScanner(text); lines.Scan(); {
		stamp, _, _ := strings.Cut(lines.Text(), " ")
		if at, err := time.Parse(time.RFC3339Nano, stamp); err != nil || at.After(after) {
			return at, err
		}
	}
	return time.Time{}, fmt.Errorf("the client on %s gets no answer", s.name)
}

// checkPublished fails unless a host's published port leads to the service within a second. Swarm's ports need IPVS, which
// the lab does not ask of the kernel, so they are not compared.
func (c *cluster) checkPublished(ctx context.Context, name string) error {
	host, err := c.findHost(name)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	return lab.Poll(ctx, func() error { return knock(host.address + ":" + publishedPort) })
}

// run creates and starts a container with a script of the shell in the service's network.
func (s *site) run(ctx context.Context, name, script string, config container.Config, host container.HostConfig) error {
	config.Image, config.Cmd = busybox, []string{"sh", "-c", script}
	config.StopSignal = "KILL" // a shell ignores SIGTERM as process 1
	return s.runConfig(ctx, name, config, host)
}

func (s *site) runConfig(ctx context.Context, name string, config container.Config, host container.HostConfig) error {
	host.NetworkMode = serviceNetwork
	made, err := s.ContainerCreate(ctx, &config, &host, nil, nil, name)
	if err == nil {
		err = s.ContainerStart(ctx, made.ID, container.StartOptions{})
	}
	if err != nil {
		return fmt.Errorf("run %s through %s: %w", name, s.name, err)
	}
	return nil
}

// ownContender is ddocker's side.
type ownContender struct{ *cluster }

func (o ownContender) whole(ctx context.Context) ([]string, error) {
	leader, others, err := o.cluster.whole(ctx)
	if err != nil {
		return nil, err
	}
	return []string{leader.name, others[0].name, others[1].name}, nil
}

func (o ownContender) deploy(ctx context.Context, host, clientHost string) error {
	config := container.Config{
		Labels:       map[string]string{protocol.LabelFailover: "true", protocol.LabelNode: host},
		ExposedPorts: nat.PortSet{"8000/tcp": {}},
	}
	ports := container.HostConfig{PortBindings: nat.PortMap{"8000/tcp": {{HostPort: publishedPort}}}}
	if err := o.entry().run(ctx, "web", serveScript, config, ports); err != nil {
		return err
	}
	if on, err := o.entry().holderOf(ctx, "web"); err != nil || on != host {
		return errors.Join(err, fmt.Errorf("the service runs on %q, not on %s", on, host))
	}
	if err := o.entry().run(ctx, "client", askScript, *sleeper(clientHost), container.HostConfig{}); err != nil {
		return err
	}
	return o.awaitStandbys(ctx, 1)
}

// clear also removes the old container, which the returning host may be renaming.
func (o ownContender) clear(ctx context.Context) error {
	return lab.Poll(ctx, func() error {
		if err := empty(ctx, []*site{o.entry()}); err != nil {
			return err
		}
		for _, a := range o.agents {
			if left, err := o.engine[a.name].ContainerList(ctx, container.ListOptions{All: true}); err != nil || len(left) > 0 {
				return errors.Join(err, fmt.Errorf("%s has %d containers", a.name, len(left)))
			}
		}
		return nil
	})
}
