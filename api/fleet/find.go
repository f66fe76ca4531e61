package fleet

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"

	"ddocker/api/local"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/gossip/silence"
	"ddocker/machine/engine"
	"ddocker/protocol"
)

// Resolve finds a container by its name, its ID or the prefix of one. Only the newest state of the
// ledger may say that there is none, or that it is not made yet.
func (a *Fleet) Resolve(ctx context.Context, ref string) (ledger.Target, *ledger.Refusal) {
	type key struct{ ref string }
	t, err := Once(ctx, key{ref}, func() (ledger.Target, error) {
		if t, refusal := a.resolve(ctx, ref); refusal != nil {
			return t, refusal
		} else {
			return t, nil
		}
	})
	return t, ledger.RefusalIn(err)
}

// freshTimeout is how long a request waits for the newest ledger if an older one will probably do.
const freshTimeout = time.Second

// ReadSoon makes this replica show the newest state, unless that takes long or there is no leader.
func (a *Fleet) ReadSoon(ctx context.Context) (isCurrent bool) {
	ctx, cancel := context.WithTimeout(ctx, freshTimeout)
	defer cancel()
	return a.Cfg.Log.Read(ctx) == nil
}

func (a *Fleet) resolve(ctx context.Context, ref string) (t ledger.Target, refusal *ledger.Refusal) {
	if ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool { return l.GangNamed(ref) != nil }) { // a name such as e2e may begin an ID
		return t, &ledger.Refusal{Code: ledger.Unknown, Message: "No such container: " + ref}
	}
	look := func(l *ledger.Ledger) { t, refusal = ResolveListed(l, ref) }
	a.Cfg.Log.View(look)
	if p := t.Placement; p != nil && (p.Turn != nil || p.Job != nil || p.IsMigrating() || p.Rests() && len(p.Last.GPUs) > 0) {
		// It may be another container by now, also on another host.
		a.ReadSoon(ctx)
		a.Cfg.Log.View(look)
	}
	if refusal == nil && t.Container != "" || refusal != nil && refusal.Code != ledger.Unknown {
		return t, refusal
	}
	if a.Cfg.Log.Read(ctx) == nil {
		a.Cfg.Log.View(look)
	}
	if t.Placement.HasTurn() && t.Placement.Presence() == ledger.PresenceReserved {
		a.awaitCreate(ctx, t.Placement)
		a.Cfg.Log.View(look)
	}
	if refusal == nil {
		return t, nil
	}
	return a.searchHosts(ctx, ref, refusal)
}

// listedID matches the ID of a placement, whole or as short as docker prints it.
var listedID = regexp.MustCompile(`^[0-9a-f]{12,32}$`)

// ResolveListed is [ledger.Ledger.Resolve], but also takes the ID of a placement. Lists show that ID for a container that its
// host has not confirmed.
func ResolveListed(l *ledger.Ledger, ref string) (ledger.Target, *ledger.Refusal) {
	t, refusal := l.Resolve(ref)
	if refusal == nil || refusal.Code != ledger.Unknown || !listedID.MatchString(ref) {
		return t, refusal
	}
	for _, node := range l.NodeIDs() {
		for _, p := range l.Placed(node) {
			if strings.HasPrefix(p.ID, ref) {
				return targetOf(p), nil
			}
		}
	}
	return t, refusal
}

// searchHosts asks all hosts for a container that the ledger does not know yet, or cannot know
// without a quorum. If no host has it, it returns the ledger's refusal.
func (a *Fleet) searchHosts(ctx context.Context, ref string, refusal *ledger.Refusal) (ledger.Target, *ledger.Refusal) {
	if !wire.Reference.MatchString(ref) {
		return ledger.Target{}, refusal
	}
	for _, one := range a.Hosts.Each(ctx, "/containers/"+ref+"/json", nil) {
		var found struct {
			ID, Name string
			Config   struct{ Labels map[string]string }
		}
		if one.Err == nil && json.Unmarshal(one.Body, &found) == nil && found.ID != "" {
			t := ledger.Target{Node: one.ID, Container: found.ID, Name: strings.TrimPrefix(found.Name, "/")}
			if d := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) *ledger.Displaced { return l.DisplacedAs(found.ID) }); d != nil && d.Name == ref {
				continue // its host has not renamed it yet
			}
			a.Cfg.Log.View(func(l *ledger.Ledger) {
				if known, refusal := l.Resolve(found.ID); refusal == nil && known.Node == one.ID {
					t = known // ref may be the name of a link, which only the host knows
				} else if p := l.Placement(found.Config.Labels[engine.LabelPlacement]); p != nil && p.Node == one.ID && p.Container == "" {
					t.Placement = p
				}
			})
			return t, nil
		}
	}
	return ledger.Target{}, refusal
}

