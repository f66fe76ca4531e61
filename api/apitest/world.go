package apitest

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"ddocker/api"
	"ddocker/api/fleet"
	"ddocker/api/images"
	"ddocker/api/local"
	"ddocker/consensus"
	"ddocker/consensus/ledger"
	"ddocker/gossip"
	"ddocker/machine/accounts"
	"ddocker/machine/dataset"
	"ddocker/machine/disk"
	"ddocker/machine/engine"
	"ddocker/machine/engine/enginetest"
	"ddocker/machine/engine/survey"
	"ddocker/machine/files"
	"ddocker/machine/files/filestest"
	"ddocker/machine/usage"
	"ddocker/network/relay"
	"ddocker/node"
	"ddocker/node/host"
	"ddocker/node/nodetest"
	"ddocker/protocol"
	"ddocker/sched"
	"ddocker/settings"
	"ddocker/test/recording"
	"ddocker/test/vnet"
	"ddocker/trust/audit"
)

// World is a cluster of whole nodes in virtual time. Only raft, gossip and TLS are replaced.
type World struct {
	*testing.T
	Log      *nodetest.Log
	Hosts    []*Host
	Raft     *fakeRaft
	Registry enginetest.Registry
	Machines *nodetest.Machines
	Led      atomic.Bool          // n1 dispatches containers from the queue, as a leader does
	net      *vnet.Net            // for the relays
	speaks   map[string][2]string // oldest and newest API version of engines, by host; 20.10's by default

	Mu sync.Mutex // guards what follows, and additions to Hosts
	// Accounts are users that all hosts have beside those of this machine. Their names ignore case.
	Accounts []string
	Down     map[string]bool // IDs of the nodes that gossip believes dead
	Caller   *fleet.Caller   // sends all requests; nil: a client that the cluster does not know
}

// Host is one machine with its engine and its agent.
type Host struct {
	w       *World
	ID      string
	API     *api.API
	Twin    *enginetest.Twin
	Docker  *engine.Engine
	Machine *nodetest.Machine
	Replica *nodetest.Replica
	Node    *node.Node
	Client  *http.Transport // to its API
	Peers   *http.Transport // to its API.ForNodes
	Audit   *audit.Log
	Disks   *filestest.Disks

	load       atomic.Pointer[gossip.Load]
	engineDead atomic.Bool // see KillEngine
	pauses     sync.Map    // by crash.Step: see PauseAt
}

// InWorld runs play in a cluster of n hosts, named n1, n2 and so on, with four cores and 16 GiB
// each. When play starts, they all run and know one another.
func InWorld(t *testing.T, n int, play func(w *World)) {
	t.Helper()
	InWorldOf(t, n, nil, play)
}

// InWorldOf is InWorld with engines that speak other versions of the API. speaks has the oldest
// and the newest version by the host's name.
func InWorldOf(t *testing.T, n int, speaks map[string][2]string, play func(w *World)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		w := &World{T: t, Log: nodetest.NewLog(), Raft: &fakeRaft{Voters: []string{"id-n1"}}, net: vnet.New(1), Down: map[string]bool{}, speaks: speaks, Caller: &fleet.Caller{Name: "alice", Role: ledger.Admin}}
		w.Machines = nodetest.NewMachines(gossiped{w}.Alive)
		t.Cleanup(func() { time.Sleep(images.PublishTimeout + time.Second) }) // a build may try that long to name its image, and a save may wait half as long for its reader
		alone := settings.Default()                                           // hosts copy no images unless a test asks for it
		alone.ImageReplicas = 1
		if _, _, err := w.Log.Replica().Propose(t.Context(), ledger.Command{Configure: &alone}); err != nil {
			t.Fatal(err)
		}
		// The default caller is an administrator in the ledger, too, where hosts look.
		if _, _, err := w.Log.Replica().Propose(t.Context(), ledger.Command{AddUser: &ledger.AddUser{Name: "alice", Role: ledger.Admin}}); err != nil {
			t.Fatal(err)
		}
		for i := range n {
			w.Add(fmt.Sprintf("n%d", i+1))
		}
		w.Settle()
		play(w)
		recording.Save(t, w.Log.Walk)
	})
}

