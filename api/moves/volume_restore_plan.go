package moves

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"time"

	"ddocker/api/fleet"
	"ddocker/api/status"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/protocol/advice"
)

const (
	// maxRestored is how many volumes one restore takes, apart from those that come along.
	maxRestored = 256
	// alongFor is how long a request for a volume counts as done by the restore of its group. Scripts name one after the other.
	alongFor = time.Hour
)

// restorePlan decides which files the names in a request get. Its Volumes and the Choices of its command have the same order.
type restorePlan struct {
	protocol.VolumeRestore
	a    *Moves
	call *fleet.Call
	at   protocol.At

	extract   ledger.ExtractPoints
	choose    ledger.ChooseVolumes
	followers []*ledger.Placement // are remounted
}

func (a *Moves) newRestorePlan(c *fleet.Call) (*restorePlan, error) {
	at, err := readAt(c)
	p := &restorePlan{a: a, call: c, at: at}
	p.extract = ledger.ExtractPoints{Targets: map[string]string{}, By: a.Who(c).Name, Discard: p.has(protocol.QueryDiscard)}
	return p, err
}

func (p *restorePlan) has(query string) bool { return wire.ParseBool(p.call.URL.Query().Get(query)) }

func (p *restorePlan) namesPoint() bool { return p.call.URL.Query().Get(protocol.QueryAt) != "" }

func (p *restorePlan) note(format string, args ...any) {
	p.Notes = append(p.Notes, fmt.Sprintf(format, args...))
}

// find returns a volume that the caller may change.
func (p *restorePlan) find(name string) (backedUpVolume, error) {
	c := *p.call
	c.Ref = name
	return p.a.findVolume(&c)
}

// isWell reports whether a host has the files of a volume, which may be nil, lost or removed.
func (p *restorePlan) isWell(o *ledger.Object) bool {
	if o == nil {
		return false
	}
	now := ledger.See(p.a.Cfg.Log, func(l *ledger.Ledger) ledger.VolumeRecord { return l.VolumeRecord(o.Name) })
	return now.Identity() == o.Identity() && p.a.isVolumeShown(p.call.Context(), now)
}

// findHolder returns the last name of a volume, and the volume that has that name now, or nil.
func (p *restorePlan) findHolder(o *ledger.Object) (name ledger.VolumeName, holder *ledger.Object) {
	p.a.Cfg.Log.View(func(l *ledger.Ledger) {
		name = l.LastName(o)
		holder = l.OwnVolume(o.Owner, name)
	})
	return name, holder
}

