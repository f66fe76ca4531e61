package engine

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/docker/docker/api/types/system"

	"ddocker/internal/socket"
)

const (
	dialTimeout   = 5 * time.Second
	pingTimeout   = 2 * time.Second
	callTimeout   = 30 * time.Second // a request that only reads, or changes little
	listTimeout   = 5 * time.Minute  // a list of all containers, of which there may be thousands
	createTimeout = 10 * time.Minute // a create on a busy disk; see Create
	changeTimeout = 2 * time.Minute  // a removal waits for the container to die
	idleTimeout   = 90 * time.Second
	readBuffer    = 32 << 10 // bytes
	maxIdle       = 32
)

// Config says how to reach the engine.
type Config struct {
	// Host is the engine's address: unix:///path, or tcp://host:port without TLS. The default is
	// unix:///var/run/docker.sock.
	Host string
	// Dial opens connections to the engine. If it is set, Host is ignored.
	Dial func(ctx context.Context) (net.Conn, error)
	// CPUTime replaces the control groups in [Engine.CPUTime], for an engine that is simulated. It may be nil.
	CPUTime func(container string) (time.Duration, error)
	// Freeze replaces the control groups in [Engine.Pause], likewise.
	Freeze func(ctx context.Context, ids []string) (thaw func() error, err error)
	// Resume replaces the signals of [Engine.AbandonStop], likewise.
	Resume    func(container string)
	Witnessed Testimony // for [Engine.ReadEnding]; it may be nil
	// MakeRoom is called before each request that must work on a full disk. It may be nil.
	MakeRoom func(context.Context)
	// Archive, unless it is nil, gets the way to the engine. It returns a way that also answers for the archived members of jobs.
	Archive func(engine http.RoundTripper) http.RoundTripper
	// ImageCache is a file that spares the next agent a list of all images. It may be empty.
	ImageCache string
	// Logger gets a message when the engine was upgraded. Nil discards the log.
	Logger *slog.Logger
}

// Engine is a client of one Docker Engine.
type Engine struct {
	socket      string
	dial        func(ctx context.Context) (net.Conn, error)
	local       bool // dial goes to a unix socket of this machine
	remote      bool // dial goes to a TCP address
	transport   *http.Transport
	way         http.RoundTripper // leads through the archive to transport
	log         *slog.Logger
	root        string                                                                 // directory with /proc and /sys; "/" in production
	cpuTime     func(container string) (time.Duration, error)                          // see Config
	freeze      func(ctx context.Context, ids []string) (thaw func() error, err error) // see Config
	resume      func(container string)                                                 // see Config
	makeRoom    func(context.Context)                                                  // see Config
	witnessed   Testimony                                                              // see Config
	life        string                                                                 // tells this process from earlier agents
	pauses      pauses
	inspected   inspectCache
	aliasing    chan struct{} // has an entry while the aliases of GPUs are changed
	aliasesRead string        // the proof of the last aliases that the engine has read; guarded by aliasing
	doubts      chan struct{} // see Doubts
	doubted     atomic.Bool   // see Doubted
	failed      []string      // see TakeFailedStarts; guarded by mu
	started     atomic.Int64  // how many containers were started, without those of trials
	lastStart   startedTrial  // belongs to TryStart
	leftovers   chan struct{} // see Leftovers

	imageCache *imageCache

	mu           sync.Mutex      // guards the fields below
	dialect      *dialect        // nil while the engine's versions are unknown
	tag          tag             // from the latest reply
	nvidia       []string        // names of NVIDIA runtimes, from the last Capacity
	runtime      string          // the default runtime, likewise
	dataDir      string          // its data directory, likewise
	cgroups      string          // its version of cgroups, likewise
	cdiDirs      []string        // where it reads CDI specifications, likewise
	trialIDs     []string        // see WasTrial
	activeTrials map[string]bool // marks of trial containers that are in use
	trialImage   string          // the ID of the image that trials for GPUs keep, or ""
	found        foundProcess
	watched      time.Time    // when the running Watch began; zero if none runs
	info         *system.Info // the last answer to /info during that Watch, or nil
}

// New returns a client of the engine in cfg. It does not connect, as the engine may not be running
// yet. It fails only if Host is invalid.
func New(cfg Config) (*Engine, error) {
	dial, local, path := cfg.Dial, false, ""
	if dial == nil {
		host := cmp.Or(cfg.Host, "unix:///var/run/docker.sock")
		var err error
		if dial, err = dialer(host); err != nil {
			return nil, err
		}
		if rest, ok := strings.CutPrefix(host, "unix://"); ok {
			local, path = true, rest
		}
	}
	log := cfg.Logger
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	e := &Engine{dial: dial, local: local, socket: path, remote: cfg.Dial == nil && !local, log: log, root: "/", cpuTime: cfg.CPUTime, aliasing: make(chan struct{}, 1), doubts: make(chan struct{}, 1)}
	e.pauses.over, e.pauses.requests = map[string]chan struct{}{}, map[string]int{}
	e.makeRoom, e.leftovers = cfg.MakeRoom, make(chan struct{}, 1)
	e.witnessed, e.life = cfg.Witnessed, rand.Text()
	e.resume = cfg.Resume
	e.imageCache = openImageCache(cfg.ImageCache)
	if e.freeze = cfg.Freeze; e.freeze == nil {
		e.freeze = e.freezeGroups
	}
	e.transport = &http.Transport{
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			ctx, cancel := context.WithTimeout(ctx, dialTimeout)
			defer cancel()
			c, err := dial(ctx)
			return socket.Gather(c), err
		},
		Protocols:           http1(),
		DisableCompression:  true,
		ReadBufferSize:      readBuffer, // so that many lines of a log are passed on together
		MaxIdleConns:        maxIdle,
		MaxIdleConnsPerHost: maxIdle,
		IdleConnTimeout:     idleTimeout,
	}
	if e.way = (sender{e}); cfg.Archive != nil {
		e.way = cfg.Archive(e.way)
	}
	return e, nil
}

// Close closes the idle connections. Running calls continue, and the Engine may still be used.
func (e *Engine) Close() { e.transport.CloseIdleConnections() }

func dialer(host string) (func(context.Context) (net.Conn, error), error) {
	u, err := url.Parse(host)
	if err != nil {
		return nil, fmt.Errorf("parse engine address: %w", err)
	}
	network, addr := u.Scheme, u.Host
	switch {
	case network == "unix" && u.Host == "" && u.Path != "":
		addr = u.Path
	case network == "tcp" && u.Port() != "":
	default:
		return nil, fmt.Errorf("parse engine address %q: want unix:///path or tcp://host:port", host)
	}
	return func(ctx context.Context) (net.Conn, error) {
		var d net.Dialer
		return d.DialContext(ctx, network, addr)
	}, nil
}

func http1() *http.Protocols {
	p := new(http.Protocols)
	p.SetHTTP1(true)
	return p
}
