package containers

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/docker/go-units"

	"ddocker/api/fleet"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/sched"
)

// A create first asks for the host of its volumes, and examines nothing. Only after a refusal does it let volumes follow: first
// those that can move at once and then, if the container can wait, the others.

// waitPatience is how long a volume is measured for a container that takes it along at any size. Each member of a sweep asks.
const waitPatience = 2 * time.Second

// following is what an order knows about its volumes after their hosts have refused it.
type following struct {
	isJudged, isPatient bool
	verdicts            []fleet.Verdict
	// carried are the volumes that have moved with the other containers of its project.
	carried []fleet.Verdict
	// spread and prefer are the reservation's own.
	spread bool
	prefer []sched.Rule
}

func movesNow(v fleet.Verdict) bool { return v.Stay == fleet.StayNone }

// letFollow lets more volumes follow a refused order, and reports whether that is worth another try.
func (a *Containers) letFollow(ctx context.Context, o *Order) bool {
	r, f := &o.Reserve, &o.following
	switch {
	case !f.isJudged:
		var names []string
		var mayHelp bool
		a.Cfg.Log.View(func(l *ledger.Ledger) {
			if len(l.Nodes()) > 1 {
				names = namesOf(l.VolumesWithFiles(r))
				mayHelp = len(names) > 0 || hasVolumes(l, r.Project)
			}
		})
		f.isJudged, f.prefer, f.verdicts = true, r.Request.Prefer, a.judge(ctx, names, r, nil)
		if !mayHelp {
			return false
		}
		// Try again even if none may move: another create may just have moved them, and the project's may follow now.
		a.chooseFollowers(ctx, o, movesNow)
	case r.Wait && !f.isPatient && len(selectVerdicts(f.verdicts, fleet.Verdict.MayFollowLater)) > len(r.Follow):
		f.isPatient = true
		a.chooseFollowers(ctx, o, fleet.Verdict.MayFollowLater)
	default:
		return false
	}
	r.Spread = f.spread // the project stays on one host if it can
	return true
}

// hasVolumes reports whether a container of the compose project has a volume.
func hasVolumes(l *ledger.Ledger, project string) bool {
	o := l.Object(ledger.Project, project)
	return o != nil && slices.ContainsFunc(l.UsersOf(o), func(p *ledger.Placement) bool { return len(p.Volumes) > 0 })
}

// judge says whether volumes may follow a reservation that moves with a group.
func (a *Containers) judge(ctx context.Context, names []string, r *ledger.Reserve, group []*ledger.Placement) []fleet.Verdict {
	limit := ledger.See(a.Cfg.Log, (*ledger.Ledger).Settings).FollowLimit()
	ask := fleet.VolumeAsk{For: r.DraftForVolumes(), With: group, Limit: limit}
	if r.Wait {
		ask.Patience = waitPatience
	}
	return a.JudgeVolumes(ctx, names, ask)
}

// chooseFollowers lets those volumes follow that may, to the hosts that can take them. The fewer bytes travel, the better the host.
func (a *Containers) chooseFollowers(ctx context.Context, o *Order, may func(fleet.Verdict) bool) {
	r, followers := &o.Reserve, selectVerdicts(o.following.verdicts, may)
	var nodes []string
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, h := range l.Hosts() {
			if _, admitted := r.Request.Admits(h); admitted && l.CouldHold(h.ID, r) {
				nodes = append(nodes, h.ID)
			}
		}
	})
	slices.Sort(nodes)
	r.Follow, r.Excluded = namesIn(followers), a.FindHostsWithoutSpace(ctx, nodes, followers)
	r.InUse = slices.ContainsFunc(followers, func(v fleet.Verdict) bool { return len(v.Running) > 0 })
	r.Request.Prefer = slices.Clone(o.following.prefer)
	cost := func(node string) int64 {
		size, names := fleet.SumTravel(followers, node)
		return size.Bytes() + int64(len(names)) // a volume of unknown size counts, too
	}
	for _, v := range followers { // a host misses one rule for each host of a volume that is cheaper
		most := cost(v.Volume.Destination())
		cheap := slices.DeleteFunc(slices.Clone(nodes), func(node string) bool { return cost(node) > most })
		r.Request.Prefer = append(r.Request.Prefer, sched.Rule{Words: "the fewest bytes to copy", Hosts: cheap})
	}
}

func selectVerdicts(all []fleet.Verdict, keep func(fleet.Verdict) bool) []fleet.Verdict {
	return slices.DeleteFunc(slices.Clone(all), func(v fleet.Verdict) bool { return !keep(v) })
}

func namesIn(verdicts []fleet.Verdict) (names []string) {
	for _, v := range verdicts {
		names = append(names, v.Volume.Name)
	}
	return names
}

func namesOf(volumes []*ledger.Object) (names []string) {
	for _, o := range volumes {
		names = append(names, o.Name)
	}
	return names
}

