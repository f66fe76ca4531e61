package enginetest

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Config describes the engine and its machine.
type Config struct {
	Name   string   // host name, "twin" when empty
	NCPU   int      // CPUs 0 to NCPU-1; 4 when zero
	Memory int64    // bytes; 16 GiB when zero
	GPUs   []string // UUIDs, in the order of their index
	// Toolkit says how containers get GPUs. The default is Hook if there are GPUs.
	Toolkit Toolkit

	// Arch is the machine's architecture, as Go names it. The default is amd64.
	Arch string

	// These are the versions that the engine reports. The defaults are 20.10.24, 1.41 and 1.12.
	EngineVersion, API, MinAPI string

	// Registry is where the engine pulls from and pushes to. By default it has a registry of its
	// own.
	Registry *Registry
}

// Twin is an in-memory engine. Its containers and images stay when Serve ends.
type Twin struct {
	cfg   Config
	id    string
	start time.Time
	mux   *http.ServeMux
	tasks sync.WaitGroup // requests, and unfinished changes whose clients may be gone; grows only while serving

	givesByCDI atomic.Bool // see UseCDI

	mu         sync.Mutex // guards the fields below and everything they refer to; never held while waiting
	serving    bool
	life       chan struct{}
	conns      map[*trackedConn]bool
	gate       chan struct{} // not nil while the engine hangs; closed by Unhang
	latency    map[Op]time.Duration
	listLag    time.Duration // see SetListLag
	lies       map[Op]int
	refusals   map[Op]int                 // still to come
	store      string                     // see SwitchStore
	onDisk     string                     // see KeepOnDisk
	broken     map[Op]string              // see Break
	refuseIf   func(*http.Request) string // see RefuseIf; may be nil
	refuseWith int                        // the status of those refusals
	watch      func(Transition)           // see Watch; may be nil
	handleTerm func(Term)                 // see HandleTerm; may be nil
	containers map[string]*box
	names      map[string]*box
	images     map[string]*image // by ID
	refs       map[string]*image // by familiar reference
	layers     map[string]*layer // by chain ID
	disk       int64             // free bytes for one load
	execs      map[string]*exec
	objects    objects
	bound      map[hostPort][]binding
	nextPort   uint16
	pids       int
	bus        bus
	toolkit    Toolkit
	specDir    string // see UseCDI
	hookFault  string // see BreakHook
	unloaded   bool   // the upgraded driver of the GPUs is not loaded
	rootless   bool   // without the cgroup controllers for cores
	violations []string
	tally      map[string]Work // nil until TakeTally is called
}

// New returns an engine without containers and images.
func New(cfg Config) *Twin {
	cfg.Name = cmp.Or(cfg.Name, "twin")
	cfg.NCPU = cmp.Or(cfg.NCPU, 4)
	cfg.Memory = cmp.Or(cfg.Memory, 16<<30)
	cfg.Arch = cmp.Or(cfg.Arch, "amd64")
	cfg.EngineVersion = cmp.Or(cfg.EngineVersion, "20.10.24")
	cfg.API = cmp.Or(cfg.API, "1.41")
	cfg.MinAPI = cmp.Or(cfg.MinAPI, "1.12")
	if cfg.Registry == nil {
		cfg.Registry = new(Registry)
	}
	t := &Twin{
		cfg: cfg, id: newID(), start: time.Now(),
		life: make(chan struct{}), conns: map[*trackedConn]bool{},
		latency: map[Op]time.Duration{}, lies: map[Op]int{}, refusals: map[Op]int{}, broken: map[Op]string{},
		containers: map[string]*box{}, names: map[string]*box{},
		images: map[string]*image{}, refs: map[string]*image{}, layers: map[string]*layer{}, disk: defaultDisk,
		execs: map[string]*exec{}, objects: newObjects(), toolkit: cfg.Toolkit,
		bound: map[hostPort][]binding{}, nextPort: firstEphemeral,
	}
	t.mux = t.routes()
	return t
}

// Serve serves l until ctx ends. Then it shuts the engine down: it drops unfinished changes, and
// closes l and all connections. Containers stay. Serve returns when everything that it has started
// has ended. The result is nil unless l has failed. Only one Serve may run at a time.
func (t *Twin) Serve(ctx context.Context, l net.Listener) error {
	server := &http.Server{Handler: http.HandlerFunc(t.serveHTTP), ReadHeaderTimeout: time.Minute}
	stop := context.AfterFunc(ctx, func() { server.Close() })
	defer stop()
	t.serve(true)
	err := server.Serve(&trackingListener{l, t})
	t.serve(false)
	t.Restart()
	t.tasks.Wait()
	if ctx.Err() != nil || errors.Is(err, http.ErrServerClosed) {
		return nil
	}
	return fmt.Errorf("serve twin: %w", err)
}

func (t *Twin) serve(on bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.serving = on
}

// Violations returns every port, core and GPU that two running containers have held at the same
// time, oldest first.
func (t *Twin) Violations() []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Clone(t.violations)
}

func newID() string {
	var b [32]byte
	rand.Read(b[:])
	return hex.EncodeToString(b[:])
}
