package isolation

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"net/netip"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"ddocker/internal/clock"
	"ddocker/internal/durable"
)

// Bridge is an engine's default bridge.
type Bridge struct {
	Name    string         `json:"name"`
	Subnets []netip.Prefix `json:"subnets"`
}

// Guard keeps the rules in the network namespace of this process. They outlast it. It is safe for concurrent use.
type Guard struct {
	file string
	log  *slog.Logger

	mu      sync.Mutex // guards what follows
	bridge  Bridge
	senders Senders
	chains  []chain // nil unless the rules for bridge were installed
	unsaved bool
}

// New returns a Guard that remembers its bridge in the file, because after a boot the rules are needed before the engine answers.
func New(file string, log *slog.Logger) *Guard { return &Guard{file: file, log: log} }

// Restore installs the rules for the remembered bridge, if there is one.
func (g *Guard) Restore() error {
	text, err := os.ReadFile(g.file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}

	g.mu.Lock()
	defer g.mu.Unlock()
	if err := json.Unmarshal(text, &g.bridge); err != nil {
		return fmt.Errorf("read %s: %w", g.file, err)
	}
	return g.repair()
}

// Protect makes sure that the kernel has the rules for a bridge, and for no other. The caller must not change the senders afterwards.
func (g *Guard) Protect(b Bridge, senders Senders) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if b.Name != g.bridge.Name || !slices.Equal(b.Subnets, g.bridge.Subnets) {
		g.bridge, g.chains, g.unsaved = b, nil, true
	}
	isChanged := !maps.EqualFunc(senders, g.senders, slices.Equal)
	g.senders = senders
	if g.chains != nil && isChanged && replaceSenders(senders) != nil {
		g.chains = nil
	}
	if g.chains == nil {
		if err := g.repair(); err != nil {
			return err
		}
	}

	if g.unsaved {
		text, _ := json.Marshal(b) // these types always encode
		err := durable.Write(g.file, text)
		g.unsaved = err != nil
		if err != nil {
			g.log.Warn("cannot save the default bridge: after a boot, users' containers may reach each other until the agent runs", "err", err)
		}
	}
	return nil
}

// repair installs the rules unless the kernel has them. The caller must hold mu.
func (g *Guard) repair() (err error) {
	if g.bridge.Name == "" || isInstalled(g.chains) {
		return nil
	}

	g.chains, err = install(g.bridge, g.senders)
	switch {
	case errors.Is(err, unix.EPERM):
		return errors.New("its agent may not change the firewall; run it as root, with CAP_NET_ADMIN")
	case isUnsupported(err):
		return fmt.Errorf("its kernel lacks a part of nftables (%w); it needs the family bridge, and NAT in the family inet", err)
	}
	return err
}

// Remove removes the rules, and forgets the bridge. The groups of ports mean nothing then.
func (g *Guard) Remove() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.bridge, g.chains, g.unsaved = Bridge{}, nil, false

	err := replaceTables(nil, nil)
	if errors.Is(err, unix.EPERM) || isUnsupported(err) { // they cannot have been installed either
		err = nil
	}
	if failed := os.Remove(g.file); !errors.Is(failed, fs.ErrNotExist) {
		err = errors.Join(err, failed)
	}
	return err
}

// Watch puts the rules back when another program removes them, and calls changed when ports may have changed or the rules
// could not be put back. It returns when ctx ends.
func (g *Guard) Watch(ctx context.Context, changed func()) {
	var all sync.WaitGroup
	defer all.Wait()

	all.Go(func() { listen(ctx, unix.NETLINK_ROUTE, unix.RTNLGRP_LINK, portPrefix, changed) })
	listen(ctx, unix.NETLINK_NETFILTER, unix.NFNLGRP_NFTABLES, TableName, func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		if g.repair() != nil { // the next Protect returns the error
			changed()
		}
	})
}

// listen calls heard after the kernel's messages that contain a name, and whenever it may have missed some, until ctx ends.
func listen(ctx context.Context, family int, group uint32, name string, heard func()) {
	// A firewall's reload sends a message for each rule, and they must not queue up behind heard.
	due := make(chan struct{}, 1)
	note := func() {
		select {
		case due <- struct{}{}:
		default:
		}
	}
	var calling sync.WaitGroup
	defer calling.Wait()
	defer close(due)
	calling.Go(func() {
		for range due {
			heard()
		}
	})

	hasName := func(m netlink.Message) bool { return bytes.Contains(m.Data, []byte(name)) }
	for ctx.Err() == nil {
		conn, err := netlink.Dial(family, &netlink.Config{Groups: 1 << (group - 1)})
		note()
		if err != nil {
			clock.Sleep(ctx, time.Second)
			continue
		}

		stop := context.AfterFunc(ctx, func() { _ = conn.Close() }) // it only ends the wait
		for err == nil {
			var messages []netlink.Message
			if messages, err = conn.Receive(); slices.ContainsFunc(messages, hasName) {
				note()
			}
		}
		stop()
		_ = conn.Close() // nothing was written
	}
}
