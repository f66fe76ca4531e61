package checkup

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"ddocker/agent/link"
	"ddocker/consensus/ledger"
	"ddocker/doctor"
	"ddocker/doctor/probe"
	"ddocker/internal/clock"
	"ddocker/machine/disk"
	"ddocker/machine/engine"
	"ddocker/machine/engine/archive"
	"ddocker/machine/engine/survey"
	"ddocker/network/firewall"
	"ddocker/network/mesh"
	"ddocker/node/gpus"
	"ddocker/node/host"
	"ddocker/node/networks"
	"ddocker/protocol"
)

const (
	// firstLook leaves a machine that boots the time to start its engine and to mount its directories.
	firstLook = time.Minute
	lookEvery = 10 * time.Minute
	// trialTime is how long a look waits for a new trial of the toolkit.
	trialTime = 4 * time.Second
)

// Checkup looks after one host. It is safe for concurrent use.
type Checkup struct {
	// Webhooks returns [doctor.Facts.Webhooks]. It must be set before the first look.
	Webhooks func() []string
	// Uncopied returns [doctor.Facts.Uncopied], and must be set likewise.
	Uncopied func() map[disk.Purpose][]string
	// UnknownBackups returns [doctor.Facts.UnknownBackups], likewise.
	UnknownBackups func() []string
	// UnknownDatasets returns [doctor.Facts.UnknownDatasets], likewise.
	UnknownDatasets func(context.Context) []string
	// ArchiveDamage and LostBases return these [doctor.Facts], likewise.
	ArchiveDamage func(ctx context.Context, isRequested bool) map[string]archive.Damage
	LostBases     func(context.Context) map[string][]string
	// SumByOwner returns [doctor.Disk.Owners], likewise.
	SumByOwner func(survey.Content) []protocol.DiskRow

	links      *link.Links
	gpus       *gpus.Inventory
	networks   *networks.Networks
	mesh       *mesh.Mesh
	startFault func() string
	machine    *probe.Machine
	born       time.Time

	settingsFile sync.Mutex // held while [link.SeenSettingsFile] is compared and replaced

	looking host.Mutex // held during a look; guards round
	round   int
	last    atomic.Pointer[result] // never nil
}

// result is the outcome of a look. It is never changed.
type result struct {
	report doctor.Report
	own    protocol.Checks
}

// New returns a Checkup that has not looked yet. StartFault returns why the engine starts no containers, or "".
// Mesh and machine are nil if the machine is simulated.
func New(links *link.Links, inventory *gpus.Inventory, networks *networks.Networks, mesh *mesh.Mesh, startFault func() string, machine *probe.Machine) *Checkup {
	c := &Checkup{links: links, gpus: inventory, networks: networks, mesh: mesh, startFault: startFault, machine: machine, born: time.Now(), looking: make(host.Mutex, 1)}
	c.last.Store(&result{own: protocol.Checks{Names: doctor.Names(), Complaints: []protocol.Complaint{}}})
	return c
}

// Run looks at the host from time to time, until ctx ends.
func (c *Checkup) Run(ctx context.Context) {
	var watching sync.WaitGroup
	defer watching.Wait()
	watching.Go(func() { c.watchSettingsFile(ctx) })

	pause := firstLook
	if ledger.See(c.links.Log, (*ledger.Ledger).NodeCount) > maxNeighbours {
		pause += rand.N(lookEvery) // many hosts that start together must not all try the network at once
	}
	for ; clock.Sleep(ctx, pause); pause = lookEvery {
		c.look(ctx, false)
	}
}

// Own returns what the last look found wrong with this host, and with its ways to others. The caller
// must not change it.
func (c *Checkup) Own() protocol.Checks { return c.last.Load().own }

// Notice takes an event of the engine. It does not block.
func (c *Checkup) Notice(e engine.Event) {
	if c.machine == nil {
		return
	}
	c.machine.Notice(e, func() (kill doctor.Kill) {
		c.links.Log.View(func(l *ledger.Ledger) {
			if t, refusal := l.Resolve(e.ID); refusal == nil {
				kill.Owner, kill.Placed = t.Owner(), t.Placement != nil
				kill.AutoRemove = kill.Placed && t.Placement.AutoRemove
			}
		})
		return kill
	})
}