// Add starts another host in the cluster.
func (w *World) Add(name string) {
	w.Helper()
	h := &Host{w: w, ID: "id-" + name, Machine: &nodetest.Machine{}, Replica: w.Log.Replica()}
	h.Twin = enginetest.New(enginetest.Config{
		Name: name, GPUs: []string{"GPU-" + name, "GPU-" + name + "b"}, Registry: &w.Registry, MinAPI: w.speaks[name][0], API: w.speaks[name][1],
	})
	h.Twin.AddImage("busybox:latest")
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	pipe := enginetest.Listen()
	running.Go(func() { h.Twin.Serve(ctx, pipe) })
	dial := func(ctx context.Context) (net.Conn, error) {
		if h.engineDead.Load() {
			return nil, &net.OpError{Op: "dial", Net: "unix", Err: syscall.ECONNREFUSED}
		}
		return pipe.Dial(ctx)
	}
	var err error
	if h.Docker, err = engine.New(engine.Config{Dial: dial, CPUTime: h.Twin.CPUTime, Witnessed: h.Twin.Witnessed}); err != nil {
		w.Fatal(err)
	}
	if h.Audit, err = audit.Open(w.TempDir()); err != nil {
		w.Fatal(err)
	}
	meter := usage.NewMeter(w.TempDir(), h.ID, h.Replica.View, h.Machine.GPUs, h.Docker, slog.New(slog.DiscardHandler)) // counts hours only if a test runs it
	h.Disks = filestest.NewDisks(h.Twin, w.TempDir())
	disks := disk.NewMonitor(h.Disks)
	room := host.NewRoom(disks, h.Replica)
	mover, library := w.images(h, room)
	store := files.New(files.Config{Self: h.ID, Name: name, Dir: w.TempDir(), Inspect: h.Docker.Inspect, ImageID: library.ConfigID, Disks: h.Disks, Room: room, Peer: w.Peer})
	data := dataset.New(dataset.Config{Self: h.ID, Name: name, Disks: h.Disks, Room: room, Peer: w.Peer, Logger: slog.New(slog.DiscardHandler)})
	h.Node = node.New(host.Config{
		Files: store, Disks: disks, Crash: h.pause, Datasets: data,
		DatasetsFile: filepath.Join(w.TempDir(), "datasets.json"),
		CheckDataset: func(ctx context.Context, node, id string) error { return h.API.CheckDataset(ctx, node, id) },
		BringDataset: func(ctx context.Context, node, id string, purpose disk.Purpose) error {
			return h.API.BringDataset(ctx, node, id, purpose)
		},
		ID: h.ID, Name: name, Address: h.ID + ":7000", Version: "test", Log: h.Replica, Engine: h.Docker,
		Images: mover, Library: library, Room: room,
		Changed: h.Replica.Changed, Relay: relay.New(relay.Config{
			Network: w.net.Boot(fmt.Sprintf("10.0.0.%d", len(w.Hosts)+1)), Logger: slog.New(slog.DiscardHandler),
			Address: func(string) (string, bool) { return "", false }, Gate: nodetest.OpenGate{},
		}),
		Started:  func(ctx context.Context, container string) { h.API.Containers.CheckStarted(ctx, container) },
		Watching: func() { h.API.Containers.CheckAgain(); meter.NoticeGap() },
		Event:    meter.Notice,
		Peak:     meter.Peak, Work: meter.Work, ListUnused: meter.ListUnused,
		CheckStart: func(ctx context.Context, container string, cause ledger.Occasion) error {
			return h.API.Containers.CheckStart(ctx, container, cause)
		},
		PrepareStart: func(ctx context.Context, container string) (func(), error) {
			return h.API.Containers.PrepareStart(ctx, container)
		},
		Activities: func(ctx context.Context, node string) (map[string]protocol.Activity, error) {
			return h.API.Activities(ctx, node)
		},
		TellHalt: func(_ context.Context, node string, halt ledger.Halt) error {
			w.Host(node).Node.HearHalt(halt)
			return nil
		},
		Admit: func(ctx context.Context, p *ledger.Placement, body []byte) ([]byte, error) {
			return h.API.Local.AdmitCreate(ctx, p, body)
		},
		WhyUnstartable: func(ctx context.Context, p *ledger.Placement) string { return h.API.Containers.WhyUnstartable(ctx, p) },
		Leads:          func() bool { return name == "n1" && w.Led.Load() },
		Preempted:      func(*ledger.Placement) {}, Expired: func(*ledger.Placement) {}, StopsFile: filepath.Join(w.TempDir(), "stops.json"),
		Peers: gossiped{w}, Formers: silentFormers{}, Machines: w.Machines, Machine: h.Machine, ReportLoad: func(l gossip.Load) { h.load.Store(&l) }, Logger: slog.New(slog.DiscardHandler),
	})
	h.API = api.New(fleet.Config{
		Config: local.Config{
			Self: h.ID, Name: name, Log: h.Replica, Node: h.Node, Engine: h.Docker, Images: h.Node.Images, ImageIDs: library,
			Datasets: h.Node.Datasets, DatasetStore: data,
			SMI:      func(context.Context, []string) (string, error) { return "cards of " + name, nil },
			Accounts: accounts.Open(filepath.Join(w.TempDir(), "accounts.json"), w.directory(), slog.New(slog.DiscardHandler)),
			GPUs:     meter.HoldersGPUs, Audit: h.Audit, Logger: slog.New(slog.DiscardHandler),
			Usage:       meter,
			Disks:       h.Node.Cfg.Disks,
			AdmittedDir: w.TempDir(), BuiltFile: filepath.Join(w.TempDir(), "built.json"),
		},
		Version: "test", Raft: w.Raft, Members: fakeMembers{h}, Files: store,
		Peer: w.Peer, Alive: gossiped{w}.Alive, Machines: w.Machines, Caller: w.caller, PlanPreemption: h.Node.PlanPreemption,
		TestGPUs: func(_ context.Context, by fleet.Caller) []protocol.GPUStep {
			return []protocol.GPUStep{{Host: h.ID, Detail: by.Name}}
		},
		Contents: survey.NewContents(h.Docker, h.Node.Cfg.Disks), Load: w.findLoad,
		HostReport: func(context.Context) protocol.HostReport { return protocol.HostReport{Name: h.ID} },
		Checks: func(context.Context, bool) protocol.Checks {
			return protocol.Checks{Complaints: []protocol.Complaint{}}
		},
	})
	running.Go(func() { mover.Run(ctx) })
	running.Go(func() { h.Node.Run(ctx, func(context.Context) bool { return true }) })
	running.Go(func() { h.API.Run(ctx) })
	h.Client = serve(ctx, &running, h.API)
	local := http.NewServeMux()
	local.Handle("/rpc/image/", mover.Handler())
	local.Handle("/rpc/files/", store.Handler())
	local.Handle("/rpc/dataset/", data.Handler())
	local.Handle("/", h.API.ForNodes())
	h.Peers = serve(ctx, &running, local)
	w.Cleanup(func() {
		h.Twin.Unhang()
		cancel()
		h.Client.CloseIdleConnections()
		h.Peers.CloseIdleConnections()
		h.Docker.Close()
		h.Audit.Close()
		running.Wait()
		time.Sleep(time.Second) // net/http waits that long after a request whose body it did not read
	})
	w.Mu.Lock()
	defer w.Mu.Unlock()
	w.Hosts = append(w.Hosts, h)
}