// Locate finds the container with the reference, and makes sure that its host can serve the
// request. If not, it answers the client with the reason and returns false.
func (a *Fleet) Locate(w http.ResponseWriter, c *Call, ref string) (ledger.Target, bool) {
	t, ok := a.Lookup(w, c, ref)
	if !ok {
		return t, false
	}
	return a.Reach(w, c, t)
}

// Lookup is the first half of Locate. The container's host may be down, and the container on its way to it.
func (a *Fleet) Lookup(w http.ResponseWriter, c *Call, ref string) (ledger.Target, bool) {
	var t ledger.Target
	var refusal *ledger.Refusal
	if at := slices.IndexFunc(c.targets, func(t target) bool { return t.ref == ref }); at >= 0 {
		t = c.targets[at].is
	} else {
		t, refusal = a.Resolve(c.Context(), ref)
	}
	c.Audit.On(t.Name)
	if refusal != nil {
		wire.FailWith(w, cannotKill(c, ref, a.explain(refusal, ref)))
	}
	return t, refusal == nil
}

// changesState matches the routes that work without a leader, although the other hosts may have given the container up. A
// host cannot tell whether it is cut off, or most voters are down.
var changesState = regexp.MustCompile(`/(start|restart|stop|kill|pause|unpause|update)$`)

// Reach is the second half of Locate. It waits for a container that is being carried from the line, and refuses to change
// one that a move has frozen.
func (a *Fleet) Reach(w http.ResponseWriter, c *Call, t ledger.Target) (ledger.Target, bool) {
	if ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool { return t.Placement != nil && !l.IsDisplaced(t.Container) }) {
		c.Header.Set(local.HeaderInService, "1")
	}
	t, err := a.followMove(c, t)
	switch {
	case err != nil:
	case a.Gone(t.Node) || a.IsMachineSilent(t.Node) || a.Silent(c.Context(), t.Node, PingLateness):
		err = a.refuseSilent(c.Context(), t)
	case t.Container == "":
		err = a.RefuseUnmade(t)
	case changesState.MatchString(c.Row.Path) && a.Cfg.Raft.Status().Leader == "":
		wire.Warn(w.Header(), fmt.Sprintf(`host %s reaches no leader, so it does not know whether container %s was stopped, removed or replaced meanwhile: check "ddocker ps -a" when the leader is back`, a.Hosts.Name(a.Cfg.Self), t.Name))
	}
	if err != nil {
		wire.FailWith(w, err)
	}
	return t, err == nil
}

// followMove returns the container that serves a call while it moves. The error is a refusal.
func (a *Fleet) followMove(c *Call, t ledger.Target) (ledger.Target, error) {
	if t.Placement.IsFrozen() {
		return a.reachFrozen(c, t)
	}
	if t.Placement.Called() && t.Placement.Presence() == ledger.PresenceMoving {
		t = a.awaitArrival(c, t)
	}
	return t, nil
}

// RefuseUnmade returns the refusal of a request about a container whose create is under way.
func (a *Fleet) RefuseUnmade(t ledger.Target) error {
	return &wire.StatusError{Status: http.StatusConflict, Message: fmt.Sprintf(
		"container %s is still being created on host %s: try again in a moment", t.Name, a.Hosts.Name(t.Node))}
}

// readPatience is how long a request that only reads waits for a container that is being carried. The new host may have
// to fetch its image first.
const readPatience = 2 * time.Second