// look replaces the last result, unless ctx ends first. Callers that come during a look share it.
func (c *Checkup) look(ctx context.Context, isRequested bool) {
	before := c.last.Load()
	if c.looking.Acquire(ctx) != nil {
		return
	}
	defer c.looking.Release()
	if c.last.Load() != before {
		return
	}
	cluster := c.cluster()
	f := c.gather(ctx, neighbours(cluster, c.round), isRequested)
	if ctx.Err() != nil {
		return
	}
	c.round++
	c.correctOwners(f)
	for i, d := range f.Disks {
		if d.Engine && d.Tight() {
			f.Disks[i].Owners = c.SumByOwner(d.Content)
		}
	}
	now := &result{report: doctor.Report{Traits: f.Traits, Looked: f.Now, Paths: f.Paths}}
	now.report.Complaints, now.report.Notes = doctor.SplitNotes(doctor.JudgeHost(f))
	cluster.Self.Report = &now.report
	now.own = doctor.JudgeCluster(cluster)
	now.own.Hosts, now.own.Looked, now.own.Notes = 1, f.Now, nil
	now.own.Complaints = slices.DeleteFunc(now.own.Complaints, func(x protocol.Complaint) bool {
		return x.Host != f.Name && x.Check != "port" // a host cannot see that its own port is closed
	})
	c.last.Store(now)
	for _, x := range now.own.Complaints {
		if !slices.Contains(before.own.Complaints, x) {
			c.links.Cfg.Logger.Warn(`a check fails: "ddocker doctor" says what to do`, "check", x.Check, "host", x.Host, "problem", x.Problem)
		}
	}
}

// gather returns the facts of this host, and gives each of the others the traits that it has told.
func (c *Checkup) gather(ctx context.Context, others []*doctor.Host, isRequested bool) *doctor.Facts {
	f := &doctor.Facts{
		Name: c.links.Cfg.Name, Now: time.Now(), GPUs: c.gpus.Cfg.Machine.GPUs(), Paths: make([]doctor.Path, len(others)),
		CertificateEnd: c.links.ID.NotAfter(), CertificateLife: c.links.Cfg.CertificateLife, Unread: map[string]string{},
	}
	f.IsRequested = isRequested
	c.links.Log.View(func(l *ledger.Ledger) {
		f.DiskRule.Buffer = l.Settings().Buffer.Disk
		if self := l.Node(c.gpus.Cfg.ID); self.DiskShortage() != "" {
			f.FullDisk = *self.FullDisk
		}
		f.DrainedGPUs = l.Node(c.gpus.Cfg.ID).ListDrainedGPUs()
	})
	f.Registered, _ = c.gpus.Registered()
	for _, g := range f.GPUs.GPUs {
		if g.SeemsLeaked() && c.gpus.HasLeak(g.UUID) { // the reading may be newer than the verdict
			f.Leaks = append(f.Leaks, doctor.Leak{GPU: g, IsOverused: c.gpus.IsOverused(g.UUID)})
		}
	}
	f.Webhooks, f.Uncopied = c.Webhooks(), c.Uncopied()
	var all sync.WaitGroup
	all.Go(func() { f.SettingsEdit = c.findSettingsEdit() })
	all.Go(func() { f.UnknownBackups = c.UnknownBackups() })
	all.Go(func() { f.UnknownDatasets = c.UnknownDatasets(ctx) })
	all.Go(func() { f.ArchiveDamage, f.LostBases = c.ArchiveDamage(ctx, isRequested), c.LostBases(ctx) })
	var unread error
	var rules *firewall.Host
	var tunnels map[string]*doctor.Path
	defer func() {
		if all.Wait(); unread != nil {
			f.Unread["relay-rules"] = "port relays use the firewall rules that they read last, or refuse all clients if they have read none: " + unread.Error()
		}
		if f.Spread.Rules = rules; f.EngineSilent || f.EngineStalls {
			f.Spread.Failure = "" // that is the cause
		}
		for i := range f.Paths {
			if p, through := &f.Paths[i], tunnels[f.Paths[i].To]; through != nil {
				p.TunnelSilent, p.TunnelLoses = through.TunnelSilent, through.TunnelLoses
			}
		}
	}()
	all.Go(func() {
		f.Relays, unread = c.gatherRelays(ctx, others)
		if rules = f.Relays.Rules; len(f.Relays.Networks) == 0 && len(others) > 0 {
			rules, _ = c.readFirewall(ctx) // without them, the tunnel's pings still show a closed port
		}
	})
	f.Exposure = c.networks.Exposure()
	all.Go(func() { f.Spread, tunnels = c.gatherSpread(ctx, others) })
	for i, h := range others {
		all.Go(func() { f.Paths[i], h.Report = c.try(ctx, h) })
	}
	if f.EngineSilent = c.gpus.Cfg.Engine.Ping(ctx) != nil; !f.EngineSilent {
		all.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, trialTime)
			defer cancel()
			found := c.gpus.FindToolkitFaults(ctx)
			f.Toolkit, f.SomeGiven, f.NoToolkit, f.CDI, f.Describe = found.Unavailable, !found.All, found.Missing, found.CDI, found.Remedy
		})
	}
	if c.machine != nil {
		c.machine.Gather(ctx, f, c.gpus.MountsElsewhere())
	}
	if f.StartFault = c.startFault(); f.EngineStalls {
		c.gpus.Cfg.Engine.Doubt()
	}
	return f
}