// Host returns the host with the ID, such as id-n1. It panics if there is none.
func (w *World) Host(id string) *Host {
	w.Mu.Lock()
	defer w.Mu.Unlock()
	return w.Hosts[slices.IndexFunc(w.Hosts, func(h *Host) bool { return h.ID == id })]
}

// Settle waits until all nodes have reported what their engines have.
func (w *World) Settle() {
	time.Sleep(5 * time.Second)
	synctest.Wait()
}

// Peer returns the transport to another node, as its peers use it.
func (w *World) Peer(id string) http.RoundTripper {
	if !(gossiped{w}).Alive(id) {
		return Unplugged{}
	}
	return w.Host(id).Peers
}

// caller returns the caller of all requests.
func (w *World) caller(*http.Request) (fleet.Caller, error) {
	w.Mu.Lock()
	defer w.Mu.Unlock()
	if w.Caller == nil {
		return fleet.Caller{}, errors.New("a client certificate of this cluster is needed")
	}
	return *w.Caller, nil
}

// serve runs an HTTP server until ctx ends, and returns a transport that leads to it.
func serve(ctx context.Context, running *sync.WaitGroup, handler http.Handler) *http.Transport {
	pipe := enginetest.Listen()
	s := &http.Server{Handler: handler, ErrorLog: slog.NewLogLogger(slog.DiscardHandler, slog.LevelDebug)}
	running.Go(func() { s.Serve(pipe) })
	running.Go(func() { <-ctx.Done(); s.Close() })
	return &http.Transport{DialContext: dialer(pipe)}
}

