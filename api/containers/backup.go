package containers

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/api/wish"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// findBackedUp returns the placement that a call means, which may be lost.
func (a *Containers) findBackedUp(w http.ResponseWriter, c *fleet.Call) (p *ledger.Placement, ok bool) {
	a.ReadSoon(c.Context())
	if lost := a.FindLost(c); lost != nil {
		c.Audit.On(lost.Placement.Name)
		return &lost.Placement, true
	}
	if p = a.placement(c.Lost); p != nil { // it is back since its owner was checked
		return p, true
	} else if c.Lost != "" {
		wire.Fail(w, http.StatusNotFound, "No such container: %s", c.Ref)
		return nil, false
	}
	t, ok := a.Lookup(w, c, c.Ref)
	if ok && t.Placement == nil {
		wire.Fail(w, http.StatusConflict, "container %s was made outside the cluster, and can have no backup", t.Name)
		return nil, false
	}
	if ok {
		p = ledger.See(a.Cfg.Log, func(l *ledger.Ledger) *ledger.Placement { return l.Placement(t.Placement.ID) })
	}
	return cmp.Or(p, t.Placement), ok
}

// describeBackup returns the state of a placement's backup as far as other users may see it, or nil.
func describeBackup(l *ledger.Ledger, p *ledger.Placement) *protocol.Backup {
	if p.Backup == nil {
		return nil
	}
	is := &protocol.Backup{Every: wish.FormatBackup(p.Backup.Every)}
	if all := l.CopiesOf(p); len(all) > 0 {
		is.Copy, is.Lacks = describeCopy(l, p, all[0]), slices.Clone(all[0].Binds)
		for _, v := range all[0].Shared {
			is.Lacks, is.LacksVolume = append(is.Lacks, v.At), true
		}
		if len(all) > 1 {
			is.Sound = new(describeCopy(l, p, all[1]))
		}
	}
	if f := p.Backup.Failure; f != nil {
		is.Failing = f.Since
	}
	return is
}

func describeCopy(l *ledger.Ledger, p *ledger.Placement, c *ledger.Copy) protocol.Copy {
	return protocol.Copy{
		Host: l.Node(c.Node).Name, At: c.At, Bytes: c.Bytes, Consistency: c.Consistency, Damaged: c.Loss == ledger.CopyDamaged,
		AtHome: c.Node == p.Node && l.Placement(p.ID) != nil,
	}
}

// listOmitted returns all that a placement's owner does not get from a copy.
func listOmitted(l *ledger.Ledger, p *ledger.Placement, c *ledger.Copy) (list []protocol.Omission) {
	for _, v := range c.Shared {
		list = append(list, protocol.Omission{Path: v.At, Why: cmp.Or(l.WhyOmitted(p, v.Name), protocol.OmitShared)})
	}
	own := l.OwnVolumesIn(p, c)
	for _, v := range c.Volumes {
		if !slices.Contains(own, v) {
			list = append(list, protocol.Omission{Path: v.At, Why: protocol.OmitOthers})
		}
	}
	for _, name := range c.Added {
		list = append(list, protocol.Omission{Path: name, Why: protocol.OmitAdded})
	}
	for _, at := range c.Binds {
		list = append(list, protocol.Omission{Path: at, Why: protocol.OmitBind})
	}
	if list = append(list, c.Omitted...); len(l.ImageHolders(c.Image)) == 0 {
		list = append(list, protocol.Omission{Why: protocol.OmitImage})
	}
	return list
}

// chooseCopy returns the copy of a placement that a call asks for.
func (a *Containers) chooseCopy(c *fleet.Call, p *ledger.Placement) (has *ledger.Copy, err error) {
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		var refusal *ledger.Refusal
		if has, refusal = l.ChooseCopy(p, wire.ParseBool(c.URL.Query().Get(protocol.QueryConsistent))); refusal != nil {
			err = refusal
		}
	})
	return has, err
}

func (a *Containers) inspectBackup(w http.ResponseWriter, c *fleet.Call) {
	if p, ok := a.findBackedUp(w, c); ok {
		a.replyBackup(w, p)
	}
}

func (a *Containers) replyBackup(w http.ResponseWriter, p *ledger.Placement) {
	var is *protocol.Backup
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		is = describeBackup(l, p)
		if c := l.CopyOf(p); c != nil {
			is.Changed, is.Omitted = c.Changed, listOmitted(l, p, c)
		}
	})
	if is == nil {
		wire.Fail(w, http.StatusConflict, `container %s has no backup: begin one with "ddocker backup %s 24h"`, p.Name, p.Name)
		return
	}
	if f := p.Backup.Failure; f != nil {
		is.Why = f.Why
	}
	wire.Reply(w, http.StatusOK, is)
}

