package why

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/docker/go-units"

	"ddocker/api/fleet"
	"ddocker/api/follow"
	"ddocker/api/status"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

const (
	// measurePatience is how long an explanation waits for the size of files. Without it, it names no time.
	measurePatience = 3 * time.Second
	// tiePatience replaces it if only the ties of a container matter. A plan finds those before it measures anything.
	tiePatience = time.Second
)

// wayOut says whether a container without a place could get to the hosts that lack its files. Says has sentences for its owner.
type wayOut struct {
	exists bool
	says   string
	// isStuck says that a volume does not follow until a user moves it, or until its host is back.
	isStuck bool
}

// findWayOut examines what keeps a resting container on its host.
func (a *Explainer) findWayOut(c *fleet.Call, p *ledger.Placement) (way wayOut) {
	var volumes []*ledger.Object
	var matters, isTied bool
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		matters = l.NodeCount() > 1 && p.Gang() == nil && !c.Container.Is(ledger.Old)
		if p.Waits() {
			volumes = follow.ListVolumes(l, p)
		}
		isTied = l.IsTiedBesideVolumes(p)
	})
	if !matters {
		return way
	}
	way = a.findVolumesWay(c, p, volumes)
	if p.Waits() && !p.WaitsWithFiles() {
		way.exists = way.exists && !isTied && p.Request.Host == ""
		return way
	}
	patience := tiePatience
	if p.MayRelocateUnasked() && p.QueueEntry.Relocation == nil {
		patience = measurePatience
	}
	ctx, cancel := context.WithTimeout(c.Context(), patience)
	defer cancel()
	move, err := a.guide.PlanMove(ctx, p)
	var at time.Time
	var resumes bool
	if err == nil {
		a.Cfg.Log.View(func(l *ledger.Ledger) { at, resumes = follow.ResumeAt(l, p, move) })
	}
	switch way.exists = !follow.IsTied(err); {
	case !way.exists && !isTied && a.hasPassingTie(c, p):
		way.exists = true
	case p.IsDoneJob(), p.Waits() && p.QueueEntry.Relocation != nil:
	case !way.exists:
		way.says += " " + status.Capitalize(err.Error()) + "."
	case way.isStuck, !a.Hosts.Answers(p.Node):
	case resumes:
		way.says += fmt.Sprintf(" Unless host %s takes it first, it moves with its files to another host with free resources%s.", a.Hosts.Name(p.Node), describeDelay(at))
	case ledger.RefusalIn(err) == nil:
		way.says += fmt.Sprintf(` To move it with its files to the first host that has free resources, use "ddocker start --wait --move %s".`, p.Name)
	}
	return way
}

// lacksSpaceForVolumes reports whether a container's own host cannot take the volumes that a start there would fetch.
func (a *Explainer) lacksSpaceForVolumes(ctx context.Context, p *ledger.Placement) bool {
	var names []string
	for _, o := range ledger.See(a.Cfg.Log, func(l *ledger.Ledger) []*ledger.Object { return l.VolumesAway(p) }) {
		names = append(names, o.Name)
	}
	verdicts := a.JudgeVolumes(ctx, names, fleet.VolumeAsk{To: p.Node, For: p, Patience: measurePatience})
	return a.FindUnfitVolume(ctx, p.Node, verdicts) != nil
}

// markLackOfSpace gives that reason to a host which would otherwise be shown with its capacity.
func markLackOfSpace(hosts []protocol.HostReason, name string) {
	for i, h := range hosts {
		if h.Host == name && h.OnlyCapacity {
			hosts[i].Reason, hosts[i].OnlyCapacity, hosts[i].FitsAt = "its disk cannot take the container's volumes", false, nil
		}
	}
}

// hasPassingTie reports whether a volume keeps a container on its host only for a while, as one does that is moving or in use.
func (a *Explainer) hasPassingTie(c *fleet.Call, p *ledger.Placement) bool {
	staying := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) []string {
		return slices.DeleteFunc(slices.Clone(p.Volumes), func(name string) bool { return l.Travels(p, name) || l.Object(ledger.Volume, name).Cache })
	})
	verdicts := a.JudgeVolumes(c.Context(), staying, fleet.VolumeAsk{For: p, Limit: -1})
	return slices.ContainsFunc(verdicts, func(v fleet.Verdict) bool { return v.Stay != fleet.StayNone }) && !slices.ContainsFunc(verdicts, staysForGood)
}

// staysForGood reports whether neither waiting nor a user's move brings a volume to another host.
func staysForGood(v fleet.Verdict) bool {
	return !v.MayFollowLater() && v.Stay != fleet.StayUnreachable && v.Stay != fleet.StayOff
}

