package agent

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"syscall"

	"ddocker/agent/checkup"
	"ddocker/agent/link"
	"ddocker/agent/membership"
	"ddocker/api"
	"ddocker/api/fleet"
	"ddocker/api/local"
	"ddocker/consensus"
	"ddocker/consensus/ledger"
	"ddocker/doctor/probe"
	"ddocker/doctor/selftest"
	"ddocker/gossip"
	"ddocker/gossip/silence"
	"ddocker/internal/durable"
	"ddocker/machine/accounts"
	"ddocker/machine/dataset"
	"ddocker/machine/disk"
	"ddocker/machine/engine"
	"ddocker/machine/engine/archive"
	"ddocker/machine/engine/survey"
	"ddocker/machine/engine/witness"
	"ddocker/machine/files"
	"ddocker/machine/gpu"
	"ddocker/machine/image"
	"ddocker/machine/image/store"
	"ddocker/machine/usage"
	"ddocker/network/mesh"
	"ddocker/network/relay"
	"ddocker/node"
	"ddocker/node/host"
	"ddocker/protocol"
	"ddocker/sched"
	"ddocker/trust/audit"
	"ddocker/trust/identity"
)

// agent has all parts of the program. Only this package knows them all.
type agent struct {
	accounts *accounts.Book
	*link.Links
	members *membership.Membership
	engine  *engine.Engine
	gpus    *gpu.Reader
	library *store.Library
	mover   *image.Mover
	files   *files.Store
	archive *archive.Archive
	data    *dataset.Store
	node    *node.Node
	disks   *disk.Monitor
	room    *disk.Room
	checkup *checkup.Checkup
	tester  *selftest.Tester
	api     *api.API
	audit   *audit.Log
	gate    upgradeGate
	waiting waiting
	ready   chan struct{} // closed by becomeReady

	machines  *silence.Watch
	relayGate *relay.Gate
	mesh      *mesh.Mesh // nil if the machine is simulated
	endMesh   func() error
}

// runAgent runs an agent until ctx ends, the node leaves the cluster, or a part fails without which
// the agent cannot continue.
func runAgent(ctx context.Context, cfg link.Config) error {
	if err := cfg.Complete(ctx); err != nil {
		return err
	}
	a, err := buildOrRejoin(ctx, cfg)
	if err == nil {
		err = a.run(ctx)
	}
	if errors.Is(err, syscall.ENOSPC) {
		err = fmt.Errorf("%w: free some space on the disk of %s and start the agent again; containers keep running", err, cfg.DataDir)
	}
	return err
}

// buildOrRejoin builds the agent. If the node was removed while its agent was off, it tries again:
// the second attempt joins the cluster if the user has given a new token.
func buildOrRejoin(ctx context.Context, cfg link.Config) (*agent, error) {
	a, err := newAgent(ctx, cfg)
	if p := membership.AsDeparture(err); p != nil && !link.FileExists(cfg.DataDir, membership.FileParted) {
		if err := membership.RecordRemoval(&cfg, p); err != nil {
			return nil, err
		}
		a, err = newAgent(ctx, cfg)
	}
	if membership.AsDeparture(err) != nil {
		if err := dismantleLeft(&cfg); err != nil {
			cfg.Logger.Warn("cannot remove the devices of multi-host networks", "err", err)
		}
		if _, err := handBackOffline(ctx, &cfg); err != nil {
			cfg.Logger.Error(notHandedBack, "err", err)
		}
	}
	return a, err
}