// addRequested plans what the queries of [protocol.PathVolumeRestores] ask for.
func (p *restorePlan) addRequested() error {
	query := p.call.URL.Query()
	names, from, host := query["name"], query.Get("from"), query.Get("node")
	switch {
	case (host == "") == (len(names) == 0), len(names) > maxRestored:
		return wire.Invalid("name either 1 to %d volumes, or a dead host with --node", maxRestored)
	case from != "" && (len(names) != 1 || !p.at.IsZero()):
		return wire.Invalid(`--from takes one name and no restore point: write "ddocker volume restore --from VOLUME NAME"`)
	case host != "":
		return p.addHost(host)
	}
	for _, name := range names {
		v, err := p.find(name)
		if err == nil && from != "" {
			source, err := p.find(from)
			if err != nil {
				return err
			}
			return p.addExisting(source.Object, v.Object)
		}
		if err == nil {
			err = p.addNamed(p.findMeant(v))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// addHost plans the restore of the caller's volumes that a host does not show. A volume that is refused does not hold up the others.
func (p *restorePlan) addHost(host string) error {
	p.a.ReadSoon(p.call.Context())
	for _, v := range p.a.listVolumes(p.call) {
		if v.Host != host || !v.Is(ledger.InService|ledger.Lost) || p.isWell(v.Object) {
			continue
		}
		if len(p.Volumes) >= maxRestored {
			p.Failures = append(p.Failures, "host "+host+" has more volumes: repeat this command")
			break
		}
		before := *p
		before.extract.Targets = maps.Clone(p.extract.Targets)
		if err := p.addNamed(v); err != nil {
			*p = before
			p.Failures = append(p.Failures, err.Error())
		}
	}
	if len(p.Volumes)+len(p.Failures) == 0 {
		return conflict(`none of your volumes with a backup is lost or unreachable on host %s: see "ddocker volume backup"`, host)
	}
	return nil
}

// addNamed plans the restore of a volume that the user has named, with those that belong to it.
func (p *restorePlan) addNamed(v backedUpVolume) (err error) {
	isWell := p.isWell(v.Object)
	if v.IsLeft() && isWell && !p.namesPoint() {
		err = p.addExisting(v.Object, v.Object)
		for _, o := range ledger.See(p.a.Cfg.Log, func(l *ledger.Ledger) []*ledger.Object { return l.LeftWith(v.Object) }) {
			if err == nil && !p.has("only") {
				err = p.addExisting(o, o)
			}
		}
		return err
	}
	point, group, err := p.selectPoint(v)
	_, holder := p.findHolder(v.Object)
	isUnneeded := isWell && !p.namesPoint()
	cameAlong := holder != nil && holder.Naming.Along != 0 && time.Since(holder.Naming.At) < alongFor && !p.has("only") && p.isWell(holder)
	switch {
	case v.IsLeft() && v.Naming.ByChoice && v.Backup == nil && !p.namesPoint(): // an undo must not end on older files
		return conflict(`volume %s is on host %s, which does not show it: repeat this when the host is back (see "ddocker nodes")`, v.name, v.Host)
	case cameAlong && (isUnneeded || err == nil && point.Index == holder.Naming.Along):
		p.note("Volume %s stays as it is: it has just been restored to point %d with another volume of its container.", v.name, holder.Naming.Along)
		return nil
	case isUnneeded:
		return p.a.refusePresent(v)
	case err != nil:
		return err
	case v.Is(ledger.Removed) && !v.IsLeft() && holder != nil:
		p.note("This restores the earlier volume %s, which was removed, in place of the newer one.", holder.Called())
	case v.IsLeft() && !isWell:
		p.note("Host %s does not show volume %s, so this restores its backup, and not its newest files.", v.Host, v.name)
	}
	for _, part := range group {
		switch isAlong := part.Copy.Stage != point.Stage; {
		case err != nil, isAlong && p.has("only"):
		case isAlong && !p.namesPoint() && !v.IsLeft() && p.isWell(part.Of):
			p.note("Volume %s belongs with %s, but is present and stays as it is: %s restores both.", part.Of.Called(), v.name, advice.RestoreVolume(v.name).At(point.Index))
		default:
			err = p.addPoint(part, isAlong)
		}
	}
	return err
}

// selectPoint returns the restore point of a volume that the request means, and its group.
func (p *restorePlan) selectPoint(v backedUpVolume) (point *ledger.Copy, group []ledger.Point, err error) {
	p.a.Cfg.Log.View(func(l *ledger.Ledger) {
		var refusal *ledger.Refusal
		of := l.WithFormerPoints(v.Object)
		point, refusal = l.SelectPoint(of, v.name, p.at)
		if refusal != nil {
			err = refusal
		} else {
			group = l.GroupOf(ledger.Point{Of: of, Copy: point})
			err = p.checkEmptied(l, v, group)
		}
	})
	return point, group, err
}

// addExisting plans that a volume gets the last name of another, or its own.
func (p *restorePlan) addExisting(source, named *ledger.Object) error {
	name, holder := p.findHolder(named)
	choice := ledger.Choice{Owner: named.Owner, Name: name, Volume: source.Name, Replaces: holder.Identity()}
	if refusal := ledger.See(p.a.Cfg.Log, func(l *ledger.Ledger) *ledger.Refusal { return l.CheckChosen(choice) }); refusal != nil {
		return p.a.CallVolumes(p.call).InRefusal(refusal)
	}
	v := protocol.RestoredVolume{From: p.a.CallVolumes(p.call).Of(source.Name), Host: p.a.Hosts.Name(source.Home)}
	if !p.isWell(source) {
		return conflict(`volume %s is on host %s, which does not show it: see "ddocker nodes", or restore other volumes without it with --only`, v.From, v.Host)
	}
	facts, err := p.a.Cfg.Files.ExamineVolume(p.call.Context(), source.Home, source.Name, -1)
	if err != nil {
		return err
	}
	for _, user := range facts.Users {
		if old := p.a.FindRecord(user.ID, ledger.Old); user.Running && old.Is(ledger.Old) && old.Owner() == source.Owner {
			return conflict(`the old container %s is running on volume %s: first run "ddocker stop %[1]s"`, user.Name, v.From)
		}
	}
	if source.IsLeft() {
		v.Copy.At = source.Naming.At
	}
	return p.add(choice, holder, v)
}

// addPoint plans the extraction of a point.
func (p *restorePlan) addPoint(from ledger.Point, isAlong bool) error {
	a, ctx := p.a, p.call.Context()
	name, holder := p.findHolder(from.Of)
	if i := p.indexOf(from.Of.Owner, name); i >= 0 && p.extract.Targets[from.Copy.Stage] != "" {
		planned := &p.choose.Choices[i]
		planned.Along = planned.Along && isAlong
		return nil
	}
	if err := a.checkStaged(ctx, string(name), from.Copy); err != nil {
		return err
	}
	node := p.chooseHost(from.Copy, holder)
	if err := p.avoidTakenNames(from, node); err != nil {
		return err
	}
	v := protocol.RestoredVolume{Host: a.Hosts.Name(node), Omitted: from.Copy.Omitted, IsRisky: holder != nil && holder.Identity() != from.Of.Identity()}
	a.Cfg.Log.View(func(l *ledger.Ledger) { v.Copy = status.DescribeCopy(l, from.Of, from.Copy) })
	for _, partner := range a.listPartnersWithoutBackup(p.call, holder) {
		v.IsRisky = v.IsRisky || !p.has("only")
		p.note("Volume %s belongs with %s, but has no backup, so their files may not fit each other.", partner, name)
	}
	p.extract.Targets[from.Copy.Stage] = node
	return p.add(ledger.Choice{Owner: from.Of.Owner, Name: name, Replaces: holder.Identity(), Along: isAlong}, holder, v)
}

func (p *restorePlan) add(choice ledger.Choice, holder *ledger.Object, v protocol.RestoredVolume) error {
	if i := p.indexOf(choice.Owner, choice.Name); i >= 0 {
		if v.From == "" || v.From != p.Volumes[i].From {
			return conflict("volume %s would get two different states: choose one point with --at, or restore each volume with --only", choice.Name)
		}
		return nil
	}
	if v.Name = string(choice.Name); holder != nil {
		p.a.Cfg.Log.View(func(l *ledger.Ledger) { v.Kept = string(l.NameOnceLeft(holder, choice.Name)) })
		if !slices.Contains(p.choose.Dead, holder.Home) && !p.a.isUp(p.call.Context(), holder.Home) {
			p.choose.Dead = append(p.choose.Dead, holder.Home)
		}
		p.warnOfUnmanaged(holder, v.Kept)
	}
	if choice.Owner != p.extract.By && choice.Owner != "" {
		p.note("Volume %s is that of user %s.", choice.Name, choice.Owner)
	}
	p.Volumes, p.choose.Choices = append(p.Volumes, v), append(p.choose.Choices, choice)
	return nil
}

func (p *restorePlan) indexOf(owner string, name ledger.VolumeName) int {
	return slices.IndexFunc(p.choose.Choices, func(c ledger.Choice) bool { return c.Owner == owner && c.Name == name })
}

// isUp reports whether a node's engine answers, however late.
func (a *Moves) isUp(ctx context.Context, node string) bool {
	ctx, cancel := context.WithTimeout(ctx, fleet.PingLateness)
	defer cancel()
	if a.Gone(node) {
		return false
	}
	_, err := a.Hosts.Do(ctx, wire.Get, node, "/_ping", nil)
	return err == nil
}

// warnOfTwoMoments names the volumes that belong with a replaced volume now, and that the chosen point lacks.
func (p *restorePlan) warnOfTwoMoments(l *ledger.Ledger, old *ledger.Object, v *protocol.RestoredVolume) {
	if l.CopyOf(old) == nil || !p.namesPoint() || p.has("only") {
		return
	}
	for _, part := range l.GroupOf(ledger.Point{Of: old, Copy: l.CopyOf(old)}) {
		if name := l.LastName(part.Of); p.indexOf(old.Owner, name) < 0 {
			v.IsRisky = true
			p.note("Volume %s belongs with %s, but is not restored with this point, so their files may not fit each other.", name, v.Name)
		}
	}
}

// listContainers completes the plan with what becomes of the containers.
func (p *restorePlan) listContainers() error {
	p.followers, p.Restarted, p.Stopped, p.GivenUp = nil, nil, nil, nil
	refusal := ledger.See(p.a.Cfg.Log, func(l *ledger.Ledger) *ledger.Refusal {
		var all []*ledger.Placement
		for i, choice := range p.choose.Choices {
			old := l.OwnVolume(choice.Owner, choice.Name)
			p.warnOfTwoMoments(l, old, &p.Volumes[i])
			all = append(all, l.Followers(old)...)
		}
		slices.SortFunc(all, func(a, b *ledger.Placement) int { return cmp.Compare(a.Name, b.Name) })
		for _, q := range slices.CompactFunc(all, (*ledger.Placement).Same) {
			if p.choose.GivesUp(l, q) {
				p.GivenUp = append(p.GivenUp, q.Name)
				if l.Placement(q.ID) != nil && !q.Rests() && !p.a.IsMachineSilent(q.Node) {
					p.note("The machine of host %s may only hang, so its containers may still be running.", l.NodeName(q.Node))
				}
			} else {
				p.followers = append(p.followers, q)
			}
		}
		return l.CheckFollowers(&p.choose)
	})
	if refusal != nil {
		return refusal
	}
	for _, q := range p.followers {
		// A paused container counts as running. It comes back without the pause, because it is recreated.
		var in struct{ State struct{ Running bool } }
		if q.Rests() || p.a.ReadInspection(p.call.Context(), q.Node, q.Container, &in) == nil && !in.State.Running {
			p.Stopped = append(p.Stopped, q.Name)
		} else {
			p.Restarted = append(p.Restarted, q.Name)
			if p.a.FindRefusal(p.call.Context(), ledger.TargetOf(q), ledger.OnRemount) != nil {
				return conflict(`nothing was restored, because container %s would not start again: see "ddocker why %[1]s", or stop it first`, q.Name)
			}
			if err := p.checkRestart(q); err != nil {
				return err
			}
		}
	}
	p.Notes = slices.Compact(slices.Sorted(slices.Values(p.Notes)))
	agreed := []any{p.choose.Choices, p.extract.Targets, p.GivenUp}
	if !p.has("yes") {
		agreed = append(agreed, p.Restarted)
	}
	p.Plan = fmt.Sprintf("%.8x", sha256.Sum256(wire.Raw(agreed)))
	return nil
}
