package names

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"
)

// maxLooks is how many containers one call asks the engine about at once.
const maxLooks = 8

// Container is what the engine knows about a client.
type Container struct {
	PID int // 0 if it does not run
	// ResolvConf is the path that the engine has, or will have at the first start. A file outside the
	// container's own directory is not gated.
	ResolvConf string
}

// Config is what a [Server] needs.
type Config struct {
	// Find asks the engine.
	Find func(ctx context.Context, container string) (Container, error)
	// Alive reports whether a host is up. It is called for queries, and must not block.
	Alive  func(node string) bool
	Logger *slog.Logger
}

// Failures are the clients that are not served or not gated, by ID.
type Failures map[string]error

// Error names each container with its reason.
func (f Failures) Error() string {
	var lines []string
	for _, id := range slices.Sorted(maps.Keys(f)) {
		lines = append(lines, fmt.Sprintf("serve names in container %s: %v", shortID(id), f[id]))
	}
	return strings.Join(lines, "; ")
}

// Server answers in the clients of this host. Its methods may be called concurrently.
type Server struct {
	cfg        Config
	in         membership
	gate       gate
	namespaces sync.Map       // has the inodes of those with a resolver
	stopping   sync.WaitGroup // resolvers that send their last replies

	mu      sync.Mutex
	clients map[string]*client
	closed  bool
}

// New returns a Server that holds nothing yet. Its first [Server.Set] or [Server.Close] takes over the sockets
// that systemd has stored; their queries wait until then.
func New(cfg Config) *Server {
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	return &Server{cfg: cfg, in: inControlGroup, gate: gate{timeout: holdTimeout}}
}

// Set makes a table the current one. When it returns, running clients are served and all clients are
// gated, but for those in an error of type [Failures]; the next call tries them again. The engine
// answers in former clients.
func (s *Server) Set(ctx context.Context, t Table) error {
	unsettled, err := s.replace(t)
	if err != nil {
		return err
	}
	if failures := lookAt(ctx, unsettled, false); len(failures) > 0 {
		return failures
	}
	return nil
}

// replace does the part of Set that needs no engine, and returns the clients that do.
func (s *Server) replace(t Table) (unsettled []*client, err error) {
	zones := map[string]*zone{}
	for _, n := range t.Networks {
		zones[n.Name] = newZone(n)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return nil, errors.New("serve names: the agent is stopping")
	}
	former := s.clients
	s.clients = map[string]*client{}
	for _, wanted := range t.Clients {
		id := wanted.Container
		c := cmp.Or(former[id], s.clients[id])
		if c == nil {
			c = &client{id: id, server: s, held: make(chan struct{}, maxHeld), looking: make(chan struct{}, 1)}
		}
		delete(former, id)
		s.clients[id] = c
		v := &view{alive: s.cfg.Alive, links: wanted.Links}
		for _, name := range wanted.Networks {
			if z := zones[name]; z != nil {
				v.zones = append(v.zones, z)
			}
		}
		c.view.Store(v)
		c.setGateways(wanted.Gateways)
		if !c.settled.Load() {
			unsettled = append(unsettled, c)
		}
	}
	for _, c := range former {
		c.drop(false)
	}
	s.handOutStored()
	return unsettled, nil
}

// handOutStored gives the stored sockets to their clients, which then answer even if the engine is
// down. It withdraws the others. The caller must hold mu.
func (s *Server) handOutStored() {
	all := takeStored()
	if len(all) == 0 {
		return
	}
	waiting := map[string]*client{}
	for id, c := range s.clients {
		waiting[shortID(id)] = c
	}
	for _, stored := range all {
		if c := waiting[stored.shortID()]; c != nil {
			delete(waiting, stored.shortID())
			c.mu.Lock()
			c.attach(stored)
			c.mu.Unlock()
		} else {
			s.withdraw(stored)
			s.stopping.Go(stored.close)
		}
	}
}

func (s *Server) withdraw(sockets *sockets) {
	if err := sockets.withdraw(); err != nil {
		s.cfg.Logger.Warn("cannot stop serving names; restart the container if its look-ups fail", "container", sockets.shortID(), "err", err)
	}
}

func lookAt(ctx context.Context, clients []*client, always bool) Failures {
	var (
		looks    errgroup.Group
		mu       sync.Mutex
		failures = Failures{}
	)
	looks.SetLimit(maxLooks)
	for _, c := range clients {
		looks.Go(func() error {
			if err := c.look(ctx, always); err != nil {
				mu.Lock()
				defer mu.Unlock()
				failures[c.id] = err
			}
			return nil
		})
	}
	looks.Wait()
	return failures
}

// Notice looks at a container again after the engine has started, ended, connected or disconnected
// it. "" stands for all clients, when events may have been missed. The next [Server.Set] tries those
// again that fail, and reports them.
func (s *Server) Notice(ctx context.Context, container string) {
	var clients []*client
	s.mu.Lock()
	if container == "" {
		clients = slices.Collect(maps.Values(s.clients))
	} else if c := s.clients[container]; c != nil {
		clients = []*client{c}
	}
	s.mu.Unlock()
	if failures := lookAt(ctx, clients, true); len(failures) > 0 { // usual for a container that was just removed
		s.cfg.Logger.Debug("cannot serve names", "err", failures)
	}
}

// Close stops answering. Under systemd, queries wait for the next agent. But a server that never had
// a table empties the store: an agent that fails at each start must not hold up all look-ups.
func (s *Server) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range s.clients {
		c.drop(true)
	}
	s.clients, s.closed = nil, true
	s.handOutStored()
	s.stopping.Wait()
	return nil
}
