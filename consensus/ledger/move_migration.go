package ledger

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"ddocker/sched"
)

// A container migrates with its files. It stays its source's until all of them are on the target's disk, and both of its
// places are held until the migration ends. So the container can go back to its source at every stage.

// maxMigrations is how many containers may migrate at a time.
const maxMigrations = 256

// MigrationStage is how far a migration has come.
type MigrationStage string

// The stages, in their order. The target proposes all but the third and the fourth.
const (
	MigrationCopying  MigrationStage = "copying"  // the target copies the files; the container may run
	MigrationCopied   MigrationStage = "copied"   // little is left to copy
	MigrationStopping MigrationStage = "stopping" // the source stops the container, and starts it no more
	MigrationStopped  MigrationStage = "stopped"  // the target copies the rest
	MigrationSwitched MigrationStage = "switched" // the placement is the target's, which makes the new container
	MigrationArrived  MigrationStage = "arrived"  // the new container is confirmed, with all files
	MigrationDone     MigrationStage = "done"     // the target has seen it since; this stage is not stored
)

func (s MigrationStage) order() int {
	return slices.Index([]MigrationStage{
		MigrationCopying, MigrationCopied, MigrationStopping, MigrationStopped, MigrationSwitched, MigrationArrived, MigrationDone,
	}, s)
}

// Migration is a container's move with its files, to another host or to another size. It is never modified.
type Migration struct {
	// ID is the log index at which it began.
	ID    uint64         `json:"id"`
	Stage MigrationStage `json:"stage"`
	// By is the user who asked for it.
	By string `json:"by,omitempty"`
	// Other is the target's side until the switch, and the source's from then on.
	Other Side `json:"other"`
	// Volumes are those whose files travel.
	Volumes []MountedVolume `json:"volumes,omitempty"`
	// Renamed has the engines' new names of those that a displaced container keeps, by their names on the source.
	Renamed map[string]string `json:"renamed,omitempty"`
	// Start says that the container is started on the target in any case, and Ran that the source had to stop it.
	// Halted says that a user has stopped it, and has not asked for a start since: see [Placement.ShouldRun].
	Start  bool `json:"start,omitempty"`
	Ran    bool `json:"ran,omitempty"`
	Halted bool `json:"halted,omitempty"`
	// Drain says that an [Evacuation] has begun it. Early says that the container ran then. It runs on until that is due.
	Drain bool `json:"drain,omitempty"`
	Early bool `json:"early,omitempty"`
	// Started is when the old container was last started, as its engine writes it; empty if never.
	Started string `json:"started,omitempty"`
	// End is how that run has ended.
	End *End `json:"end,omitempty"`
	// Restore is set if the files come from a backup.
	Restore *ContainerRestore `json:"revival,omitempty"`
}

// Side is what a placement has on one of the nodes of its migration.
type Side struct {
	Node      string        `json:"node"`
	Container string        `json:"container,omitempty"`
	Type      string        `json:"type,omitempty"`
	Request   sched.Request `json:"request"`
	// Place is as [Placement.Place], and Holds says that it is held. Otherwise Kept has the ports of the resting container.
	Place sched.Grant     `json:"place"`
	Holds bool            `json:"holds,omitempty"`
	Kept  []sched.Binding `json:"kept,omitempty"`
}

// MountedVolume is a volume by its name on the source, and the path at which the container mounts it.
type MountedVolume struct {
	Name string `json:"name"`
	At   string `json:"at"`
	// Stays says that another container mounts it, which the ledger may not know. It is set from level 21 on.
	Stays bool `json:"stays,omitempty"`
}

// Migrated says how a placement's latest migration has ended.
type Migrated struct {
	ID uint64 `json:"id"`
	// From and To are the names of the hosts.
	From string    `json:"from"`
	To   string    `json:"to"`
	By   string    `json:"by,omitempty"`
	At   time.Time `json:"at"`
	// Drain is as in Migration.
	Drain bool `json:"drain,omitempty"`
	// End is how the container had last ended when it moved. Its new engine does not know that.
	End *End `json:"end,omitempty"`
	// Started is as in Migration, from level 17 on. A container that shows this start has not been started since.
	Started string `json:"started,omitempty"`
	// Why says why it was aborted. It is empty if the container has arrived.
	Why string `json:"why,omitempty"`
	// Resumed says that it was a failover, which was taken back: see [Retire.Resume].
	Resumed bool `json:"resumed,omitempty"`
}

