package volumes

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/protocol"
	"ddocker/sched"
)

// measurePatience is how long a host may take to count the files of a volume. A larger volume moves unmeasured.
const measurePatience = time.Minute

// PlannedMove is a move that would begin now: the answer for its user, and the command for [Volumes.BeginMove].
type PlannedMove struct {
	protocol.MovePlan
	Start ledger.StartTransfer
}

// PlanMove finds out whether and where a volume can move, and changes nothing. Host is the name of the target, or "" for the
// best one. A refusal is a *wire.StatusError of [protocol.KindTied] if the volume can never move, and a *ledger.Refusal
// if it cannot move now. Other errors come from hosts that do not answer.
func (a *Volumes) PlanMove(c *fleet.Call, name, host string) (plan PlannedMove, err error) {
	ctx, names := c.Context(), a.CallVolumes(c)
	o, err := a.findMovable(ctx, name)
	if err != nil {
		return plan, err
	}
	plan.Name, plan.From = names.Of(o.Name), a.Hosts.Name(o.Home)
	only := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) *ledger.Node { return l.NodeNamed(host) })
	switch {
	case host != "" && only == nil:
		return plan, &ledger.Refusal{Code: ledger.Unknown, Message: "No such node: " + host + `: see "ddocker nodes"`}
	case o.Transfer != nil:
		return plan, a.RefuseMovingVolume(o)
	case only != nil && only.Node == o.Home && !o.Cache:
		plan.To, plan.Stays = plan.From, true
		return plan, nil
	}
	v := a.JudgeVolume(ctx, fleet.VolumeAsk{Name: o.Name, Patience: measurePatience})
	if v.Stay == fleet.StayUnmeasured {
		plan.Warnings = []string{"the volume has too many files to count now, so the target's disk may be too small"}
	} else if v.Stay != fleet.StayNone {
		return plan, a.refuseStay(c, o, v, host)
	}
	plan.Bytes, plan.Files = v.Size.Bytes(), v.Size.Files
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		if only != nil && l.CopyOn(o, only.Node) != nil { // only a named host gives up its restore points for room
			v.Size.Volumes = max(0, v.Size.Volumes-l.CopyOn(o, only.Node).Bytes)
		}
	})
	to, err := a.chooseTarget(ctx, o, v, only)
	if err != nil {
		return plan, err
	}
	plan.To = a.Hosts.Name(to)
	plan.Start = ledger.StartTransfer{Volumes: []string{o.Name}, To: to, By: a.Who(c).Name}
	sees := a.Visibility(c)
	plan.Behind = ledger.See(a.Cfg.Log, func(l *ledger.Ledger) []string { return listBehind(l, o, sees) })
	return plan, nil
}

// listBehind returns the names of the containers that the move of a volume leaves on its host.
func listBehind(l *ledger.Ledger, o *ledger.Object, sees func(owner string) bool) (names []string) {
	for _, p := range l.UsersOf(o) {
		if p.Node == o.Home && sees(p.Owner) {
			names = append(names, p.Name)
		}
	}
	if old := l.NameOldUser(o.Home, o.Name); old != "" { // it is the owner's, and counts as a user only when the move has begun
		names = append(names, old)
	}
	return slices.Compact(slices.Sorted(slices.Values(names)))
}

func refuseTied(why string) error {
	return &wire.StatusError{Status: http.StatusConflict, Kind: protocol.KindTied, Message: why}
}

func refuseUnmanaged(name, host string) error {
	if engine.AnonymousName.MatchString(name) {
		return refuseTied(fmt.Sprintf(`volume %s is anonymous, and moves only with its container: see "ddocker ps -a --filter volume=%[1]s" and "ddocker move --help"`, name))
	}
	return refuseTied(fmt.Sprintf(`volume %s was made on host %s with plain docker, and stays there until an admin gives it an owner with "ddocker chown USER volume %[2]s/%[1]s"`, name, host))
}

// refuseStay says why a volume cannot leave its host, and how to go on.
func (a *Volumes) refuseStay(c *fleet.Call, o *ledger.Object, v fleet.Verdict, host string) error {
	why := a.CallVolumes(c).InText(v.Why)
	isPinnedBy := func(kind ledger.PinKind) bool { return v.Pin != nil && v.Pin.Kind == kind }
	switch {
	case o.Cache:
		return refuseTied(why)
	case v.Stay == fleet.StayUnsupported, isPinnedBy(ledger.PinOutside):
		return refuseTied(why + ": to use its files on another host, copy them into a new volume")
	case v.Stay == fleet.StayKept:
		return &ledger.Refusal{Code: ledger.Conflict, Message: v.Why}
	case v.Stay == fleet.StayUnreachable:
		return &wire.StatusError{Status: http.StatusServiceUnavailable, Message: why + `: see "ddocker nodes"` + a.CallVolumes(c).InText(a.Objects.AdviseVolume(o.Name))}
	case v.Stay == fleet.StayRunning, isPinnedBy(ledger.PinUser):
		sees := a.Visibility(c) // takes the ledger's lock itself
		return ledger.See(a.Cfg.Log, func(l *ledger.Ledger) *ledger.Refusal { return refuseInUse(l, o, v, host, sees) })
	}
	return &ledger.Refusal{Code: ledger.Conflict, Message: v.Why + ": try again later"}
}

