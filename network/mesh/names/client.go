package names

import (
	"context"
	"errors"
	"net/netip"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// findTimeout bounds a question to the engine.
const findTimeout = 10 * time.Second

// client is a container of the table.
type client struct {
	id     string
	server *Server
	view   atomic.Pointer[view]
	served atomic.Uint64 // inode of the resolver's namespace, or 0
	held   chan struct{} // has an element for each process at the gate

	// looking is a lock that is held while the engine is asked. The gate never takes it.
	looking chan struct{}
	settled atomic.Bool // the last look has succeeded

	mu       sync.Mutex
	resolver *resolver // nil if the container does not run
	pid      int       // of a process that keeps the resolver's namespace in use; 0 for stored sockets
	gateways []netip.Addr
	dropped  bool
}

// look asks the engine about the container, gates it, and serves it if it runs. Unless always is set,
// it does nothing for a settled client.
func (c *client) look(ctx context.Context, always bool) error {
	select {
	case c.looking <- struct{}{}:
		defer func() { <-c.looking }()
	case <-ctx.Done():
		c.settled.Store(false)
		return ctx.Err()
	}
	if c.settled.Load() && !always {
		return nil
	}
	err := c.gateAndServe(ctx)
	c.settled.Store(err == nil)
	return err
}

func (c *client) gateAndServe(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, findTimeout)
	defer cancel()
	found, err := c.server.cfg.Find(ctx, c.id)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.dropped {
		return nil
	}
	if err != nil {
		if c.pid != 0 && !c.isRunning() {
			c.release()
		}
		return err
	}
	// A file that the user has mounted, or that of another container, is not ours to touch.
	var errGate error
	if filepath.Base(filepath.Dir(found.ResolvConf)) == c.id {
		errGate = c.server.gate.add(c, found.ResolvConf)
	}
	if found.PID != 0 {
		if err = c.serve(found.PID); errors.Is(err, errEnded) && inodeOf(found.PID) == 0 {
			err = nil
		}
	}
	// The engine's answer may be older than a start that the gate has seen, so the kernel decides.
	if !c.isRunning() {
		c.release()
	}
	c.announce(c.gateways)
	return errors.Join(errGate, err)
}

// admit serves the container if the process at the gate belongs to a new run of it.
func (c *client) admit(pid int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.dropped || c.isRunning() {
		return
	}
	eldest := c.server.in.eldest(pid, c.id)
	if eldest == 0 {
		return
	}
	if err := c.serve(eldest); err != nil { // the look after the engine's event reports it
		c.server.cfg.Logger.Debug("cannot serve names at the start of a container", "container", shortID(c.id), "err", err)
	}
}

// isRunning reports whether the resolver's namespace is known to be in use. The caller must hold mu.
func (c *client) isRunning() bool { return c.resolver != nil && inodeOf(c.pid) == c.resolver.ns.inode }

// serve puts the resolver into the namespace of a process of the container. The caller must hold mu.
func (c *client) serve(pid int) error {
	ns, err := c.server.in.open(pid, c.id)
	if err != nil {
		return err
	}
	defer ns.file.Close()
	if ns.inode != c.served.Load() {
		if _, taken := c.server.namespaces.Load(ns.inode); taken {
			return errors.New("it shares the network of another container")
		}
		var s *sockets
		if err := ns.do(func() (err error) {
			s, err = openSockets(c.id)
			return err
		}); err != nil {
			return err
		}
		if err := s.store(); err != nil {
			c.server.cfg.Logger.Warn("systemd takes no sockets: remote names fail in this container while the agent restarts", "container", shortID(c.id), "err", err)
		}
		c.release()
		c.attach(s)
	}
	c.pid = pid
	return nil
}

// attach starts to answer on sockets. The caller must hold mu.
func (c *client) attach(s *sockets) {
	c.resolver = startResolver(s, &c.view)
	c.server.namespaces.Store(s.ns.inode, nil)
	c.served.Store(s.ns.inode)
}

// detach takes the resolver from the client. It goes on until the caller stops it. The caller must hold mu.
func (c *client) detach() *resolver {
	r := c.resolver
	c.server.namespaces.Delete(c.served.Swap(0))
	c.resolver, c.pid = nil, 0
	return r
}

// release gives the namespace back to the engine's resolver. The caller must hold mu.
func (c *client) release() {
	if r := c.detach(); r != nil {
		c.server.withdraw(r.sockets)
		c.server.stopping.Go(r.stop)
	}
}

// drop ends the work for the client. With keep, its sockets and table stay for the next agent.
func (c *client) drop(keep bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.dropped = true
	c.server.gate.remove(c)
	if !keep {
		c.release()
	} else if r := c.detach(); r != nil {
		c.server.stopping.Go(r.stop)
	}
}

// setGateways announces the container at those that are new: the engine's event may have come first.
func (c *client) setGateways(gateways []netip.Addr) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.announce(slices.DeleteFunc(slices.Clone(gateways), func(g netip.Addr) bool { return slices.Contains(c.gateways, g) }))
	c.gateways = slices.Clone(gateways)
}

// announce makes a running container known on the networks of gateways. The caller must hold mu.
func (c *client) announce(gateways []netip.Addr) {
	if c.resolver == nil || len(gateways) == 0 {
		return
	}
	if err := c.resolver.ns.do(func() (err error) {
		for _, gateway := range gateways {
			err = errors.Join(err, announce(gateway))
		}
		return err
	}); err != nil { // it may not be connected yet
		c.server.cfg.Logger.Debug("cannot announce a container", "container", shortID(c.id), "err", err)
	}
}