// Migrate begins a migration to the first of the candidates that can take the container. Its own node may be one of
// them. Capacity is held there if the container has its place, or is to be started. The result has the Migration.
type Migrate struct {
	Placement string `json:"placement"`
	// Container is the one that the proposer has examined.
	Container  string   `json:"container"`
	Candidates []string `json:"candidates"`
	// Request and Type replace those of the placement, which keeps its ports.
	Request sched.Request `json:"request"`
	Type    string        `json:"type,omitempty"`
	// The others are as in Migration. Of the volumes, it keeps those for which [Ledger.Travels].
	By      string          `json:"by,omitempty"`
	Volumes []MountedVolume `json:"volumes,omitempty"`
	Start   bool            `json:"start,omitempty"`
	Early   bool            `json:"early,omitempty"`
	// Round is set by an [Evacuation]. The command is refused if that round is over.
	Round uint64 `json:"round,omitempty"`
}

// Relocation lets a queued container be dispatched to other nodes, to which it then migrates.
type Relocation struct {
	Nodes []string `json:"nodes"`
	// The others are as in Migrate.
	Request sched.Request   `json:"request"`
	By      string          `json:"by,omitempty"`
	Volumes []MountedVolume `json:"volumes,omitempty"`
	// Unasked says that it comes from an [AllowRelocation].
	Unasked bool `json:"unasked,omitempty"`
}

// IsMigrating reports whether the placement, which may be nil, has a Migration.
func (p *Placement) IsMigrating() bool { return p != nil && p.Migration != nil }

// HasReached reports whether the placement, which may be nil, has a Migration at this stage or a later one.
func (p *Placement) HasReached(stage MigrationStage) bool {
	return p.IsMigrating() && p.Migration.Stage.order() >= stage.order()
}

// IsFrozen reports whether a migration is so far that the container must not be started or changed. P may be nil.
func (p *Placement) IsFrozen() bool { return p.HasReached(MigrationStopping) }

// WasResumed reports whether the placement, which may be nil, was last dispatched by the end of its migration, or for a remount.
func (p *Placement) WasResumed() bool {
	return p.WasStoppedForRemount() || p != nil && p.Migrated != nil && p.Woke.Equal(p.Migrated.At)
}

// HidesRecreate reports whether a move or a remount recreates the container, or has done so. Clients still see one container,
// with its own name and past. P may be nil.
func (p *Placement) HidesRecreate() bool {
	return p != nil && (p.IsMigrating() || p.Migrated != nil || p.NeedsRemount() || p.Remounted != nil)
}

// IsPausedByMove reports whether the placement, which may be nil, has been stopped by a migration or remount, or is about to be,
// and will be started without a client.
func (p *Placement) IsPausedByMove() bool {
	if p.IsFrozen() {
		return p.Migration.Ran && p.ShouldRun()
	}
	return p.Dispatched() && p.WasResumed() && p.Start != StartDue
}

// CheckUnpaused refuses a removal without force between the end of a container's migration and its start.
func (l *Ledger) CheckUnpaused(container string) error {
	if t, _ := l.Resolve(container); t.Placement.IsPausedByMove() && !t.Placement.IsFrozen() {
		return refuse(Conflict, `cannot remove container %s on host %s: it is restarting after a move or restore: first run "ddocker stop %s"`, t.Name, l.NodeName(t.Node), t.Name).Refusal
	}
	return nil
}

// EndBeforeMove returns how a container has last ended that its engine has never started, because of a move or remount since.
// It returns nil if that is not known. P may be nil.
func (p *Placement) EndBeforeMove() *End {
	var before *End
	switch {
	case p == nil:
		return nil
	case p.Remounted != nil && (p.Migrated == nil || p.Remounted.At.After(p.Migrated.At)):
		before = p.Remounted.End
	case p.Migrated != nil:
		before = p.Migrated.End
	case !p.IsMigrating():
		return nil
	}
	if p.IsMigrating() {
		before = cmp.Or(p.Migration.End, before)
	}
	return cmp.Or(p.End, before)
}

// Source returns the node from which a migrating placement comes.
func (p *Placement) Source() string {
	if p.HasReached(MigrationSwitched) {
		return p.Migration.Other.Node
	}
	return p.Node
}

// Target returns the node to which a migrating placement goes.
func (p *Placement) Target() string {
	if p.HasReached(MigrationSwitched) {
		return p.Node
	}
	return p.Migration.Other.Node
}

// Migrating returns the placements that have a Migration, sorted by ID.
func (l *Ledger) Migrating() []*Placement { return l.listIndexed(l.migrating) }