// findVolumesWay says whether and when volumes follow a container in the queue, which may be a draft.
func (a *Explainer) findVolumesWay(c *fleet.Call, p *ledger.Placement, volumes []*ledger.Object) wayOut {
	way := wayOut{exists: len(volumes) > 0}
	var names []string
	for _, o := range volumes {
		if o.Transfer == nil { // otherwise its status says so
			names = append(names, o.Name)
		}
	}
	for _, v := range a.JudgeVolumes(c.Context(), names, fleet.VolumeAsk{For: p, Patience: measurePatience}) {
		o := v.Volume
		if o == nil { // it has been removed meanwhile
			continue
		}
		var at time.Time
		var may bool
		a.Cfg.Log.View(func(l *ledger.Ledger) { at, may = follow.FollowAt(l, p, o, v.Size.Bytes()) })
		home := a.Hosts.Name(o.Home)
		switch {
		case staysForGood(v):
			way.exists, way.says = false, way.says+" "+status.Capitalize(v.Why)+"."
		case !a.Hosts.Answers(o.Home):
			way.isStuck = true
			advice := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) string { return status.AdviseVolume(l, p, o) })
			way.says += fmt.Sprintf(" Volume %s is on host %s, which does not answer%s.", o.Name, home, advice)
		case v.Stay == fleet.StayOff, !may:
			why := "the setting volume_follow is off"
			if !may {
				why = "its move was cancelled during this wait"
			}
			way.isStuck = true
			way.says += fmt.Sprintf(" Volume %s stays on host %s, because %s%s.", o.Name, home, why, a.adviseVolumeMove(p, o))
		case v.Stay == fleet.StayNone:
			way.says += fmt.Sprintf(" Volume %s is on host %s, and can follow it to another host%s.", o.Name, home, describeDelay(at))
		case v.Stay == fleet.StayUnmeasured:
			way.says += fmt.Sprintf(" Volume %s is on host %s, and can follow it once it has waited as long as the copy would take.", o.Name, home)
		default:
			way.says += " " + status.Capitalize(v.Why) + ", so it can follow only later."
		}
	}
	return way
}

// adviseVolumeMove returns the end of a sentence with the command that moves a volume for a container in the queue, or "".
func (a *Explainer) adviseVolumeMove(p *ledger.Placement, o *ledger.Object) (words string) {
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		h := follow.ChooseHost(l, asRelocating(p), o, a.Hosts.Answers)
		if h == nil {
			return
		}
		words = fmt.Sprintf(`: "ddocker volume move %s %s" moves it`, o.Name, h.Name)
		if l.FindPin(o, h.ID, nil) != nil {
			words += " once it is idle"
		}
	})
	return words
}

// findNewWayOut is findWayOut for a create. If there is a way, it also returns the reservation as the queue would treat it.
func (a *Explainer) findNewWayOut(c *fleet.Call, r *ledger.Reserve) (wayOut, *ledger.Reserve) {
	var volumes []*ledger.Object
	var follows bool
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		if l.NodeCount() > 1 && l.FindHostFor(r, time.Now(), l.NodeIDs()) == "" {
			volumes, follows = l.VolumesWithFiles(r), l.Settings().FollowLimit() > 0
		}
	})
	draft := r.DraftForVolumes()
	draft.Request, draft.QueueEntry = r.Request, &ledger.QueueEntry{Since: time.Now()}
	way := a.findVolumesWay(c, draft, volumes)
	if way.exists = way.exists && follows; !way.exists {
		return way, r
	}
	queued := *r
	queued.Wait, queued.Follow = true, r.Volumes
	return way, &queued
}

// open returns the nodes in may, and those to which the way leads.
func (way wayOut) open(l *ledger.Ledger, may map[string]bool) map[string]bool {
	all := maps.Clone(may)
	for _, h := range l.Hosts() {
		all[h.ID] = may[h.ID] || way.exists
	}
	return all
}

// markMoves gives a reason to the hosts that have capacity, and cannot take a container as long as its files are elsewhere.
func markMoves(l *ledger.Ledger, hosts []protocol.HostReason, takes func(node string) bool) {
	for i, h := range hosts {
		if h.OnlyCapacity && h.Reason == "" && h.Lacks == "-" && !takes(l.NodeNamed(h.Host).Node) {
			hosts[i].Reason, hosts[i].FitsAt = "its files or volumes must move there first", nil
		}
	}
}

// explainLastMove returns a sentence about the latest move of a job, which may have happened unasked, or "".
func explainLastMove(l *ledger.Ledger, p *ledger.Placement) string {
	was, failover := p.Migrated, status.LastFailover(p)
	switch {
	case was == nil || was.From == was.To || p.Job == nil:
		return ""
	case was.Why == "" && failover != nil && failover.From == was.From: // that has left its files behind
		return ""
	case was.Why == "":
		return fmt.Sprintf(" It has moved from host %s to host %s with its files.", was.From, was.To)
	case p.Waits() && p.QueueEntry.Declined:
		return fmt.Sprintf(" Its move to host %s was cancelled, and is not repeated during this wait.", was.To)
	}
	return ""
}

// describeDelay returns the end of a sentence about what is allowed from a time on.
func describeDelay(at time.Time) string {
	if wait := time.Until(at); wait >= time.Second {
		return ", at the earliest in " + strings.ToLower(units.HumanDuration(wait))
	}
	return ""
}
