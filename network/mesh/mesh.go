package mesh

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"
)

// Config says where a [Mesh] keeps its files.
type Config struct {
	// KeyFile has the host's private WireGuard key. It belongs in the data directory.
	KeyFile string
	// RunDir gets the mount that keeps the tunnel's namespace alive.
	RunDir string
	Logger *slog.Logger
}

// Mesh is this host's end of the networks that spread. It is safe for concurrent use.
type Mesh struct {
	keyFile   string
	namespace namespace
	log       *slog.Logger

	turn      chan struct{} // held during Apply, untangle and Close; guards used and closed
	used      bool          // devices may exist, even if the namespace's file has been deleted
	closed    bool
	userspace atomic.Pointer[userspace] // changed only with the turn

	abilityMu sync.Mutex
	ability   Ability // zero until the host was found able
	key       wgtypes.Key

	mu       sync.Mutex
	tunnel   tunnel
	failure  error
	answered map[path]time.Time
}

// tunnel is what the last Apply has set up. Its layout is nil if there is none.
type tunnel struct {
	*layout
	mode Mode
	mtus MTUs
}

// New returns a Mesh. It touches nothing.
func New(c Config) *Mesh {
	return &Mesh{
		keyFile:   c.KeyFile,
		namespace: namespace(filepath.Join(c.RunDir, "tunnel.netns")),
		log:       cmp.Or(c.Logger, slog.New(slog.DiscardHandler)),
		turn:      make(chan struct{}, 1),
		answered:  map[path]time.Time{},
	}
}

// Apply makes the host's devices match the plan. What is right already is not touched. A plan
// without peers and networks removes everything but the key.
//
// It goes on after a [NetworkError], [PeerError] or [PortError], and returns all errors joined.
// When ctx ends, it stops after the current step; the next call does the rest.
func (m *Mesh) Apply(ctx context.Context, p Plan) (err error) {
	select {
	case m.turn <- struct{}{}:
		defer func() { <-m.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if p.empty() {
		err = m.removeAll(ctx)
	} else {
		err = m.build(ctx, p)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.failure = err
	return err
}

func (m *Mesh) build(ctx context.Context, p Plan) error {
	if m.closed {
		return ErrClosed
	}
	l, leftOut := layOut(p)
	if l == nil {
		return leftOut
	}
	if unable := m.Ability().Unable; unable != "" {
		return errors.New(unable)
	}
	m.used = true
	w, err := m.beginWork(ctx)
	if err != nil {
		return err
	}
	defer w.close()

	// Ports go first: they may hold the UDP port for another mode, or have their socket in a
	// namespace whose mount is gone.
	if err := w.removePorts(l); err != nil {
		return err
	}
	if w.inside == nil {
		m.stopUserspace()
		if err := w.makeNamespace(); err != nil {
			return err
		}
	}
	t, err := w.setUpTunnel(l)
	m.publish(t)
	return errors.Join(leftOut, explainPort(err, l.port), w.setUpPorts(l))
}

// removeAll removes the namespace's file last, so a host without that file has nothing.
func (m *Mesh) removeAll(ctx context.Context) error {
	if _, err := os.Lstat(string(m.namespace)); errors.Is(err, fs.ErrNotExist) && !m.used {
		return nil
	}
	m.publish(tunnel{})
	w, err := m.beginWork(ctx)
	if err != nil {
		return err
	}
	defer w.close()
	// The namespace would take the device with it, but only later, and not while a copy of the mount exists.
	if err := errors.Join(w.removePorts(&layout{}), w.removeTunnel()); err != nil {
		return err
	}
	if err := w.removeNamespace(); err != nil {
		return err
	}
	m.used = false
	return nil
}

// publish tells Probe and Status of the tunnel.
func (m *Mesh) publish(t tunnel) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if t.mode != m.tunnel.mode {
		m.log.Info("the tunnel between hosts has changed", "mode", cmp.Or(t.mode, None), "mtu", t.mtus.Path)
		clear(m.answered)
	}
	m.tunnel = t
}

// Close ends wireguard-go. The kernel's devices stay, and go on carrying packets.
func (m *Mesh) Close() error {
	m.turn <- struct{}{}
	defer func() { <-m.turn }()
	m.closed = true
	if m.userspace.Load() != nil {
		m.stopUserspace()
		m.publish(tunnel{})
	}
	return nil
}

func (m *Mesh) stopUserspace() {
	if u := m.userspace.Swap(nil); u != nil {
		u.stop()
	}
}