// RefuseMigrating returns the refusal of a change to a placement that migrates, or nil. P may be nil.
func (l *Ledger) RefuseMigrating(p *Placement) *Refusal {
	if !p.IsMigrating() {
		return nil
	}
	return refuse(Conflict, `container %s is moving to host %s: wait for that with "ddocker move %[1]s %[2]s", or end it with "ddocker move --cancel %[1]s"`,
		p.Name, l.NodeName(p.Target())).Refusal
}

// refuseChange refuses the commands that would change a placement, or one of its volumes, behind its migration.
func (l *Ledger) refuseChange(c *Command) *Refusal {
	switch {
	case c.Rename != nil:
		return l.RefuseMigrating(l.Placement(c.Rename.Placement))
	case c.Limit != nil:
		return l.RefuseMigrating(l.Placement(c.Limit.Placement))
	case c.Attach != nil:
		return l.RefuseMigrating(l.Placement(c.Attach.Placement))
	case c.Undefine != nil && c.Undefine.Kind == Volume:
		// A transfer may have begun while the engine of its source removed the files. A refusal would not bring them back.
		if o := l.Object(Volume, c.Undefine.Name); o != nil && o.Transfer != nil && !c.Undefine.precedes(o.Transfer) {
			return l.RefuseTransferring(o)
		}
		return l.refuseMigratingVolumes(c.Undefine.Name)
	case c.Reserve != nil:
		return cmp.Or(l.refuseMigratingVolumes(c.Reserve.Volumes...), l.RefuseMigrating(l.Placement(c.Reserve.Replaces)))
	}
	return nil
}

func (l *Ledger) refuseMigratingVolumes(names ...string) *Refusal {
	if at := slices.IndexFunc(names, func(name string) bool { return l.Object(Volume, name).Extraction() != "" }); at >= 0 {
		return l.RefuseTransferring(l.Object(Volume, names[at]))
	}
	if at := slices.IndexFunc(names, l.isVolumeMigrating); at >= 0 {
		return refuse(Conflict, `volume %s is moving to another host with its container: see "ddocker ps -a --filter volume=%[1]s", and try again`, names[at]).Refusal
	}
	return nil
}

// isVolumeMigrating reports whether a migration takes the files or the home of a volume to another node.
func (l *Ledger) isVolumeMigrating(name string) bool {
	o := l.Object(Volume, name)
	for id := range l.migrating {
		p := l.Placement(id)
		homeMoves := o != nil && !o.Cache && !o.Filled && p.Source() != p.Target()
		if hasVolume(p.Migration.Volumes, name) || homeMoves && slices.Contains(p.Volumes, name) {
			return true
		}
	}
	return false
}

// WillRun reports whether a resting placement has capacity on the target of its migration, and is started there.
func (p *Placement) WillRun() bool {
	return p.IsMigrating() && p.Migration.Start && p.ShouldRun()
}

// listOtherSides returns the placements that have the other side of their migration on the node, in no order.
func (l *Ledger) listOtherSides(node string) (list []*Placement) {
	for id := range l.migrating {
		if p := l.Placement(id); p.Migration.Other.Node == node {
			list = append(list, p)
		}
	}
	return list
}

// addOtherSides adds what migrating placements hold on the node besides their grants, except the placement but.
func (l *Ledger) addOtherSides(held *sched.Held, node, but string) {
	for _, p := range l.listOtherSides(node) {
		other := &p.Migration.Other
		g, kept := other.Place, other.Kept
		if !p.HasReached(MigrationSwitched) {
			g.Ports, kept = nil, nil // the node still answers on them for the source
		}
		if p.Node == node { // only one of the two containers runs
			g.Memory, g.MilliCPU = max(0, g.Memory-p.Grant.Memory), max(0, g.MilliCPU-p.Grant.MilliCPU)
		}
		switch {
		case p.ID == but:
		case other.Holds:
			held.Add(&g)
			if p.Node == node {
				held.CountOnce(&g, &p.Grant)
			}
		default:
			for _, b := range kept {
				held.AddSocket(b.Socket())
			}
		}
	}
}

