package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"ddocker/test/lab"
)

// The hosts of the rows image-*. The last has no agent.
const (
	sourceHost   = "h1"
	receiverHost = "h2"
	overlay2Host = "h3"
	plainHost    = "h4"
)

const (
	// registryAt is where make bench unpacks Debian's registry.
	registryAt     = "bin/registry/usr/bin/docker-registry"
	registryConfig = "version: 0.1\nlog: {level: error}\nstorage: {filesystem: {rootdirectory: %q}}\nhttp: {addr: %q}\n"
	// imageSettings make no copy unasked, and leave most of this machine's disk to large images.
	imageSettings = `{"buffer": {"cpu": 0, "mem": 0, "disk": 1}, "image_replicas": 1, "image_disk_percent": 100}`
)

// imageLab is a cluster of three hosts, beside a plain engine with a registry.
type imageLab struct {
	*mover
	say      func(format string, args ...any)
	dir      string // for temporary files, and the client's home
	registry string // its address
	link     string // the present rate of the cluster's links
	costs    map[step]*stepCost
}

// step is something that is measured, at a rate of the links. The rate is empty if no link matters.
type step struct{ what, link string }

// stepCost has the times of a step and its CPU, the peak memory of the agent that has used most, and the bytes that a host has received.
type stepCost struct {
	trial
	peak, received sample
}

func (c *stepCost) String() string {
	return fmt.Sprintf("%s, peak %.0f MB, %.0f MB received", &c.trial, c.peak.quantile(1), c.received.quantile(1))
}

func (b *bench) newImageLab(ctx context.Context, l *lab.Lab) (*imageLab, error) {
	c, err := b.newCluster(l)
	if err := errors.Join(err, os.WriteFile(filepath.Join(l.Dir, "info.json"), []byte(imageSettings), 0o644)); err != nil {
		return nil, err
	}
	m := &imageLab{mover: &mover{cluster: c}, say: b.say}
	if m.dir, err = os.MkdirTemp(b.dir, "image"); err != nil {
		return nil, err
	}
	if b.wants(rowImageRegistry) || b.wants(rowImageGzip) {
		if err := m.startRegistry(ctx); err != nil {
			return nil, err
		}
	}

	if err := c.startAgents(ctx, 3); err != nil {
		return nil, err
	}
	m.mover = b.newMover(c)
	_, _, err = c.whole(ctx)
	return m, err
}

// startRegistry starts a registry on the plain host. The receiver's engine does not trust it, so that it can get images only from the source.
func (m *imageLab) startRegistry(ctx context.Context) error {
	program, err := filepath.Abs(registryAt)
	if err == nil {
		_, err = os.Stat(program)
	}
	if err != nil {
		return fmt.Errorf("find the registry, which make bench unpacks: %w", err)
	}
	address, err := m.address(plainHost)
	if err != nil {
		return err
	}
	m.registry = address + ":5000"

	config := filepath.Join(m.dir, "registry.yml")
	err = os.WriteFile(config, fmt.Appendf(nil, registryConfig, m.blobs(), m.registry), 0o644)
	err = errors.Join(err, m.lab.Do("run", hostNumber(plainHost), "registry", program, "serve", config))
	for _, host := range []string{sourceHost, plainHost} {
		trust := fmt.Appendf(nil, `{"insecure-registries": [%q]}`, m.registry)
		err = errors.Join(err, os.WriteFile(filepath.Join(m.lab.Dir, host, "daemon.json"), trust, 0o644), m.lab.Do("restart", hostNumber(host)))
	}
	return errors.Join(err, ctx.Err())
}

// blobs returns the directory of the registry.
func (m *imageLab) blobs() string { return filepath.Join(m.lab.Dir, "registry") }

func hostNumber(host string) string { return strings.TrimPrefix(host, "h") }

// setLink gives the links of the cluster's hosts a rate, or none.
func (m *imageLab) setLink(ctx context.Context, rate string) (err error) {
	m.link = rate
	for _, a := range m.agents {
		if rate == noLimit {
			err = errors.Join(err, m.lab.Do("mend", hostNumber(a.name)))
		} else {
			err = errors.Join(err, m.limitLink(ctx, a.name, rate))
		}
	}
	return err
}

// shell runs a script on a host. There, docker asks the host's engine and ddocker its agent.
func (m *imageLab) shell(ctx context.Context, host, script string, args ...string) error {
	return m.on(ctx, host, `set -e; cd "$1"; export HOME=$1; shift; `+script, append([]string{m.dir}, args...)...)
}

// time measures a script on a host, with the bytes that another one receives meanwhile.
func (m *imageLab) time(ctx context.Context, s step, receiver, host, script string, args ...string) error {
	return m.measure(ctx, s, receiver, func(took *sample) error {
		return timed(took, func() error { return m.shell(ctx, host, script, args...) })
	})
}

func (m *imageLab) measure(ctx context.Context, s step, receiver string, act func(*sample) error) error {
	if m.costs[s] == nil {
		m.costs[s] = &stepCost{peak: sample{unit: "MB"}, received: sample{unit: "MB"}}
	}
	cost := m.costs[s]
	cost.act, cost.find = act, func() (daemons, error) {
		found, err := m.findDaemons()
		return found, errors.Join(err, found.addEngine(m.cluster, plainHost))
	}

	// The removals before this step must not slow it down.
	if err := m.awaitQuiet(ctx); err != nil {
		return err
	}
	before, _, err := m.traffic(receiver)
	if err != nil {
		return err
	}
	if err := m.notePeak(&cost.peak, func() error { return cost.run(ctx, 300*time.Millisecond) }); err != nil {
		return fmt.Errorf("%s: %w", s.what, err)
	}
	after, _, err := m.traffic(receiver)
	cost.received.values = append(cost.received.values, float64(after-before)/1e6)
	m.say("%s %s: %s", s.what, s.link, cost)
	return err
}