// newAgent builds all parts of the agent, without running them.
func newAgent(ctx context.Context, cfg link.Config) (*agent, error) {
	if cfg.MaxFiles == 0 {
		cfg.MaxFiles = descriptors()
	}
	if cfg.PeerUser == nil {
		cfg.PeerUser = peerUser
	}
	if cfg.Directory == nil {
		cfg.Directory = accounts.System()
	}
	if err := membership.CheckDeparture(&cfg); err != nil {
		return nil, err
	}
	if err := os.MkdirAll(filepath.Join(cfg.DataDir, membership.DirRaft), 0o700); err != nil {
		return nil, err
	}
	if cfg.Stores == nil {
		stores, err := consensus.OpenStores(filepath.Join(cfg.DataDir, membership.DirRaft), cfg.Logger)
		if err != nil {
			return nil, errors.Join(err, setAsideIdentity(cfg.DataDir, err))
		}
		cfg.Stores = stores
	}
	// The stores' lock keeps other agents out, and this one has written no file yet.
	if err := durable.RemoveUnfinished(cfg.DataDir); err != nil {
		cfg.Logger.Warn("cannot remove the files that a crash has left unfinished", "err", err)
	}
	id, err := membership.LoadOrJoin(ctx, &cfg)
	if err != nil {
		return nil, errors.Join(err, cfg.Stores.Close())
	}
	links := &link.Links{Cfg: cfg, ID: id, Peers: link.LoadPeers(cfg.DataDir)}
	a := &agent{Links: links, members: membership.New(links), ready: make(chan struct{}), waiting: newWaiting()}
	if err := a.build(ctx); err != nil {
		return nil, errors.Join(err, cfg.Stores.Close())
	}
	return a, nil
}

// setAsideIdentity moves a node's identity to where its damaged log is. Under its old ID, the node
// could vote twice in the same term.
func setAsideIdentity(dir string, err error) error {
	var damaged *consensus.DamagedError
	if !errors.As(err, &damaged) {
		return nil
	}
	return os.Rename(filepath.Join(dir, link.TLSDir), filepath.Join(damaged.Aside, link.TLSDir))
}

func (a *agent) build(ctx context.Context) (err error) {
	if a.members.Secrets, err = membership.LoadSecrets(a.Cfg.DataDir); err != nil {
		return err
	}
	if a.audit, err = audit.Open(filepath.Join(a.Cfg.DataDir, dirAudit)); err != nil {
		return err
	}
	a.accounts = accounts.Open(filepath.Join(a.Cfg.DataDir, fileAccounts), a.Cfg.Directory, a.Cfg.Logger)
	a.members.Seeds = a.members.FindSeeds(ctx)
	if err := a.members.Introduce(ctx); err != nil {
		return errors.Join(err, a.audit.Close())
	}
	if err := a.members.CheckJoinFlags(ctx); err != nil {
		return errors.Join(err, a.audit.Close())
	}
	a.Transport = a.NewTransport()
	if err := a.buildEngine(); err != nil {
		return err
	}
	tcp, err := link.BatchedNetwork{Network: a.Cfg.Net, Pieces: &a.Buffers}.Listen(a.Cfg.Listen)
	if err != nil {
		return err
	}
	udp, err := a.Cfg.Net.ListenPacket(a.Cfg.Listen)
	if err != nil {
		return errors.Join(err, tcp.Close())
	}
	a.Port = identity.NewPort(tcp, a.ID, limitsOf(a.Cfg.MaxFiles).handshakes)
	if err := errors.Join(a.buildGossip(udp), a.buildLog()); err != nil {
		return errors.Join(err, tcp.Close(), udp.Close())
	}
	a.buildDisks()
	a.buildImages()
	a.buildFiles(a.archive.Disks())
	a.buildNode()
	return a.members.FoundLog(ctx)
}

func (a *agent) buildGossip(udp net.PacketConn) (err error) {
	a.Gossip, err = gossip.New(gossip.Config{
		ID: a.ID.NodeID(), Name: a.Cfg.Name, Version: a.Cfg.Version,
		Cluster: a.ID.Cluster(), Keys: a.members.Secrets.Keys(),
		Advertise: netip.MustParseAddrPort(a.Cfg.Advertise),
		Packets:   udp, Streams: a.Port.Listener(identity.ProtoGossip),
		Dial: func(ctx context.Context, addr string) (net.Conn, error) {
			return link.DialTLS(ctx, a.Cfg.Net, addr, a.ID.Client(identity.ProtoGossip, ""))
		},
		Seeds:  func() []string { return append(a.Peers.Addresses(), a.members.Seeds...) },
		Missed: func(id string) { a.machines.DoubtFirst(id) }, Warned: func(id string) { a.machines.Doubt(id) },
		Logger: a.Cfg.Logger,
	})
	return err
}

