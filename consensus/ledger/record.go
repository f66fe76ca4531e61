package ledger

import (
	"cmp"
	"iter"
	"regexp"
	"slices"
	"strings"
	"time"
)

// The ledger stores a container in up to four lists: placements, a node's unmanaged containers, lost entries and displaced containers.
// Readers get a [Record] instead, which is derived from all of them and is never stored.

// Lifecycle says whether a container or volume is still in service, and what has become of it otherwise. Each value is one
// bit, so a Lifecycle is also a set.
type Lifecycle uint8

const (
	// InService is the usual case. The host may be down.
	InService Lifecycle = 1 << iota
	// Unmanaged was created with plain docker.
	Unmanaged
	// Replaced has lost its name to a restore, a failover or a newer container. It stays because of its files.
	Replaced
	// GivenUp was removed while its host was away. It stays under another name, because of its files.
	GivenUp
	// Stranded is a container that was replaced or given up, and that its host has not stopped and renamed yet.
	Stranded
	// Lost is still listed, although its host has left the cluster or its engine lacks it. It may come back.
	Lost
	// Removed is no longer listed. The ledger remembers it because it has a backup, or may come back.
	Removed
	// Predecessor stands for the claim of a compose service to the anonymous volumes of a container that was given up.
	Predecessor

	// Old has left service, and is still on its host.
	Old = Replaced | GivenUp
	// Present is on a host of the cluster.
	Present = InService | Unmanaged | Old
)

// Is reports whether the lifecycle is in the set.
func (c Lifecycle) Is(among Lifecycle) bool { return c&among != 0 }

// LossCause says how a container was lost.
type LossCause uint8

// The causes of a loss. After HostLeft the container may still run, outside the cluster.
const (
	HostRemoved LossCause = iota + 1
	HostLeft
	MissingFromEngine
)

// Record is what the ledger knows about one container.
type Record struct {
	// Target has no Node and no Placement if the container is Stranded or a Predecessor.
	Target
	Lifecycle
	Host string // the name of its present or last host
	// Since is when the container was lost or removed, or when its host stopped and renamed it.
	Since time.Time
	Loss  LossCause // of a container that is Lost or Removed
	Past  Past
}

// Past describes the service that a container has left. It is zero if the ledger no longer remembers that.
type Past struct {
	// Name and Container are the name and the ID that it had then, and Volumes those that it still mounts.
	Name, Container string
	Volumes         []string
	// Successor is the ID of the placement that has taken its place, with a backup from the time Copied. Both may be zero.
	Successor string
	Copied    time.Time
	// End is set if the container had already ended when it failed over.
	End *End
	// AwaitsHeir says that the next container of its compose service takes over its anonymous volumes.
	AwaitsHeir bool
}

// TargetOf returns the container that a placement has.
func TargetOf(p *Placement) Target {
	return Target{Node: p.Node, Container: p.Container, Name: p.Name, Placement: p}
}

// ID returns the ID that lists show. A container that its host has not confirmed goes by its placement's.
func (t Target) ID() string { return cmp.Or(t.Container, t.Key()) }

// Key returns the container's key in a [Belonging].
func (t Target) Key() string {
	if t.Placement != nil {
		return t.Placement.ID
	}
	return t.Container
}

// Record returns the record of a container that is present.
func (l *Ledger) Record(t Target) Record {
	r := Record{Target: t, Lifecycle: InService, Host: l.NodeName(t.Node)}
	switch {
	case t.Placement == nil:
		r.Lifecycle = Unmanaged
	case t.Placement.Displaced:
		r.Lifecycle = Replaced
	}
	if d := l.DisplacedEntry(t); d != nil {
		r.Lifecycle, r.Since, r.Past = Replaced, d.Retired, d.past()
		if d.GivenUp {
			r.Lifecycle = GivenUp
		}
	}
	return r
}

func (d *Displaced) past() Past {
	return Past{
		Name: d.Name, Container: d.Container, Volumes: d.Volumes,
		Successor: d.Placement, Copied: d.Copied, End: d.End, AwaitsHeir: d.Service != "",
	}
}

// record returns the record of a displaced container under its former name.
func (d *Displaced) record(as Lifecycle, owner string) Record {
	t := Target{Container: d.Container, Name: d.Name, GivenTo: owner}
	return Record{Target: t, Lifecycle: as, Host: d.Host, Since: d.Retired, Past: d.past()}
}

func (p *LostEntry) lifecycle() Lifecycle {
	if p.Quiet {
		return Removed
	}
	return Lost
}

// Record returns the record of a container that is lost or removed.
func (p *LostEntry) Record() Record {
	r := Record{Target: TargetOf(&p.Placement), Lifecycle: p.lifecycle(), Host: p.Host, Since: p.At, Loss: HostRemoved}
	switch {
	case p.Missing:
		r.Loss = MissingFromEngine
	case p.Left:
		r.Loss = HostLeft
	}
	return r
}