func dialer(pipe *enginetest.Pipe) func(ctx context.Context, _, _ string) (net.Conn, error) {
	return func(ctx context.Context, _, _ string) (net.Conn, error) { return pipe.Dial(ctx) }
}

// silentFormers lets only a job leave its host before its first run, which needs no answer from there.
type silentFormers struct{ host.Formers }

func (silentFormers) Answers(string) bool { return false }

// gossiped is what the nodes know of one another apart from the ledger.
type gossiped struct{ w *World }

func (g gossiped) Alive(id string) bool {
	g.w.Mu.Lock()
	defer g.w.Mu.Unlock()
	return !g.w.Down[id]
}

func (w *World) findLoad(id string) (gossip.Load, bool) {
	w.Mu.Lock()
	defer w.Mu.Unlock()
	for _, h := range w.Hosts {
		if l := h.load.Load(); h.ID == id && l != nil && !w.Down[id] {
			return *l, true
		}
	}
	return gossip.Load{}, false
}

func (g gossiped) Load(string) sched.Load { return sched.Load{} }

func (g gossiped) Bring(ctx context.Context, id, image, name string, purpose disk.Purpose) error {
	return g.w.Host("id-n1").API.Images.CopyImageFor(ctx, id, image, name, purpose)
}

func (g gossiped) HasImage(ctx context.Context, id, ref string) bool {
	return g.w.Host("id-n1").API.HasImage(ctx, id, ref)
}

// fakeRaft is a raft that n1 leads. It notes what it is asked to do.
type fakeRaft struct{ Voters, Did []string }

func (r *fakeRaft) Status() consensus.Status {
	return consensus.Status{ID: "id-n1", Leader: "id-n1", State: "Leader", Term: 3, Voters: r.Voters}
}

func (r *fakeRaft) Servers() []consensus.Server {
	return []consensus.Server{{ID: "id-n1", Role: "leader"}, {ID: "id-n2", Role: "nonvoter"}}
}

func (r *fakeRaft) TransferLeadership(_ context.Context, id string) error {
	r.Did = append(r.Did, "transfer to "+id)
	return nil
}

func (r *fakeRaft) Snapshot(context.Context) error {
	r.Did = append(r.Did, "snapshot")
	return nil
}

// fakeMembers are the members of a cluster that never change.
type fakeMembers struct{ h *Host }

// WarnOfLeave has no warnings.
func (fakeMembers) WarnOfLeave(context.Context) []string { return nil }

func (fakeMembers) Leave(context.Context, string, bool) error {
	return errors.New("hosts of a test do not leave")
}
func (fakeMembers) RootCerts() []byte                        { return []byte("the CA") }
func (fakeMembers) NewToken() (text, hash string, err error) { return "the token", "its hash", nil }

func (m fakeMembers) Rotate(ctx context.Context, kind ledger.Secret, by string) error {
	_, _, err := m.h.Replica.Propose(ctx, ledger.Command{Rotate: &ledger.Rotate{Kind: kind, ID: "r1", Data: "d", By: by}})
	return err
}

func (fakeMembers) NodeKeys(context.Context) []protocol.NodeKeys {
	return []protocol.NodeKeys{{Node: "n2", Waits: []string{string(ledger.GossipKey)}}, {Node: "n1"}}
}

// Idle returns an API without a cluster or an engine, for tests of its table.
func Idle(t testing.TB) *api.API {
	docker, err := engine.New(engine.Config{Dial: func(context.Context) (net.Conn, error) { return nil, errors.New("there is no engine") }})
	if err != nil {
		t.Fatal(err)
	}
	return api.New(fleet.Config{Config: local.Config{Self: "n1", Engine: docker, Logger: slog.New(slog.DiscardHandler)}})
}
