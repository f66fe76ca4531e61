package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/network"
	"github.com/docker/docker/api/types/swarm"

	"ddocker/test/lab"
)

// spread measures networks that spread: the create on one that has not yet, and streams between two hosts.
func (b *bench) spread(ctx context.Context, c *cluster) (err error) {
	const shop, local = "shop", "local"
	for name, labels := range map[string]map[string]string{shop: nil, local: {"ddocker.spread": "false"}} {
		if _, err := c.entry().NetworkCreate(ctx, name, network.CreateOptions{Labels: labels}); err != nil {
			return err
		}
	}
	defer func() {
		ctx, cancel := context.WithTimeout(ctx, patience)
		defer cancel()
		err = errors.Join(err, c.clear(ctx))
		for _, name := range []string{shop, local} {
			err = errors.Join(err, lab.Poll(ctx, func() error { return c.entry().NetworkRemove(ctx, name) }))
		}
	}()
	if err := b.createOn(ctx, c, shop, local); err != nil {
		return err
	}
	var hosts, containers way
	for i, host := range []string{c.entry().name, c.far()} {
		if hosts[i], err = c.findHost(host); err != nil {
			return err
		}
		if containers[i], err = c.startEnd(ctx, c.entry(), host, shop); err != nil {
			return err
		}
	}
	return errors.Join(b.streamEncrypted(ctx, c, hosts, containers), b.streamPlain(ctx, c, hosts, containers))
}

// createOn lets two networks take turns. A container that stays keeps each on the host.
func (b *bench) createOn(ctx context.Context, c *cluster, ours, today string) error {
	for _, name := range []string{ours, today} {
		if _, err := c.entry().ContainerCreate(ctx, sleeper(c.far()), attachTo(name), nil, nil, "first-on-"+name); err != nil {
			return err
		}
	}
	var d duel
	for i := range b.size(4*b.n, 1) {
		took := map[string]startup{}
		for _, name := range [][]string{{ours, today}, {today, ours}}[i%2] {
			var err error
			if took[name], err = c.entry().launchWith(ctx, "duel", c.far(), attachTo(name)); err != nil {
				return err
			}
			if err := c.entry().remove(ctx, "duel"); err != nil {
				return err
			}
		}
		d.add(took[ours], took[today])
	}
	b.ratio("create on a multi-host network with one host ÷ on a single-host network", d.ourCreate, d.plainCreate, 1.05)
	b.ratio("  with the start", d.ours, d.plain, 0)
	return nil
}

func attachTo(name string) *container.HostConfig {
	return &container.HostConfig{NetworkMode: container.NetworkMode(name)}
}

func (b *bench) streamEncrypted(ctx context.Context, c *cluster, hosts, containers way) (err error) {
	var bare way
	var kind string
	for i := range bare {
		var stop func() error
		if bare[i], kind, stop, err = startWireGuard(ctx, i, hosts); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, stop()) }()
	}
	if err := b.compareStreams(ctx, "container to container, encrypted ÷ bare "+kind+" between the hosts", containers, bare, 0.4); err != nil {
		return err
	}
	b.onlyGuard()
	return c.onGigabit(ctx, func() error { return b.compareStreams(ctx, "  on a link of 1 Gbit/s", containers, bare, 0.8) })
}

func (b *bench) streamPlain(ctx context.Context, c *cluster, hosts, containers way) (err error) {
	defer func() { err = errors.Join(err, c.setEncryption(ctx, "on")) }()
	if err := c.setEncryption(ctx, "off"); err != nil {
		return err
	}
	soon, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for _, host := range hosts {
		err := lab.Poll(soon, func() error {
			out, err := host.command(soon, "ip", "-d", "link", "show", "up", "type", "vxlan").Output()
			if err == nil && !bytes.Contains(out, []byte("dstport 7723")) {
				err = fmt.Errorf("%s has no plain VXLAN: %s", host.address, out)
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	err = c.onGigabit(ctx, func() error {
		return b.compareStreams(ctx, "container to container, plain VXLAN, link of 1 Gbit/s ÷ host to host", containers, hosts, 0.95)
	})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, empty(ctx, c.plain), disband(ctx, c.plain[:2])) }()
	overlay, err := c.startOverlay(ctx)
	if err != nil {
		return err
	}
	if err := b.compareStreams(ctx, "  on an unlimited link ÷ Swarm's overlay", containers, overlay, 0.7); err != nil {
		return err
	}
	b.onlyGuard()
	return nil
}

func (c *cluster) onGigabit(ctx context.Context, measure func() error) error {
	if err := c.limitLink(ctx, c.far(), "1gbit"); err != nil {
		return err
	}
	return errors.Join(measure(), c.lab.Do("mend", strings.TrimPrefix(c.far(), "h")))
}

func (c *cluster) setEncryption(ctx context.Context, word string) error {
	if out, err := c.runConfig(ctx, nil, "set", "--yes", "network_encryption", word); err != nil {
		return fmt.Errorf("turn encryption %s: %w: %s", word, err, out)
	}
	return nil
}

// startOverlay makes a swarm of two plain engines, with a container on each in an overlay without encryption.
func (c *cluster) startOverlay(ctx context.Context) (overlay way, err error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	manager, worker := c.plain[0], c.plain[1]
	first, err := c.findHost(manager.name)
	second, err2 := c.findHost(worker.name)
	if err := errors.Join(err, err2); err != nil {
		return overlay, err
	}
	at, from := first.address+":2377", second.address+":2377"
	if _, err := manager.SwarmInit(ctx, swarm.InitRequest{ListenAddr: at, AdvertiseAddr: at}); err != nil {
		return overlay, fmt.Errorf("create the swarm: %w", err)
	}
	it, err := manager.SwarmInspect(ctx)
	if err == nil {
		err = worker.SwarmJoin(ctx, swarm.JoinRequest{ListenAddr: from, AdvertiseAddr: from, RemoteAddrs: []string{at}, JoinToken: it.JoinTokens.Worker})
	}
	if err == nil {
		_, err = manager.NetworkCreate(ctx, "overlay", network.CreateOptions{Driver: "overlay", Attachable: true})
	}
	for i := 0; i < len(overlay) && err == nil; i++ {
		overlay[i], err = c.startEnd(ctx, c.plain[i], c.plain[i].name, "overlay")
	}
	return overlay, err
}

// compareStreams lets two ways take turns.
func (b *bench) compareStreams(ctx context.Context, what string, ours, theirs way, least float64) error {
	rates := [2]sample{{unit: "Mbit/s"}, {unit: "Mbit/s"}}
	for i := range 2 * b.n {
		side := (i + i/2) % 2
		rate, err := [2]way{ours, theirs}[side].stream(ctx, time.Duration(b.size(3, 0))*time.Second)
		if err != nil {
			return fmt.Errorf("%s: %w", strings.TrimSpace(what), err)
		}
		rates[side].values = append(rates[side].values, rate/1e6)
	}
	b.atLeast(what, rates[0].median()/rates[1].median(), "%.2f×", least, fmt.Sprintf("%s ÷ %s", rates[0], rates[1]))
	return nil
}
