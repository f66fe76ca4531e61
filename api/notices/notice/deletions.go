package notice

import (
	"cmp"
	"slices"
	"strings"
	"sync"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/protocol/advice"
)

const (
	// unaskedTime is how long a host may take to find that a container was removed at its owner's request after all.
	unaskedTime = 3 * time.Second
	// burstGap is the longest pause between deletions that are told together.
	burstGap = time.Minute
	// maxSingle is how many such deletions get a notice each, and maxNames how many are named in a notice for more.
	maxSingle, maxNames = 3, 5
)

// remains says what is left of a container or volume.
type remains uint8

const (
	nothingRemains remains = iota
	ownBackup
	containersBackup // of a volume
	filesOnHost
)

// loss is a deletion, or a container or volume that is listed as lost, with the way back.
type loss struct {
	ledger.Deletion
	isLost  bool
	remains remains
	wayBack Text
}

// listDeletions tells owners of the containers, volumes and datasets that have gone without their command.
func listDeletions(l *ledger.Ledger, r Reader, now time.Time) (list []Notice) {
	type likeness struct {
		owner, by string
		kind      ledger.Kind
		isLost    bool
		remains   remains
	}
	alike, backups := map[likeness][]loss{}, sync.OnceValue(func() map[string]*ownersBackups { return listBackupsByOwner(l) })
	for _, one := range findLosses(l, r, now) {
		has := cmp.Or(backups()[one.Owner], &ownersBackups{})
		one.remains, one.wayBack = findWayBack(l, &one, has)
		if one.Stage != "" && one.remains != ownBackup && hasHeir(l, &one, has) {
			continue
		}
		key := likeness{one.Owner, one.By, one.Kind, one.isLost, one.remains}
		alike[key] = append(alike[key], one)
	}
	for _, rest := range alike {
		for len(rest) > 0 {
			n := 1
			for n < len(rest) && rest[n].At.Sub(rest[n-1].At) <= burstGap {
				n++
			}
			if n <= maxSingle {
				n = 1
			}
			list, rest = append(list, tellLosses(rest[:n], len(l.Deletions()) == ledger.MaxDeletions)), rest[n:]
		}
	}
	return list
}

// ownersBackups has one owner's volumes, also the removed ones with backups, and the removed containers with backups.
type ownersBackups struct {
	volumes    []*ledger.Object
	containers []*ledger.Placement
}

func listBackupsByOwner(l *ledger.Ledger) map[string]*ownersBackups {
	all := map[string]*ownersBackups{}
	of := func(owner string) *ownersBackups {
		all[owner] = cmp.Or(all[owner], &ownersBackups{})
		return all[owner]
	}
	volumes := l.Objects(ledger.Volume)
	for _, lost := range l.LastVolumeCopies() {
		volumes = append(volumes, lost.Object)
	}
	for _, o := range volumes {
		has := of(o.Owner)
		has.volumes = append(has.volumes, o)
	}
	for _, lost := range l.LastCopies() {
		has := of(lost.Placement.Owner)
		has.containers = append(has.containers, lost.Placement)
	}
	return all
}

func findLosses(l *ledger.Ledger, r Reader, now time.Time) (list []loss) {
	var restored []string // volumes that have come back with their containers
	for _, d := range l.Deletions() {
		switch {
		case !r.Gets(d.Owner), d.By == "" && now.Sub(d.At) < unaskedTime:
		case l.IsListed(&d):
			restored = append(restored, d.Volumes...)
		case d.Stage != "", !slices.Contains(restored, d.Key):
			list = append(list, loss{Deletion: d})
		}
	}
	isNews := func(owner string, at time.Time) bool { return r.Gets(owner) && now.Sub(at) <= MaxAge }
	addLost := func(d *ledger.Deletion, at time.Time) {
		if d != nil {
			d.At = at
			list = append(list, loss{Deletion: *d, isLost: true})
		}
	}
	for _, lost := range l.Records(ledger.Lost) {
		if isNews(lost.Placement.Owner, lost.Since) {
			addLost(l.DescribeLoss(lost), lost.Since)
		}
	}
	for _, lost := range l.LostVolumes() {
		if thing := lost.Object.Thing(); isNews(thing.Owner, lost.Since) {
			addLost(l.DescribeDeletion(thing.Kind, thing.Key), lost.Since)
		}
	}
	return list
}

// hasHeir reports whether a volume has been restored, or compose has recreated a container, which passes its backup on.
func hasHeir(l *ledger.Ledger, d *loss, has *ownersBackups) bool {
	if d.Kind == ledger.Volume {
		return slices.ContainsFunc(has.volumes, func(o *ledger.Object) bool { return o.Restored && string(o.Called()) == d.Name })
	}
	t, _ := l.Resolve(d.Name) // an unknown container has no owner
	return t.Owner() == d.Owner && l.CopyOf(t.Placement) != nil
}