// Records returns the containers that are out of service in one of these ways. Those of each kind come oldest first.
// [Ledger.Placed] and [Ledger.Predecessors] return the others.
func (l *Ledger) Records(among Lifecycle) (list []Record) {
	for i := range l.lost {
		if lost := &l.lost[i]; lost.lifecycle().Is(among) {
			list = append(list, lost.Record())
		}
	}
	for i := range l.displaced {
		d := &l.displaced[i]
		if d.Retired.IsZero() && Stranded.Is(among) {
			list = append(list, d.record(Stranded, l.given[d.Container]))
		}
		if d.Retired.IsZero() || !Old.Is(among) {
			continue
		}
		if r := l.findRetired(d); r.Is(among) && r.Past.Container == d.Container {
			list = append(list, r)
		}
	}
	return list
}

// findRetired returns the record of a displaced container that its host has stopped and renamed. It is zero if that is gone.
func (l *Ledger) findRetired(d *Displaced) Record {
	if p := l.PlacementOf(d.Container); p != nil {
		return l.Record(TargetOf(p))
	}
	if n := l.NodeNamed(d.Host); n != nil {
		for t := range l.unmanagedContainers(n.Node) {
			if t.Container == d.Container {
				return l.Record(t)
			}
		}
	}
	return Record{}
}

// Find returns the container that a name or ID means. A present container comes first, then the newest lost or removed one.
// Only its full ID finds a stranded container. The refusal is as in [Ledger.Resolve].
func (l *Ledger) Find(ref string, among Lifecycle) (Record, *Refusal) {
	refusal := NoSuchContainer(ref)
	if Present.Is(among) {
		t, unresolved := l.resolveListed(ref)
		switch {
		case unresolved == nil:
			if !l.IsMistaken(ref, t) {
				return l.Record(t), nil
			}
		case unresolved.Code != Unknown:
			return Record{}, unresolved
		default:
			refusal = unresolved
		}
	}
	if among.Is(Lost | Removed) { // a removed host may have had years of jobs
		for lost := range l.newestLost() {
			if lost.lifecycle().Is(among) && l.means(ref, lost) {
				return lost.Record(), nil
			}
		}
	}
	if d := l.DisplacedAs(ref); d != nil && d.Retired.IsZero() && Stranded.Is(among) {
		return d.record(Stranded, l.given[ref]), nil
	}
	return Record{}, refusal
}

// IsMistaken reports whether a container was found by chance: its ID begins with a name such as "db", which belongs to a
// container that no host shows. Advice about that container uses its name, and must not hit another.
func (l *Ledger) IsMistaken(ref string, found Target) bool {
	if found.Name == ref || len(ref) >= shortLength || strings.Trim(ref, "0123456789abcdef") != "" {
		return false
	}
	for lost := range l.newestLost() {
		if lost.Placement.Name == ref && (!lost.Quiet || l.keepsCopy(lost)) {
			return true
		}
	}
	return slices.ContainsFunc(l.displaced, func(d Displaced) bool { return d.Name == ref })
}

// means reports whether a name or ID selects a lost or removed container.
func (l *Ledger) means(ref string, lost *LostEntry) bool {
	return lost.isNamed(ref) && !l.IsMistaken(ref, TargetOf(&lost.Placement))
}

// shortLength is that of the IDs in lists. So many digits are no chance.
const shortLength = 12

// Has reports whether [Ledger.Find] finds a container.
func (l *Ledger) Has(ref string, among Lifecycle) bool {
	_, refusal := l.Find(ref, among)
	return refusal == nil
}

// FindPlacement returns the record of the placement with the ID, which may be lost or removed. It is zero if there is none.
func (l *Ledger) FindPlacement(id string) Record {
	if p := l.Placement(id); p != nil {
		return l.Record(TargetOf(p))
	}
	if lost := l.findLost(id); lost != nil {
		return lost.Record()
	}
	return Record{}
}

func (l *Ledger) newestLost() iter.Seq[*LostEntry] {
	return func(yield func(*LostEntry) bool) {
		for i := range slices.Backward(l.lost) {
			if !yield(&l.lost[i]) {
				return
			}
		}
	}
}

// NoSuchContainer returns the refusal of an unknown name or ID, in the words of Docker's engine.
func NoSuchContainer(ref string) *Refusal {
	return &Refusal{Code: Unknown, Message: "No such container: " + ref}
}

// listedID matches the ID of a placement, whole or as short as docker prints it.
var listedID = regexp.MustCompile(`^[0-9a-f]{12,32}$`)

// resolveListed is [Ledger.Resolve], but takes any result of [Target.ID].
func (l *Ledger) resolveListed(ref string) (Target, *Refusal) {
	t, refusal := l.Resolve(ref)
	if refusal == nil || refusal.Code != Unknown || !listedID.MatchString(ref) {
		return t, refusal
	}

	isMeant := func(p *Placement) bool { return strings.HasPrefix(p.ID, ref) }
	found := l.packed.decodeSome(l.packed.ids.under(idKey(ref)), maxMatches, isMeant)
	for _, p := range l.placements {
		if isMeant(p) {
			found = append(found, p)
		}
	}
	if len(found) == 0 {
		return t, refusal
	}
	return TargetOf(sortByID(found)[0]), nil
}