// awaitArrival returns a container that is being carried when it has arrived, or has gone back. If that takes long, a
// request that only reads gets the container on the former host.
func (a *Fleet) awaitArrival(c *Call, t ledger.Target) ledger.Target {
	began, reads := time.Now(), c.Method == wire.Get || c.Method == wire.Head
	a.watch(c.Context(), t.Placement.ID, func(p *ledger.Placement) (done bool, err error) { // its error is a client that has gone
		if p != nil {
			t = targetOf(p)
		}
		if p.Presence() != ledger.PresenceMoving {
			return true, nil
		}
		if was := p.Was[len(p.Was)-1]; reads && time.Since(began) >= readPatience && a.Hosts.Answers(was.Node) {
			t.Node, t.Container = was.Node, was.ID
			return true, nil
		}
		return !a.Cfg.Alive(p.Node) && p.Node != a.Cfg.Self, nil
	})
	return t
}

// LostNamed returns the entry of a container that was lost with its host, or nil if there is none
// with this reference.
func (a *Fleet) LostNamed(ref string) *ledger.Lost {
	return ledger.See(a.Cfg.Log, func(l *ledger.Ledger) *ledger.Lost { return l.LostNamed(ref) })
}

// FindLost returns the lost container that a call is about, or nil. The rights of administrators are not checked, so
// [Fleet.FindContainer] has not looked for it.
func (a *Fleet) FindLost(c *Call) *ledger.Lost {
	if c.Lost != "" {
		all := ledger.See(a.Cfg.Log, (*ledger.Ledger).RememberedPlacements)
		if at := slices.IndexFunc(all, func(one ledger.Lost) bool { return one.Placement.ID == c.Lost }); at >= 0 {
			return &all[at]
		}
	} else if a.Who(c).Admin() {
		if lost := a.findLastCopy(c, c.Ref); lost != nil {
			return lost
		}
		if _, refusal := a.Resolve(c.Context(), c.Ref); refusal != nil && refusal.Code == ledger.Unknown {
			return a.LostNamed(c.Ref)
		}
	}
	return nil
}

// findLastCopy returns the lost or removed container whose copy a request about backups means, or nil. The caller has the
// right to it. A newer container may have its name, and then comes first if it has a backup itself.
func (a *Fleet) findLastCopy(c *Call, ref string) *ledger.Lost {
	if !c.Row.isAboutBackups() {
		return nil
	}
	t, unknown := a.Resolve(c.Context(), ref)
	who, copies := a.Who(c), ledger.See(a.Cfg.Log, func(l *ledger.Ledger) []*ledger.Lost { return l.LastCopiesNamed(ref) })
	owner := who.Name
	if unknown == nil && (who.Admin() || t.Owner() == who.Name) {
		if owner = t.Owner(); !a.meansEarlier(c, t) {
			return nil
		}
		if p := t.Placement; p != nil && c.Row.Path == protocol.PathRevive { // a repeated restore must not replace what it has restored
			copies = slices.DeleteFunc(copies, func(lost *ledger.Lost) bool { return p.Migrated != nil || lost.At.After(p.Created) })
		}
	}
	if at := slices.IndexFunc(copies, func(lost *ledger.Lost) bool { return lost.Placement.Owner == owner }); at >= 0 {
		return copies[at]
	}
	if unknown != nil && who.Admin() && len(copies) > 0 {
		return copies[0]
	}
	return nil
}

// meansEarlier reports whether a request about backups passes over a container, for the copy of an earlier one of its name.
func (a *Fleet) meansEarlier(c *Call, t ledger.Target) bool {
	p := t.Placement
	if c.Row.Path != protocol.PathRevive {
		return c.Method != wire.Post && (p == nil || p.Backup == nil)
	}
	needsOwnCopy := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool {
		return l.CopyOf(p) != nil && (p.IsReviving() || !a.Hosts.Answers(t.Node) || l.HasLastCopyOfVolume(p))
	})
	return !needsOwnCopy && wire.ParseBool(c.URL.Query().Get(protocol.QueryEarlier))
}

// AdviseCopy returns the words that name the start of a container's copy, or "" if it has none.
func (a *Fleet) AdviseCopy(name string) (words string) {
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		t, _ := l.Resolve(name)
		p := t.Placement
		if lost := l.LostNamed(name); p == nil && lost != nil {
			p = &lost.Placement
		}
		if c := l.CopyOf(p); c != nil && c.Node != t.Node {
			if words = "; "; l.Node(t.Node) != nil && a.Cfg.Machines.Of(t.Node).State == silence.AgentAway {
				words += "if the host stays away, "
			}
			if p.IsMigrating() && !p.IsReviving() {
				words += `after "ddocker move --cancel ` + p.Name + `", `
			}
			words += l.AdviseRestore(p)
		}
	})
	return words
}