func findWayBack(l *ledger.Ledger, d *loss, has *ownersBackups) (remains, Text) {
	if d.Kind == ledger.Volume && d.Stage != "" {
		for _, o := range has.volumes {
			isRestored := o.IsRestoring() || !o.IsLeft() && o.Naming.At.After(d.At)
			if c := l.CopyOf(o); c != nil && c.Stage == d.Stage && !isRestored {
				ref := d.Name
				isNamesake := func(other *ledger.Object) bool {
					return other != o && string(other.Called()) == d.Name
				}
				if slices.ContainsFunc(has.volumes, isNamesake) {
					ref = ledger.Short(c.ID())
				}
				return ownBackup, say("Its backup is kept: restore it with %s, or read it with %s",
					advice.RestoreVolume(ref), advice.ReadVolumeBackup(ref))
			}
		}
	}
	for _, p := range has.containers {
		c := l.CopyOf(p)
		if c == nil {
			continue
		}
		isOwn := d.Kind == ledger.KindContainer && p.ID == d.Key
		if !isOwn && !d.IsVolumeIn(c) {
			continue
		}
		ways := say("read it with %s", advice.ReadBackup(l.CopyRef(p)))
		if !p.IsDoneJob() {
			ways = say("restore it with %s, or %s", advice.Restore(l.CopyRef(p)), ways)
		}
		for _, v := range c.Volumes {
			if o := l.Object(ledger.Volume, v.Name); o != nil && o.Index < c.Index && !o.IsLeft() {
				ways = say("%s. Volume %s still exists and may be newer than the backup: a new container can mount it as it is", ways, string(o.Called()))
			}
		}
		if isOwn {
			return ownBackup, say("Its backup is kept: %s", ways)
		}
		return containersBackup, say("The backup of container %s has its files: %s", p.Name, ways)
	}
	const kept = "It has no backup, but no files were deleted: when the host is up, %s lists it as %s"
	if old, unknown := l.Find(d.Container, ledger.Stranded); unknown == nil {
		return filesOnHost, say(kept, advice.Command("ddocker ps -a"), ledger.NameWithHost(old.Name, old.Host))
	}
	if old := l.LeftVolume(d.Key); d.Kind == ledger.Volume && old != nil && old.Index == d.Index {
		return filesOnHost, say(kept, advice.Command("ddocker volume ls"), string(old.Called()))
	}
	return nothingRemains, say("There is no backup of it")
}

// tellLosses returns one notice for losses that are alike. MayBeMore says that the ledger may have forgotten some.
func tellLosses(all []loss, mayBeMore bool) Notice {
	first, last := &all[0], &all[len(all)-1]
	n := Notice{Topic: string(protocol.NoticeRemoved) + "/" + string(first.Kind) + "/" + first.Key, Event: protocol.NoticeRemoved, At: last.At, User: first.Owner}
	var names, hosts []string
	for i := range all {
		names, hosts = append(names, all[i].Name), append(hosts, all[i].Host)
	}
	on := say(" on %s", sayNames(slices.Compact(slices.Sorted(slices.Values(hosts)))))
	if first.Kind == ledger.KindDataset {
		on = say("")
	}
	what, wayBack := say("%s %s%s was", first.Kind, first.Name, on), first.wayBack
	if len(all) > 1 {
		what = say("%d of your %ss%s (%s) were", len(all), first.Kind, on, sayNames(names))
		if mayBeMore {
			what = say("at least %s", what)
		}
		wayBack = map[remains]Text{
			nothingRemains:   say("There is no backup of them"),
			ownBackup:        say("%s lists their backups. For example, %s: %s", advice.Command(ledger.BackupCommand(first.Kind)), first.Name, wayBack),
			containersBackup: say("%s lists the backups with their files. For example, %s: %s", advice.Command("ddocker backup"), first.Name, wayBack),
			filesOnHost:      say("Their hosts keep them. For example, %s: %s", first.Name, wayBack),
		}[first.remains]
	} else if first.Kind == ledger.KindContainer {
		n.Container = first.Name
	}
	switch {
	case first.isLost:
		n.Text = say("%s lost with the host or its Docker data, and may come back with that. %s", what, wayBack)
	case first.By == "":
		n.At = n.At.Add(unaskedTime) // when it became news
		n.Text = say("%s removed, probably with the host's own Docker. %s", what, wayBack)
	default:
		n.Text = say("%s removed by %s. %s", what, first.By, wayBack)
	}
	return n
}

func sayNames(names []string) Text {
	if more := len(names) - maxNames; more > 0 {
		return say("%s and %d more", strings.Join(names[:maxNames], ", "), more)
	}
	return say("%s", strings.Join(names, ", "))
}
