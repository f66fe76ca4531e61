package backups

import (
	"context"
	"errors"
	"slices"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/machine/files"
)

// isMountedElsewhere reports whether the settings or a container have given a backup to a volume of this host that a plugin or a device has.
// The ledger cannot tell that of a volume that a container has created.
func (n *Backups) isMountedElsewhere(name string) bool {
	if o := n.Objects.Object(ledger.Volume, name); o == nil || o.Backup == nil || !(o.Backup.Usual || o.Backup.ForContainers) || o.Backup.Copy != nil {
		return false
	}
	_, err := n.Cfg.Files.ExamineVolume(n.Life, n.Cfg.ID, name, -1)
	return errors.Is(err, engine.ErrMountedVolume)
}

// addVolumes completes a pass with the named volumes, and with all that containers write together with them. Of these it takes
// those that have a backup.
func (n *Backups) addVolumes(ctx context.Context, leader *member, names []string) []*member {
	all, seen := []*member{leader}, map[string]bool{}
	for ; len(names) > 0; names = names[1:] {
		if seen[names[0]] {
			continue
		}
		name, m := names[0], leader
		if seen[name] = true; name != leader.Volume {
			o := n.Objects.Object(ledger.Volume, name)
			if !ledger.See(n.Cfg.Log, func(l *ledger.Ledger) bool { return l.MayCopyWith(leader.of, o) }) {
				continue
			}
			m = newMember(o, ledger.MemberStage(name, leader.pull.Stage))
			all = append(all, m)
		}
		n.prepareVolume(ctx, m)
		for _, writer := range m.writers {
			names = append(names, writer.Writes...)
		}
	}
	return all
}

// prepareVolume finds the writers of a volume, and what this host has of its files.
func (n *Backups) prepareVolume(ctx context.Context, m *member) {
	o := m.of.(*ledger.Object)
	m.Directory.Node, m.pull.From = o.Home, files.Source{Node: o.Home, Volume: o.Name}
	facts, err := n.Cfg.Files.ExamineVolume(ctx, o.Home, o.Name, -1)
	m.writers = slices.DeleteFunc(facts.Users, func(u engine.VolumeUser) bool { return !slices.Contains(u.Writes, o.Name) })
	if m.err = err; !o.Backup.IsOf(o.Home, facts.Identity) { // the ledger keeps the old copies apart
		return
	}
	if stage := ledger.See(n.Cfg.Log, func(l *ledger.Ledger) string { return l.HandoverStage(o.Name, n.Cfg.ID) }); stage != "" {
		n.Objects.SettleSealed(ctx, o.Name) // fills that stage; after an error, the files are sent
		m.pull.Seeds = files.Pieces{files.WholeVolume: {Node: n.Cfg.ID, Stage: stage}}
	}
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		if len(m.writers) == 0 && o.Backup.Copy != nil { // the group outlives "compose down"
			last := engine.VolumeUser{ID: "removed"}
			for _, part := range l.GroupOf(ledger.Point{Of: o, Copy: o.Backup.Copy}) {
				last.Writes = append(last.Writes, part.Of.Name)
			}
			m.writers = append(m.writers, last)
		}
		if m.findBasis(l, n.Cfg.ID) {
			return
		}
		for _, p := range l.LiveUsersOf(o) {
			if c := l.CopyOn(p, n.Cfg.ID); c != nil && l.AsksForBackup(p, o) {
				if at := slices.IndexFunc(c.Volumes, func(v ledger.MountedVolume) bool { return v.Name == o.Name }); at >= 0 {
					m.pull.Seeds, m.Copy.Seed = files.Pieces{files.WholeVolume: {Node: c.Node, Stage: c.Stage, Path: c.Volumes[at].At}}, o.Name
				}
			}
		}
	})
}

// findCarriers returns, by volume, a container whose pass on the node copies that volume too.
func findCarriers(l *ledger.Ledger, list []ledger.Subject, node string) map[string]*ledger.Placement {
	carriers := map[string]*ledger.Placement{}
	for _, s := range list {
		p, _ := s.(*ledger.Placement)
		if b := p.BackupRecord(); b == nil || b.BackupHost.Node != node || b.Failure != nil {
			continue
		}
		// A first copy may be put off, and so may that of an ended member. The volumes are copied alone meanwhile.
		mayBePutOff := l.CopyOf(p) == nil || l.HasIdleBackup(p)
		isWaiting := mayBePutOff && !l.IsBackupDue(p, time.Now())
		if isWaiting || !l.CanCopy(p) || l.CopiesAway(p, l.CopyOf(p)) {
			continue
		}
		for _, name := range p.Volumes {
			if o := l.Object(ledger.Volume, name); carriers[name] == nil && l.MayCopyWith(p, o) && o.Backup.Failure == nil {
				carriers[name] = p
			}
		}
	}
	return carriers
}