// explain adds to the refusal for a missing container what became of it, if that is known.
func (a *Fleet) explain(refusal *ledger.Refusal, ref string) *ledger.Refusal {
	lost := a.LostNamed(ref)
	if lost == nil || refusal.Code != ledger.Unknown {
		return refusal
	}
	fate := "was removed"
	if lost.Left {
		fate = "left"
	}
	if lost.Missing {
		fate = "started its Docker Engine without it"
	}
	forget := ` ("ddocker rm ` + ref + `" forgets it)`
	if ledger.ServiceOf(lost.Placement.Labels) != "" && !lost.Missing {
		forget = "; " + NameGiveUp(&lost.Placement)
	}
	a.Cfg.Log.View(func(l *ledger.Ledger) { // compose shows only its first error
		if mate := l.FindCopyInProject(&lost.Placement); mate != nil {
			forget = "; container " + mate.Name + " of its project has a backup: " + l.AdviseRestore(mate) + `. This container has no backup: "ddocker rm ` + ref + `" forgets it`
		}
	})
	advice := cmp.Or(a.AdviseCopy(ref), forget)
	return &ledger.Refusal{Code: refusal.Code, Message: refusal.Message + ": it was on host " + lost.Host + ", which " + fate +
		" at " + lost.At.UTC().Format("2006-01-02 15:04") + " UTC" + advice}
}

// FindContainer finds a container and its owner, to check the caller's rights. It keeps the result
// in c: so the verb works on the same container, even if the reference means another one by then.
func (a *Fleet) FindContainer(c *Call, ref string) (Thing, error) {
	unknown := &ledger.Refusal{Code: ledger.Unknown, Message: "No such container: " + ref}
	t, refusal := a.Resolve(c.Context(), ref)
	if container, owner := a.FindGivenUp(c, ref); container != "" {
		c.Lost = container // so the verb looks for no other container of the name
		return Thing{Name: "container " + ref, Owners: []string{owner}, Unknown: unknown}, nil
	}
	copied := a.findLastCopy(c, ref)
	lost := cmp.Or(copied, a.LostNamed(ref))
	isLost := refusal != nil && refusal.Code == ledger.Unknown && lost != nil
	switch {
	case copied != nil, isLost && (c.Row.Takes(lost) || c.Row.readsAbsent()):
		c.Lost = lost.Placement.ID // the verb works on this one, even if another container has the name by then
		return Thing{Name: "container " + lost.Placement.Name, Owners: []string{lost.Placement.Owner}, Unknown: unknown}, nil
	case isLost && a.SeesOf(c, lost.Placement.Owner):
		return Thing{}, cannotKill(c, ref, a.explain(refusal, ref))
	case refusal != nil && refusal.Code == ledger.Invalid && a.OnlyOwn(c):
		return Thing{}, unknown // the refusal would name containers of other users
	case refusal != nil:
		return Thing{}, cannotKill(c, ref, refusal)
	}
	c.targets = append(c.targets, target{ref, t})
	is := Thing{Name: "container " + strings.TrimPrefix(t.Name, "/"), Unknown: cannotKill(c, ref, unknown)}
	is.Owners = []string{t.Owner()}
	return is, nil
}

// cannotKill puts the refusal of a kill into the words of Docker's engine.
func cannotKill(c *Call, ref string, refusal *ledger.Refusal) *ledger.Refusal {
	if c.Row.Path != PathKill {
		return refusal
	}
	return refusal.Between("Cannot kill container: "+ref+": ", "")
}

// CheckUse returns an error if the container belongs to another user, or does not exist.
func (a *Fleet) CheckUse(c *Call, container string) error {
	t, err := a.FindContainer(c, container)
	if err == nil {
		err = a.May(c, Owns, &t)
	}
	return err
}

// FindNode returns the node whose name or ID is in the path. If there is none, FindNode answers
// the request with an error and returns nil.
func (a *Fleet) FindNode(w http.ResponseWriter, c *Call) (n *ledger.Node) {
	a.Cfg.Log.View(func(l *ledger.Ledger) { n = l.NodeNamed(c.Ref) })
	if n == nil {
		wire.Fail(w, http.StatusNotFound, "No such node: %s: see \"ddocker nodes\"", c.Ref)
	}
	return n
}