// refuseInUse names the containers that keep a volume from moving, if the reader sees them all.
func refuseInUse(l *ledger.Ledger, o *ledger.Object, v fleet.Verdict, host string, sees func(owner string) bool) *ledger.Refusal {
	var users []ledger.Target
	for _, id := range v.Running {
		t, _ := l.Resolve(id) // the ledger may not know it yet
		t.Name = cmp.Or(t.Name, ledger.Short(id))
		users = append(users, t)
	}
	for _, p := range l.UsersOf(o) {
		if v.Pin != nil && (p.ID == v.Pin.Placement.ID || l.MayRest(p) && p.Node == o.Home) {
			users = append(users, ledger.Target{Name: p.Name, Placement: p})
		}
	}
	var names []string
	for _, t := range users {
		if !sees(t.Owner()) {
			return &ledger.Refusal{Code: ledger.Conflict, Message: "volume " + o.Name + " is in use by " + ledger.HiddenContainer + ": ask an admin to stop that container"}
		}
		names = append(names, t.Name)
	}
	slices.Sort(names)
	stop := strings.Join(slices.Compact(names), " ")
	why := fmt.Sprintf(`volume %s is in use by container %s: run "ddocker stop %s" first`, o.Name, strings.ReplaceAll(stop, " ", " and container "), stop)
	if len(users) == 1 && users[0].Placement != nil {
		why += fmt.Sprintf(`, or move both with "ddocker move %s"`, strings.TrimSpace(stop+" "+host))
	}
	return &ledger.Refusal{Code: ledger.Conflict, Message: why}
}

// chooseTarget returns the best host that can take the volume. Only, unless it is nil, is the one that will do.
func (a *Volumes) chooseTarget(ctx context.Context, o *ledger.Object, v fleet.Verdict, only *ledger.Node) (node string, err error) {
	var ranked, passed []string
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		var open []*sched.Host
		for _, h := range l.Hosts() {
			switch pin := l.FindPin(o, h.ID, nil); {
			case h.ID == o.Home, only != nil && h.ID != only.Node:
			case !a.Hosts.Answers(h.ID):
				passed = append(passed, h.Name+" does not answer")
			case h.Unschedulable != "":
				passed = append(passed, h.Name+" takes nothing new ("+h.Unschedulable+")")
			case l.HasFullDisk(h.ID):
				passed = append(passed, h.Name+" takes nothing new (its disk is full)")
			case slices.Contains(o.Namesakes, h.Name):
				passed = append(passed, fmt.Sprintf(`host %s has another volume with the name %s, which an admin can rename with "ddocker chown --rename USER volume %[1]s/%s"`, h.Name, o.Name))
			case pin != nil:
				passed = append(passed, l.ExplainPin(o, pin))
			default:
				open = append(open, h)
			}
		}
		ranked = rankHosts(l, o, open)
	})
	for _, node := range ranked {
		why, lacks := a.FindHostsWithoutSpace(ctx, []string{node}, []fleet.Verdict{v})[node]
		if !lacks {
			return node, nil
		}
		passed = append(passed, a.Hosts.Name(node)+": "+why)
	}
	why := cmp.Or(strings.Join(slices.Compact(passed), "; "), "the cluster has no other host")
	return "", &ledger.Refusal{Code: ledger.Full, Prospect: ledger.Unfit, Message: "volume " + o.Name + " cannot move: " + why}
}

// rankHosts returns the IDs of the hosts, the best for a volume first.
func rankHosts(l *ledger.Ledger, o *ledger.Object, hosts []*sched.Host) (ids []string) {
	users, project, hasProject := l.UsersOf(o), wire.ProjectOf(o.Spec), map[string]bool{}
	if project != "" {
		for _, peer := range l.Objects(ledger.Volume) {
			if peer.Owner == o.Owner && !peer.Cache && wire.ProjectOf(peer.Spec) == project {
				hasProject[peer.Destination()] = true
			}
		}
	}
	// The flaws are in the order of their weights.
	weigh := func(h *sched.Host) (weight int) {
		hasFailed := o.Transferred != nil && o.Transferred.Reason == ledger.AbortFailed && o.Transferred.To == h.Name
		isTooSmall := slices.ContainsFunc(users, func(p *ledger.Placement) bool { return !l.CouldHold(h.ID, &ledger.Reserve{Request: p.Request}) })
		lacksGPUs := len(h.GPUs) == 0 && len(l.Host(o.Home).GPUs) > 0 // the volume's next container may need one
		hasBackup := l.CopyOn(o, h.ID) != nil                         // one disk would have both until a new copy is made
		for _, flaw := range []bool{hasFailed, !hasProject[h.ID], !l.UsedOn(o, h.ID), isTooSmall, lacksGPUs, hasBackup} {
			if weight *= 2; flaw {
				weight++
			}
		}
		return weight
	}
	best, _ := sched.Pick(hosts, nil, &sched.Request{}, len(hosts))
	slices.SortStableFunc(best, func(x, y *sched.Host) int { return weigh(x) - weigh(y) })
	for _, h := range best {
		ids = append(ids, h.ID)
	}
	return ids
}