// findCarried returns the volumes that must follow a group which frees capacity for an order, and false if one of them cannot. Until
// the order has tried everything else, only volumes move that have just come for that group.
func (a *Containers) findCarried(ctx context.Context, group []*ledger.Placement, o *Order) (carried []fleet.Verdict, ok bool) {
	r := &o.Reserve
	var mounted []string
	for _, p := range group {
		mounted = append(mounted, p.Volumes...)
	}
	var volumes, own []*ledger.Object
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, name := range slices.Compact(slices.Sorted(slices.Values(mounted))) {
			if v := l.Object(ledger.Volume, name); l.MovesOnlyWithFiles(v) {
				volumes = append(volumes, v)
			}
		}
		own = l.VolumesWithFiles(r)
	})
	if len(volumes) == 0 {
		return nil, true
	}
	isStranger := func(p *ledger.Placement) bool { return p.Project == "" || p.Owner != r.Owner }
	isSettled := func(v *ledger.Object) bool { return !o.following.isJudged && !hasComeFor(v, group) }
	holdsOrder := func(v *ledger.Object) bool { // then the copies would be in vain
		return v.Destination() == group[0].Node && !slices.Contains(mounted, v.Name) && !slices.Contains(r.Follow, v.Name)
	}
	if slices.ContainsFunc(group, isStranger) || slices.ContainsFunc(volumes, isSettled) || slices.ContainsFunc(own, holdsOrder) {
		return nil, false
	}
	carried = a.judge(ctx, namesOf(volumes), r, group)
	return carried, len(selectVerdicts(carried, movesNow)) == len(carried)
}

// hasComeFor reports whether a volume has moved since a container of the group was created, or is moving.
func hasComeFor(v *ledger.Object, group []*ledger.Placement) bool {
	return v.Transfer != nil || v.Transferred != nil && slices.ContainsFunc(group, func(p *ledger.Placement) bool { return !p.Created.After(v.Transferred.At) })
}

func (o *Order) isFollowedBy(v fleet.Verdict) bool {
	return v.Volume != nil && slices.Contains(o.Reserve.Follow, v.Volume.Name)
}

// asQueued returns the order's reservation with the volumes that could follow it in the queue.
func (o *Order) asQueued() *ledger.Reserve {
	r := o.Reserve
	r.Wait, r.Follow = true, namesIn(selectVerdicts(o.following.verdicts, fleet.Verdict.MayFollowLater))
	return &r
}

// listOpenHosts returns the hosts on which the rules for hosts let a reservation be queued.
func listOpenHosts(l *ledger.Ledger, r *ledger.Reserve) (nodes []string) {
	eligible, refusal := l.EligibilityOfNew(r)
	if refusal != nil {
		return nil
	}
	eligible = eligible.AtLeast(ledger.Temporary)
	for _, h := range l.Hosts() {
		if eligible.Allows(h.ID) {
			nodes = append(nodes, h.ID)
		}
	}
	return nodes
}

// couldStand reports whether a host that answers would let a reservation wait.
func (a *Containers) couldStand(r *ledger.Reserve) bool {
	nodes := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) []string {
		return slices.DeleteFunc(listOpenHosts(l, r), func(node string) bool {
			_, fits := l.CouldStand(node, r)
			return !fits
		})
	})
	return slices.ContainsFunc(nodes, a.Hosts.Answers)
}

// draftFollowers lets those volumes follow an order that would do so in a create, or in its first moments in the queue. Unlike
// a create, it frees no places, because a dry run must change nothing. So a container that has never started keeps its volume
// here, although a create may take that away.
func (a *Containers) draftFollowers(ctx context.Context, o *Order) {
	r := &o.Reserve
	hasCapacity := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool { return l.FindHostFor(r, time.Now(), l.NodeIDs()) != "" })
	if !hasCapacity && a.letFollow(ctx, o) && !a.couldStand(r) {
		a.letFollow(ctx, o)
	}
}

// explainStays adds to the refusal of an order why its volumes did not follow, and what would move them.
func (a *Containers) explainStays(c *fleet.Call, o *Order, err error) error {
	refusal := ledger.RefusalIn(err)
	stays := selectVerdicts(o.following.verdicts, func(v fleet.Verdict) bool {
		if v.Stay == fleet.StayMissing || o.isFollowedBy(v) {
			return false
		}
		// Otherwise the refusal has the reason already.
		return a.Hosts.Answers(v.Volume.Home) && o.Reserve.Request.Host != a.Hosts.Name(v.Volume.Home)
	})
	advice := ledger.See(a.Cfg.Log, o.adviseProject)
	if refusal == nil || len(stays) == 0 && advice == "" {
		return err
	}
	for _, v := range stays {
		refusal = refusal.Between("", "; "+explainStay(v, o))
	}
	refusal = refusal.WithAdvice(advice)
	mayQueue := !o.Reserve.Wait && advice == "" // in the queue, a service could take the volume from the others
	if mayQueue && slices.ContainsFunc(stays, fleet.Verdict.MayFollowLater) && a.couldStand(o.asQueued()) {
		refusal.Code, refusal.Prospect = ledger.Full, ledger.Later // ddocker's commands then offer --wait
		if !c.IsFromDdocker() {
			refusal = refusal.Between("", "; with the label "+protocol.LabelWait+"=true, the container is queued until it can run with its volumes")
		}
	}
	return refusal
}

