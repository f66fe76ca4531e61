package nodetest

import (
	"context"
	"errors"
	"log/slog"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing/synctest"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/gossip"
	"ddocker/machine/disk"
	"ddocker/machine/engine"
	"ddocker/machine/engine/enginetest"
	"ddocker/machine/image"
	"ddocker/network/relay"
	"ddocker/node"
	"ddocker/node/host"
	"ddocker/protocol"
	"ddocker/test/vnet"
)

// Host is one machine, with the present life of its agent.
type Host struct {
	*node.Node
	W       *World
	ID      string
	Twin    *enginetest.Twin
	Docker  *engine.Engine
	Machine *Machine
	Replica *Replica
	net     *vnet.Host
	dir     string // for the mover's journal
	Disk    fakeDisk
	Blind   bool          // the engine does not say where its images are
	Slow    time.Duration // how long a Blind engine takes to answer
	Looks   atomic.Int32  // how often a Blind engine was asked for that
	Resumes atomic.Int32  // how often the launchers of a container were told to go on
	Mover   *image.Mover
	diary   diary
	End     func() // ends the agent's life; may be called twice
}

// Live starts a life of the host's agent in which it does nothing by itself.
func (h *Host) Live() {
	disks := disk.NewMonitor(&h.Disk)
	room := host.NewRoom(disks, h.Replica)
	library := h.buildImages(room)
	h.Node = node.New(host.Config{
		ID: h.ID, Name: h.ID[len("id-"):], Address: h.ID + ":7000", Version: "test",
		Log: h.Replica, Engine: h.Docker, Peers: Peers{h.W}, Machine: h.Machine, Machines: h.W.Machines,
		Changed: h.Replica.Changed, Relay: relay.New(relay.Config{Network: h.net, Address: h.W.address, Gate: OpenGate{}, Logger: slog.New(slog.NewTextHandler(&h.diary, nil))}),
		Images: h.Mover, Library: library, Disks: disks, Room: room,
		Datasets: h.buildDatasets(room), DatasetsFile: filepath.Join(h.dir, "datasets.json"),
		BringDataset: h.bringDataset, CheckDataset: h.checkDataset,
		ReportLoad: func(gossip.Load) {}, Logger: slog.New(slog.NewTextHandler(&h.diary, nil)),
		CheckStart:   func(context.Context, string, ledger.Occasion) error { return nil },
		PrepareStart: func(context.Context, string) (func(), error) { return func() {}, nil }, StopsFile: filepath.Join(h.dir, "stops.json"),
		Activities: func(context.Context, string) (map[string]protocol.Activity, error) {
			return nil, errors.New("this host has no meter")
		},
	})
	n := h.Node
	h.End = func() { n.Stop(); n.Calls.Wait(); n.Cfg.Relay.Close() }
}

// Run starts a life of the host's agent with all its background work.
func (h *Host) Run() {
	h.Live()
	h.RunBackground()
}

// RunBackground starts the background work in the present life of the agent.
func (h *Host) RunBackground() {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { h.Mover.Run(ctx) })
	running.Go(func() { h.Node.Run(ctx, func(context.Context) bool { return true }) })
	h.End = func() { cancel(); running.Wait() }
	synctest.Wait()
}

// Crash ends the agent's life and starts another.
func (h *Host) Crash() {
	h.End()
	h.Replica.Before(nil)
	h.Replica.Cut(false)
	h.Live()
}

// Look reconciles once, and fails the test if that fails.
func (h *Host) Look() {
	h.W.Helper()
	if err := h.Reconcile(h.W.Context()); err != nil {
		h.W.Fatal("reconcile: ", err)
	}
	synctest.Wait() // for the runners
}

// Known returns what the cluster knows of the host apart from its own containers.
func (h *Host) Known() ledger.Observe {
	return ledger.See(h.W.Log.Replica(), func(l *ledger.Ledger) ledger.Observe { return l.Node(h.ID).Observed })
}

// UnmanagedContainers returns the names of the containers here that the cluster knows as unmanaged.
func (h *Host) UnmanagedContainers() []string {
	names := []string{}
	for _, o := range h.Known().Containers {
		names = append(names, o.Name)
	}
	return names
}

// Outgoing starts a life of the host's agent, on a machine with Linux's usual port range for
// outgoing connections.
func (h *Host) Outgoing() {
	h.Live()
	h.Cfg.OutgoingPorts = engine.PortRange{First: 32768, Last: 60999}
}

// diary is the log of an agent.
type diary struct {
	mu    sync.Mutex // guards lines
	lines []string
}

func (d *diary) Write(line []byte) (int, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.lines = append(d.lines, string(line))
	return len(line), nil
}

// warnings returns the lines of warnings.
func (d *diary) warnings() (lines []string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, line := range d.lines {
		if Contains(line, "level=WARN") {
			lines = append(lines, line)
		}
	}
	return lines
}

// WantWarnings checks the warnings that the host's agent has logged so far. Each must contain the
// words at its place.
func (h *Host) WantWarnings(words ...string) {
	h.W.Helper()
	got := h.diary.warnings()
	if len(got) != len(words) {
		h.W.Errorf("%s warns of %q, want %q", h.Cfg.Name, got, words)
		return
	}
	for i := range got {
		if !Contains(got[i], words[i]) {
			h.W.Errorf("%s warns of %q, want %q", h.Cfg.Name, got[i], words[i])
		}
	}
}

// OpenGate lets all clients of a relay in.
type OpenGate struct{}

// Admits reports true for every client.
func (OpenGate) Admits(context.Context, relay.Client) bool { return true }

// Expect does nothing: there are no rules to fetch.
func (OpenGate) Expect(string) {}