// setBackup begins or changes a backup, or asks for a copy and waits for it.
func (a *Containers) setBackup(w http.ResponseWriter, c *fleet.Call) {
	p, ok := a.findBackedUp(w, c)
	if !ok {
		return
	}
	query := c.URL.Query()
	set := ledger.SetBackup{Placement: p.ID, Now: wire.ParseBool(query.Get("now"))}
	var err error
	if query.Has("every") {
		set.Every, err = wish.ParseBackup(query.Get("every"))
	}
	switch {
	case err != nil:
		wire.FailWith(w, wire.Invalid("%s", err))
		return
	case set.Every > 0 && p.Displaced:
		wire.Fail(w, http.StatusConflict, `container %s can have no backup, because a restore has left it behind: "ddocker cp %s:PATH ." saves its files`, p.Name, p.Name)
		return
	case set.Every > 0 && p.AutoRemove:
		wire.Fail(w, http.StatusConflict, `container %s can have no backup, because it runs with --rm and goes with its files when it ends: "ddocker commit" saves them`, p.Name)
		return
	case a.placement(p.ID) == nil:
		restore := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) string { return l.AdviseRestore(p) })
		wire.Fail(w, http.StatusConflict, `container %s is lost or removed, so it cannot be copied: %s`, p.Name, cmp.Or(restore, `see "ddocker backup"`))
		return
	}
	_, err = a.Decide(c.Context(), ledger.Command{SetBackup: &set})
	if err == nil && set.Now {
		err = a.awaitCopy(c.Context(), p)
	}
	if now := a.placement(p.ID); err != nil {
		wire.FailWith(w, err)
	} else {
		a.replyBackup(w, cmp.Or(now, p))
	}
}

func (a *Containers) placement(id string) *ledger.Placement {
	return ledger.See(a.Cfg.Log, func(l *ledger.Ledger) *ledger.Placement { return l.Placement(id) })
}

// awaitCopy returns when the copy that was asked for is made, or has failed.
func (a *Containers) awaitCopy(ctx context.Context, p *ledger.Placement) error {
	var failure error
	_, err := a.AwaitPlacement(ctx, p.ID, func(now *ledger.Placement) bool {
		switch {
		case now == nil || now.Backup == nil:
			failure = &ledger.Refusal{Code: ledger.Conflict, Message: fmt.Sprintf("container %s or its backup was removed meanwhile", p.Name)}
		case now.Backup.Asked == 0:
			return true
		case now.IsMigrating() && now.Migration.Early, a.isStalled(now): // that may take hours
			failure = &ledger.Refusal{Code: ledger.Conflict, Message: fmt.Sprintf(`container %s is moving, and is copied after that: see "ddocker why %s"`, p.Name, p.Name)}
		case a.Gone(now.Node):
			failure = &ledger.Refusal{Code: ledger.Conflict, Message: fmt.Sprintf("host %s does not answer: container %s is copied when it is back", a.Hosts.Name(now.Node), p.Name)}
		}
		return failure != nil
	})
	return cmp.Or(err, failure)
}

// explainBackup returns a sentence about a placement's backup, or "".
func (a *Containers) explainBackup(p *ledger.Placement) string {
	switch is := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) *protocol.Backup { return describeBackup(l, p) }); {
	case is == nil:
		return ""
	case !is.Failing.IsZero():
		return fmt.Sprintf(` Its backup fails: see "ddocker backup %s".`, p.Name)
	case is.Consistency == protocol.Inconsistent:
		return fmt.Sprintf(` Host %s has an inconsistent copy of it: see "ddocker backup %s".`, is.Host, p.Name)
	case is.Host != "":
		return fmt.Sprintf(" Host %s has a copy of it, which is renewed every %s.", is.Host, is.Every)
	}
	return " Its backup has no copy yet."
}

// showBackup makes the label say how often the container is copied now.
func showBackup(inspection []byte, p *ledger.Placement) []byte {
	return wire.Edit(inspection, "Config/Labels", func(text []byte) []byte {
		labels := wire.Row{}
		if string(text) != "null" && json.Unmarshal(text, &labels) != nil || p.Backup == nil && labels[protocol.LabelBackup] == nil {
			return text
		}
		if delete(labels, protocol.LabelBackup); p.Backup != nil {
			labels[protocol.LabelBackup] = wire.Raw(wish.FormatBackup(p.Backup.Every))
		}
		return wire.Raw(labels)
	})
}