func explainStay(v fleet.Verdict, o *Order) string {
	name := v.Volume.Name
	switch {
	case v.Stay == fleet.StayTooLarge, v.Stay == fleet.StayUnmeasured, v.Stay == fleet.StayOff:
		return fmt.Sprintf(`%s: move it first with "ddocker volume move %s %s"`, v.Why, name, cmp.Or(o.Reserve.Request.Host, "HOST"))
	case v.Stay == fleet.StayForeign:
		return fmt.Sprintf(`%s: its owner or an administrator can run "ddocker volume move %s HOST"`, v.Why, name)
	case o.isKeptByPeer(v):
		return "another service mounts volume " + name
	case v.Stay == fleet.StayRunning, v.Stay == fleet.StayPinned && v.Pin.Kind == ledger.PinUser:
		return fmt.Sprintf(`%s, so it cannot move: see "ddocker ps -a --filter volume=%s"`, v.Why, name)
	}
	return v.Why
}

func (o *Order) isKeptByPeer(v fleet.Verdict) bool {
	return v.Stay == fleet.StayPinned && v.Pin.Kind == ledger.PinUser && o.Reserve.DraftForVolumes().SharesProjectWith(v.Pin.Placement)
}

// listSharers returns the services that keep an order from other hosts because they mount its volumes, and whether one of them runs.
func (o *Order) listSharers(l *ledger.Ledger) (sharers []*ledger.Placement, runs bool) {
	whole := o.Reserve
	whole.Replaces = "" // until it is replaced, that container keeps the volume from the others
	for _, v := range o.following.verdicts {
		if o.isKeptByPeer(v) || o.isFollowedBy(v) && len(l.ListPeers(&o.Reserve, v.Volume)) > 0 {
			sharers, runs = append(sharers, l.ListPeers(&whole, v.Volume)...), runs || len(v.Running) > 0
		}
	}
	return sharers, runs
}

// adviseProject says how a refused service gets to another host if other containers tie it by their volumes, or returns "".
func (o *Order) adviseProject(l *ledger.Ledger) string {
	tied, runs := o.listSharers(l)
	why, host := "services that share a volume need one host", o.Reserve.Request.Host
	var ways []string
	if o.hasOldVolumes {
		old := l.Placement(o.Reserve.Replaces)
		if old == nil || old.Displaced || l.NodeCount() == 1 {
			return ""
		}
		why, host, tied = "anonymous volumes move only with their container", "", append(tied, old)
	}
	var names []string
	for _, p := range tied {
		if l.Node(p.Node).Name != host {
			names = append(names, cmp.Or(l.Placement(cmp.Or(p.Replaces, p.Recreates)), p).Name) // compose is about to give it that name
		}
	}
	if l.CanSpread(o.Reserve.Networks) || !slices.ContainsFunc(tied, l.IsTiedBesideVolumes) { // otherwise they cannot move one by one
		stop := ""
		if runs {
			stop = `"docker compose stop" and `
		}
		ways = append(ways, fmt.Sprintf(`run %s"ddocker move NAME %s" for %s`, stop, cmp.Or(host, "HOST"), strings.Join(slices.Compact(slices.Sorted(slices.Values(names))), ", ")))
	}
	if !o.hasOldVolumes { // the new containers would get empty ones
		ways = append(ways, `remove the containers with "docker compose down"`)
	}
	if len(names) == 0 || len(ways) == 0 {
		return ""
	}
	return "; " + why + ": " + strings.Join(ways, ", or ") + ", then repeat this"
}

// warnOfVolumes returns a warning for each volume that moves for an order, whose placement is p.
func (a *Containers) warnOfVolumes(c *fleet.Call, o *Order, p *ledger.Placement) (warnings []string) {
	moving := slices.Concat(o.following.carried, selectVerdicts(o.following.verdicts, o.isFollowedBy))
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, v := range l.VolumesWithFiles(&o.Reserve) {
			if v.Transfer != nil && !slices.Contains(namesIn(moving), v.Name) { // an earlier create has begun it
				moving = append(moving, fleet.Verdict{Volume: v})
			}
		}
	})
	for _, v := range moving {
		what, from := "volume "+a.CallVolumes(c).Of(v.Volume.Name), a.Hosts.Name(v.Volume.Home)
		if size := units.HumanSize(float64(v.Size.Bytes())); v.Stay == fleet.StayTooLarge {
			what += " (at least " + size + ")"
		} else if v.Size.Bytes() > 0 {
			what += " (" + size + ")"
		}
		switch {
		case p.Waits() && v.Volume.Transfer == nil:
			warnings = append(warnings, fmt.Sprintf("%s is on host %s, and moves to the host on which %s starts", what, from, p.Name))
		case v.Volume.Home != p.Node:
			warnings = append(warnings, fmt.Sprintf("%s moves from host %s to host %s", what, from, a.Hosts.Name(p.Node)))
		}
	}
	return warnings
}