// WhyTied says what ties a container to its host, as far as the ledger knows. It is empty if nothing does.
func (l *Ledger) WhyTied(p *Placement) string {
	switch {
	case p.Gang() != nil:
		return "it is a member of job " + p.Job.Name + ", which runs on several hosts at once"
	case p.Displaced:
		return "another container has replaced it"
	case l.HasPlacement(p.Replaces) || l.Successor(p) != nil:
		return "it replaces another container, or is being replaced"
	}
	for _, key := range p.objectKeys() {
		switch o := l.objects[key]; {
		case key.kind == Network && (o == nil || o.Stays):
			return "network " + key.name + " was made there with plain docker"
		case o == nil, o.Cache, l.uses[key][p.Node] == 1, l.mayLeave(p, o):
		case key.kind == Volume && l.mayLeaveVolume(p, o):
		case key.kind == Network:
			return fmt.Sprintf("other containers there use network %s, which is limited to one host (%s)", key.name, o.WhyConfined())
		case key.kind == Project:
			return "the other containers of project " + key.name + " are there"
		default:
			return "other containers use volume " + key.name
		}
	}
	own := uses{}
	own.add(p, 1)
	if a, shared := l.sharedAddress([]*Placement{p}, own); shared {
		return fmt.Sprintf("other containers have its address %s, too", a)
	}
	return ""
}

// PlanMigration returns the side that Migrate would get now, or its refusal.
func (l *Ledger) PlanMigration(c *Migrate, now time.Time) (*Side, *Refusal) {
	p := l.Placement(c.Placement)
	if refusal := l.checkMigrate(p, c); refusal != nil {
		return nil, refusal
	}
	asks := p.resized(c.Request)
	noFit, prospect := sched.NoFit{Request: &asks.Request}, Unfit
	holds, before := c.Start || !p.Rests(), l.aheadOf(p.ID, now)
	var overLimit *Refusal
	eligible := &Eligibility{ledger: l, purpose: ForMove, placement: p, move: c}
	candidates := c.Candidates
	if !slices.Contains(candidates, p.Node) { // otherwise the proposer has weighed a resize in place against a move
		candidates = slices.SortedStableFunc(slices.Values(candidates), eligible.Crowd().Compare)
		slices.SortStableFunc(candidates, l.rankForMeeting(l.findMeeting(p, c.Volumes)))
	}
	for _, id := range candidates {
		n := l.nodes[id]
		if n == nil {
			continue
		}
		if x, isOut := eligible.RulesOut(n); isOut {
			noFit.Shortages = append(noFit.Shortages, x.Shortage())
			continue
		}
		place, shortage, ok := l.findRestingPlace(asks, n)
		if r := asks.next(id); ok && holds {
			if prospect = Later; l.isKept(id, asks, &r, now) {
				shortage, ok = sched.Shortage{Host: n.Name, Kind: sched.Unschedulable, What: keptWords}, false
			} else {
				place, shortage, ok = l.grantOn(n, asks, before[id])
			}
		}
		if ok && holds {
			if refusal := l.CheckHardLimit(p, id, place); refusal != nil {
				overLimit = preferCurable(overLimit, refusal)
				continue
			}
		}
		if ok {
			return &Side{Node: id, Type: c.Type, Request: asks.Request, Place: *place, Holds: holds}, nil
		}
		noFit.Shortages = append(noFit.Shortages, shortage)
	}
	return nil, cmp.Or(overLimit, NoCapacity(&noFit, prospect))
}

func (l *Ledger) checkMigrate(p *Placement, c *Migrate) *Refusal {
	switch {
	case p == nil:
		return refuse(Unknown, releasedWords, c.Placement).Refusal
	case p.IsMigrating():
		return l.RefuseMigrating(p)
	case p.NeedsRemount():
		return p.RefuseUntilRemounted()
	case !p.IsMade() || p.Container != c.Container || p.Dispatched() || p.IsStopping():
		return refuse(Conflict, "container %s is being made, started or stopped: try again in a moment", p.Name).Refusal
	case c.Round != 0 && !l.isRound(p.Node, c.Round):
		return refuse(Conflict, "the drain of host %s has changed", l.NodeName(p.Node)).Refusal
	case c.Start && p.Rests() && l.refuseBlocked(p, nil) != nil:
		return l.refuseBlocked(p, nil)
	case len(l.migrating) >= maxMigrations:
		return refuse(Conflict, "%d containers are moving, which is the maximum: try again later", maxMigrations).Refusal
	}
	if err := c.Request.Check(); err != nil {
		return refuse(Invalid, "invalid request for container %s: %v", p.Name, err).Refusal
	}
	if why := l.WhyTied(p); why != "" && (p.Gang() != nil || !slices.Contains(c.Candidates, p.Node)) {
		return refuse(Conflict, "container %s cannot move away from host %s: %s", p.Name, l.NodeName(p.Node), why).Refusal
	}
	return nil
}

