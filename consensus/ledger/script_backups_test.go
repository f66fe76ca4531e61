package ledger

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"ddocker/protocol"

	"pgregory.net/rapid"
)

// runBackup carries out a command of a script about backups.
func (s *script) runBackup(verb string, a args) string {
	c, p := Command{}, s.ledger.Placement(a.word(0))
	for i := range s.ledger.lost {
		if lost := &s.ledger.lost[i].Placement; lost.ID == a.word(0) {
			p = lost
		}
	}
	mounted := func(key string) (list []MountedVolume) {
		for _, name := range a.keys[key] {
			list = append(list, MountedVolume{Name: name, At: "/" + name})
		}
		return list
	}
	switch verb {
	case "backup":
		c.SetBackup = &SetBackup{Placement: p.ID, Now: a.has("now"), Off: a.has("off")}
		if !a.has("now") && !a.has("off") {
			c.SetBackup.Every = time.Duration(a.number(a.word(1))) * time.Minute
		}
	case "entrust":
		c.Entrust = &Entrust{Placement: p.ID, Node: p.Node, BackupHost: a.key("to"), Why: a.key("why")}
	case "deposit":
		c.Deposit = &Deposit{Placement: p.ID, BackupHost: s.ledger.NextStage(p.Copying()), Asked: p.Copying().Asked, Why: a.key("why"), Unfit: a.has("unfit")}
		if c.Deposit.Why == "" {
			c.Deposit.Copy = &Copy{Image: imageID(a.key("image")), Named: mounted("named"), Volumes: mounted("vol"), Shared: mounted("shared"), Setup: p.Seen.Setup}
			c.Deposit.Copy.Consistency = protocol.Consistency(a.key("is"))
		}
		for _, name := range a.keys["with"] {
			c.Deposit.With = append(c.Deposit.With, MemberDeposit{Volume: name, Directory: Directory{p.Node, name}, Copy: &Copy{}})
		}
	case "revive":
		c.RestoreContainer = &RestoreContainer{Placement: p.ID, Copy: cmp.Or(s.ledger.CopyOf(p), &Copy{}).Index, AllowEmpty: a.has("empty")}
	case "sight":
		c.ReportState = &ReportState{Placement: p.ID, Node: p.Node, Container: p.Container, StateReport: StateReport{!a.has("ended"), a.has("paused"), cmp.Or(a.key("setup"), "first")}}
		c.ReportState.Interrupted = a.has("interrupted")
	case "lag":
		c.CountLag = &CountLag{Placement: p.ID, Node: p.Node}
	case "failover":
		has := cmp.Or(s.ledger.StandbyCopy(p), &Copy{BackupHost: BackupHost{Node: "none"}})
		c.RestoreContainer = &RestoreContainer{Placement: p.ID, Copy: has.Index, Standby: has.Node, Run: p.Run}
		if a.key("run") != "" {
			c.RestoreContainer.Run = a.run()
		}
	case "shelve":
		c.Retire = &Retire{Container: a.word(0), Node: a.key("on"), Absent: a.has("absent"), Resume: a.has("resume")}
	case "displace":
		c.Displace = &Displace{Placement: p.ID, Node: cmp.Or(a.key("on"), p.Node), Run: p.Run}
	case "enlist":
		c.Enlist = newEnlist(a.word(0), a.word(1), a.key("on"))
		c.Enlist.Successor, c.Enlist.Volumes, c.Enlist.Running = a.key("after"), a.keys["vol"], a.has("running")
	}
	data, err := Encode(c)
	if err != nil {
		s.t.Fatal(err)
	}
	return s.apply(data)
}

// newEnlist returns the command for a displaced container with a little memory.
func newEnlist(name, container, node string) *Enlist {
	c := &Enlist{Node: node, Displaced: true}
	c.Placement, c.Container, c.Name, c.Request.Memory, c.Place.Memory = name, container, name, 1<<20, 1<<20
	return c
}

func backupState(b *strings.Builder, l *Ledger) {
	all := l.BackedUp()
	for i := range l.lost {
		all = append(all, &l.lost[i].Placement)
	}
	for _, p := range all {
		is := p.Backup
		if is == nil {
			continue
		}
		fmt.Fprintf(b, "%s is copied every %v to %s", p.Name, is.Every, cmp.Or(l.NodeName(is.BackupHost.Node), "no host"))
		if c := l.CopyOf(p); c != nil {
			fmt.Fprintf(b, "; %s has the copy of %s", l.NodeName(c.Node), c.At.Format(time.TimeOnly))
		}
		if f := is.Failure; f != nil {
			fmt.Fprintf(b, "; it fails since %s: %s; unfit are %v", f.Since.Format(time.TimeOnly), f.Why, is.Unfit)
		}
		if is.Asked != 0 {
			b.WriteString("; a user waits")
		}
		b.WriteString("\n")
	}
	for _, o := range l.Objects(Volume) {
		for _, c := range l.PointsOf(o) {
			fmt.Fprintf(b, "%s has a point of volume %s of %s\n", l.NodeName(c.Node), o.Name, c.At.Format(time.TimeOnly))
		}
		if called := l.volumeNamesFor(o.Owner)[o.Name]; called != "" {
			fmt.Fprintf(b, "%s calls volume %s %s\n", o.Owner, o.Name, called)
		}
	}
	for _, d := range l.displaced {
		fmt.Fprintf(b, "container %s of %s on %s is displaced with %v, shelved: %t\n", d.Container, cmp.Or(l.given[d.Container], "no user"), d.Host, d.Volumes, !d.Retired.IsZero())
	}
}

// drawBackup returns the command that takes a placement one step towards the start of its copy, or another about its backup.
func drawBackup(t *rapid.T, l *Ledger, p *Placement, node string) Command {
	if at := rapid.IntRange(0, 2*len(l.lost)).Draw(t, "lost"); at < len(l.lost) && l.CopyOf(&l.lost[at].Placement) != nil {
		return Command{RestoreContainer: &RestoreContainer{Placement: l.lost[at].Placement.ID, Copy: l.lost[at].Placement.Backup.Copy.Index}}
	}
	switch {
	case len(l.displaced) > 0 && rapid.Bool().Draw(t, "shelve"):
		return Command{Retire: &Retire{Node: node, Container: l.displaced[len(l.displaced)-1].Container}}
	case !l.replaysBelow(20) && rapid.IntRange(0, 3).Draw(t, "give up") == 3:
		return Command{Displace: &Displace{Placement: p.ID, Node: p.Node, Run: p.Run}}
	case p.Backup == nil:
		return Command{SetBackup: &SetBackup{Placement: p.ID, Every: time.Hour}}
	case l.nodes[p.Backup.BackupHost.Node] == nil || p.Backup.BackupHost.Node == p.Node:
		return Command{Entrust: &Entrust{Placement: p.ID, Node: p.Node, BackupHost: node}}
	case l.CopyOf(p) == nil || p.Backup.Copy.Node == p.Node:
		made := &Copy{}
		for _, name := range p.Volumes { // as a backup host lists them
			if o := l.Object(Volume, name); o == nil || o.Cache {
				continue
			}
			list := rapid.SampledFrom([]*[]MountedVolume{&made.Volumes, &made.Shared}).Draw(t, "copied or shared")
			*list = append(*list, MountedVolume{Name: name, At: "/" + name})
		}
		return Command{Deposit: &Deposit{Placement: p.ID, BackupHost: l.NextStage(p.Backup), Copy: made}}
	}
	return Command{RestoreContainer: &RestoreContainer{Placement: p.ID, Copy: p.Backup.Copy.Index}}
}