func (a *agent) buildLog() (err error) {
	a.Log, err = consensus.Open(consensus.Config{
		ID: a.ID.NodeID(), Stores: a.Cfg.Stores,
		Address: func() string { return a.Cfg.Advertise },
		Streams: a.Port.Listener(identity.ProtoRaft),
		Dial: func(ctx context.Context, id, _ string) (net.Conn, error) {
			return a.Dial(ctx, identity.ProtoRaft, id)
		},
		Resolve: a.AddressOf, Forward: a.forward, Members: a.Members, CheckHeirs: a.members.CheckHeirs,
		Logger: a.Cfg.Logger, Crash: a.Cfg.Crash, Level: a.Cfg.Level,
	})
	if err == nil {
		a.ID.Refuse(a.members.CheckPeer)
	}
	return err
}

func (a *agent) buildNode() {
	m := a.Cfg.Machine
	smi := func(context.Context, []string) (string, error) { return "", gpu.ErrNoGPU }
	var outgoing engine.PortRange
	var isShuttingDown func(context.Context) bool
	if m == nil {
		isShuttingDown = witness.IsShuttingDown
		outgoing = engine.OutgoingPorts("/proc")
		a.gpus = gpu.New(gpu.Config{Dir: filepath.Join(a.Cfg.DataDir, "gpu-faults"), Drained: a.drained})
		own := &machine{gpus: a.gpus, topology: readTopology("/sys/devices/system")}
		m, smi = own, func(ctx context.Context, args []string) (string, error) { return own.SMI(ctx, a.Cfg.Name, args) }
	}
	meter := usage.NewMeter(filepath.Join(a.Cfg.DataDir, dirUsage), a.ID.NodeID(), a.Log.View, m.GPUs, a.engine, a.Cfg.Logger)
	var spreading host.Spreading
	spreading, a.endMesh = a.buildMesh()
	a.buildMachines(spreading)
	a.node = node.New(host.Config{
		ID: a.ID.NodeID(), Name: a.Cfg.Name, Address: a.Cfg.Advertise, Version: a.Cfg.Version, Key: a.ID.Key(),
		Log: a.Log, Changed: a.Log.Changed, Engine: a.engine, Peers: clusterPeers{a}, Machine: m, OutgoingPorts: outgoing, ReportLoad: a.Gossip.SetLoad, Logger: a.Cfg.Logger,
		Started:  func(ctx context.Context, container string) { a.api.Containers.CheckStarted(ctx, container) },
		Missed:   func() { a.api.Containers.CheckAgain() },
		Watching: func() { a.api.Containers.CheckAgain(); meter.NoticeGap(); a.disks.NoteRestart() },
		Event:    func(e engine.Event) { a.checkup.Notice(e); meter.Notice(e) },
		Peak:     meter.Peak, Work: meter.Work, ListUnused: meter.ListUnused, IsStarved: meter.IsStarved, IsShuttingDown: isShuttingDown,
		About:   func(ctx context.Context) string { return a.api.Hosts.About(ctx) },
		Leads:   a.Log.IsLeader,
		Formers: formerHosts{a},
		Admit:   a.admit,
		CheckStart: func(ctx context.Context, container string, cause ledger.Occasion) error {
			if err := a.api.Containers.CheckStart(ctx, container, cause); err != nil {
				return err
			}
			return a.node.Networks.CheckExposure(ctx, container)
		},
		PrepareStart: func(ctx context.Context, container string) (func(), error) {
			return a.api.Containers.PrepareStart(ctx, container)
		},
		Activities: func(ctx context.Context, node string) (map[string]protocol.Activity, error) {
			return a.api.Activities(ctx, node)
		},
		TellHalt: a.tellHalt, Machines: a.machines, Preempted: a.recordPreemption, Expired: a.recordExpiry, FailedOver: a.recordFailover, StopsFile: filepath.Join(a.Cfg.DataDir, membership.FileStops),
		WhyUnstartable: func(ctx context.Context, p *ledger.Placement) string { return a.api.Containers.WhyUnstartable(ctx, p) },
		Relay:          a.buildRelay(), Spreading: spreading,
		Images: a.mover, Library: a.library, Disks: a.disks, Room: a.room,
		Files: a.files, Archive: a.archive, ArchivesAll: a.Cfg.ArchivesAll, Datasets: a.data, HasLeader: a.hasLeader,
		DatasetsFile: filepath.Join(a.Cfg.DataDir, fileDatasets), CommitDir: filepath.Join(a.Cfg.DataDir, dirCommits),
		CheckDataset: func(ctx context.Context, node, id string) error { return a.api.CheckDataset(ctx, node, id) },
		BringDataset: func(ctx context.Context, node, id string, purpose disk.Purpose) error {
			return a.api.BringDataset(ctx, node, id, purpose)
		},
		Crash: a.Cfg.Crash,
	})
	contents := survey.NewContents(a.engine, a.disks)
	contents.MeasureScratch = dataset.MeasureLayers
	a.buildCheckup(contents)
	a.api = api.New(fleet.Config{
		Config: local.Config{
			Self: a.ID.NodeID(), Name: a.Cfg.Name, Log: a.Log, Engine: a.engine, Socket: a.Cfg.Socket,
			Node: a.node, Images: a.node.Images, ImageIDs: a.library, Accounts: a.accounts,
			Datasets: a.node.Datasets, DatasetStore: a.data,
			SMI: smi, GPUs: meter.HoldersGPUs, Audit: a.audit, Logger: a.Cfg.Logger, Crash: a.Cfg.Crash,
			BootMounts:  func() []string { return probe.ListBootMounts(networkTypes) },
			AdmittedDir: filepath.Join(a.Cfg.DataDir, dirAdmitted),
			BuiltFile:   filepath.Join(a.Cfg.DataDir, membership.FileBuilt),
			BuildKey:    a.members.Secrets.BuildKey(),
			SSHDir:      "/etc/ssh",
			Usage:       meter,
			Disks:       a.disks,
			Archive:     a.archive,
		},
		Version: a.Cfg.Version, Raft: a.Log, Members: keepingMember{a.members, a}, Checks: a.checkup.All, OwnChecks: a.checkup.Own,
		Peer:  func(id string) http.RoundTripper { return link.NodeTransport{Transport: a.Transport, ID: id} },
		Alive: a.Alive, Machines: a.machines, Caller: a.caller, NoticesFile: filepath.Join(a.Cfg.DataDir, membership.FileNotices),
		PlanPreemption: a.node.PlanPreemption, Files: a.files, ExecsDir: filepath.Join(a.Cfg.DataDir, membership.DirExecs),
		TestGPUs: a.testGPUs, HostReport: a.reportHost, Contents: contents, Load: a.Gossip.Load, Wait: a.describeWait,
	})
}

// clusterPeers is what package node needs of the other nodes.
type clusterPeers struct{ *agent }

// Alive reports whether a node should answer, according to gossip and to the latest request to it.
func (p clusterPeers) Alive(id string) bool { return p.agent.Alive(id) && p.api.Reachable(id) }

// Load returns the latest load that a node has reported.
func (p clusterPeers) Load(id string) sched.Load {
	l, _ := p.Gossip.Load(id)
	free, _ := l.Disk()
	return sched.Load{CPU: int(l.CPUPercent), Memory: int(l.MemoryPercent), FreeDisk: free}
}

// HasImage asks a node whether it has an image.
func (p clusterPeers) HasImage(ctx context.Context, id, ref string) bool {
	return p.api.HasImage(ctx, id, ref)
}

// Bring makes a node copy an image to itself.
func (p clusterPeers) Bring(ctx context.Context, id, imageID, name string, purpose disk.Purpose) error {
	return p.api.Images.CopyImageFor(ctx, id, imageID, name, purpose)
}