// resized returns a resting copy of the placement that asks for another size, with its ports.
func (p *Placement) resized(r sched.Request) *Placement {
	now := *p
	if !p.Rests() {
		now = *p.resting()
	}
	last := *now.Last
	if r.AllGPUs != p.Request.AllGPUs || !slices.Equal(r.GPUs, p.Request.GPUs) {
		last.GPUs, last.Of, last.Share = nil, nil, sched.Share{} // they may be of another kind
	}
	if r.Cores.Count() > 0 {
		last.Cores = r.Cores
	}
	r.Ports = p.Request.Ports
	now.Request, now.Last, now.QueueEntry = r, &last, nil
	return &now
}

// requestOn returns what a resting placement asks of a node, or with "" of any, ports aside.
func (p *Placement) requestOn(node string) sched.Request {
	r := p.Request
	if p.Waits() && p.QueueEntry.Relocation != nil && node != p.Node {
		r = p.relocationRequest()
	}
	r.Host, r.HostReason, r.Only, r.Ports = "", "", nil, nil // rules have led it to its node, or to the nodes of MayTake
	return r
}

// findRestingPlace returns what a resting placement would get on a schedulable node that holds nothing. The ports that it
// keeps must be free now.
func (l *Ledger) findRestingPlace(p *Placement, n *Node) (*sched.Grant, sched.Shortage, bool) {
	h, r := emptied(n), p.next("")
	if n.Node == p.Node {
		h.Unschedulable = ""
	}
	place, shortage, ok := sched.Allocate(h, &r, l.settings.StartPort, nil)
	if why := l.findTakenPort(n, p, p.Grant.Ports); ok && why != "" {
		return nil, sched.RuledOut(n.Name, why), false
	}
	return place, shortage, ok
}

// findTakenPort says which of a placement's ports is held on the node by something else, or returns "".
func (l *Ledger) findTakenPort(n *Node, p *Placement, ports []sched.Binding) string {
	held := l.held(n, p.ID)
	if at := slices.IndexFunc(ports, func(b sched.Binding) bool { return held.HasSocket(b.Socket()) }); at >= 0 {
		return fmt.Sprintf("port %d/%s is in use there", ports[at].Host, ports[at].Proto)
	}
	return ""
}

func (l *Ledger) migrate(c *Migrate) Result {
	to, refusal := l.PlanMigration(c, l.at)
	if refusal != nil {
		return Result{Refusal: refusal}
	}
	return l.beginMigration(l.Placement(c.Placement), Migration{By: c.By, Other: *to, Volumes: c.Volumes, Start: c.Start, Drain: c.Round != 0, Early: c.Early})
}

func (l *Ledger) beginMigration(old *Placement, m Migration) Result {
	if m.ID, m.Stage = l.index, MigrationCopying; m.Other.Node == old.Node {
		m.Volumes = nil // both containers mount the same ones
	}
	var staying []MountedVolume
	m.Volumes, staying = l.SplitVolumes(old, m.Volumes)
	for _, v := range staying {
		l.markFilled([]string{v.Name})
	}
	m.Renamed = l.planRenames(old, &m)
	p := *old
	if m.Start && (old.Rests() || old.Stopped) {
		l.beginRun(&p)
	}
	// In old logs, a move did not know of a stop.
	m.Halted = !l.replaysBelow(17) && old.Stopped && !m.Start // the container may still be on its way to its end
	if p.Migration = &m; old.IsNoticed() {
		p.Preemption = nil
	}
	if old.Waits() {
		p.QueueEntry = &QueueEntry{Since: old.QueueEntry.Since, Rank: old.QueueEntry.Rank, First: old.QueueEntry.First, Chosen: old.QueueEntry.Chosen, Stays: old.QueueEntry.Stays, Relocation: old.QueueEntry.Relocation, Declined: old.QueueEntry.Declined}
	}
	done := l.replace(&p)
	l.putNode(l.nodes[m.Other.Node])
	return done
}

// beginRelocation begins the migration of a queued container that is granted a place on another node.
func (l *Ledger) beginRelocation(p *Placement, n *Node, grant *sched.Grant) Result {
	terms := p.QueueEntry.Relocation
	to := Side{Node: n.Node, Type: p.Type, Request: p.resized(p.relocationRequest()).Request, Place: *grant, Holds: true}
	return l.beginMigration(p, Migration{By: terms.By, Other: to, Volumes: terms.Volumes, Start: true})
}
