package agent

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/volume"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/protocol"
)

// The judges of volumes take runs and containers from the engines, files from the disks, and requests from the users. The ledger
// tells them only when the move of a container takes a volume along, when a move has lost its target, and what is still under way.

// listRecords returns the files that never change. The caller must hold the lock, as for all methods of a lineage.
func (n *lineage) listRecords() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(n.files)), func(name string) bool { return !strings.HasPrefix(name, recordPrefix) })
}

// listLost returns the writes that a directory lacks.
func (n *lineage) listLost(dir string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(n.files)), func(name string) bool {
		text, _ := os.ReadFile(filepath.Join(dir, name)) // a missing file has no text
		return string(text) == n.files[name]
	})
}

// findLineage returns what an engine's volume must have. A new one begins with the backup, or without a restore with all
// records. The caller must hold the lock.
func (d *depot) findLineage(v *stash, name string) *lineage {
	if at := slices.IndexFunc(v.lines, func(n *lineage) bool { return n.name == name }); at >= 0 {
		return v.lines[at]
	}
	n := &lineage{name: name, files: map[string]string{}}
	if maps.Copy(n.files, v.restoredFiles); !v.restored {
		for _, record := range v.lines[len(v.lines)-1].listRecords() {
			n.files[record] = record
		}
	}
	v.lines = append(v.lines, n)
	return n
}

// mayBeRemoved reports whether its owner may have removed a volume while no container kept it. The caller must hold the lock.
// The volume is not judged then.
func (d *depot) mayBeRemoved(v *stash) bool {
	return slices.ContainsFunc(v.removals, func(removal *span) bool {
		return v.restored || len(d.outs) > 0 || !slices.ContainsFunc(d.lodgers, func(l *lodger) bool {
			isGone := slices.ContainsFunc(l.removals, func(s *span) bool { return s.from <= removal.to })
			return slices.Contains(l.stashes, v) && l.made <= removal.from && !isGone
		})
	})
}

// judgeStart judges the directory with which a run begins, and reports whether its writes count. The caller must hold the lock.
func (d *depot) judgeStart(l *lodger, run *visit, at *mounted, dir string) bool {
	if d.mayBeRemoved(at.stash) {
		return false
	}
	// A host's own engine, or a host that has not heard of the restore, may start a container on the replaced volume.
	if a := run.host.inside(); at.isReplaced() && !run.byEngine && a != nil && a.Log.Applied() >= at.chosenAt {
		d.wrong("%s starts on %s with %s, which was replaced", l.name, run.host.name, at.line.name)
	}
	lost := at.line.listLost(dir)
	// Writes to a lent directory do not count, and only a host's own engine may start a container there.
	if real, _ := filepath.EvalSymlinks(dir); run.byEngine && strings.Contains(real, ".lent-") {
		d.count("starts outside the cluster in a lent directory")
		return false
	}
	if at.line.read = d.now(); len(lost) > 0 {
		d.wrong("%s starts on %s without %d of %d writes of %s: %.100s", l.name, run.host.name, len(lost), len(at.line.files), at.line.name, fmt.Sprint(lost))
	}
	return len(lost) == 0
}

// homeVolume is a directory in which an engine would let a container write.
type homeVolume struct {
	engine.Volume
	host *simHost
}

func (h homeVolume) String() string { return h.host.name }

func (h homeVolume) isWritten() bool {
	return slices.ContainsFunc(h.Users, func(u engine.VolumeUser) bool { return u.Running })
}

// isUnused reports whether the directory has no files and no user's container, as a volume has before it becomes a placeholder.
func (h homeVolume) isUnused() bool {
	files, _ := os.ReadDir(h.Dir)
	return len(files) == 0 && !slices.ContainsFunc(h.Users, func(u engine.VolumeUser) bool { return lodgerName.MatchString(u.Name) })
}

// findHomes returns the real directories of the volumes with this name on the engines, without unused ones.
func (d *depot) findHomes(name string) (homes []homeVolume) {
	for _, m := range d.machines {
		var hidden bool
		if d.change(func() { hidden = d.hidden[m] }); hidden {
			continue
		}
		v, _ := m.disks.Volume(context.Background(), name) // without the volume, Dir is empty
		if info, err := os.Lstat(v.Dir); err == nil && info.IsDir() && !(homeVolume{v, m}).isUnused() {
			homes = append(homes, homeVolume{v, m})
		}
	}
	return homes
}

// listLines returns the lineages that have writes, of the volumes that must exist.
func (d *depot) listLines() (all []*lineage) {
	d.change(func() {
		for _, v := range d.stashes {
			for _, n := range v.lines {
				if len(n.files) > 0 && !d.mayBeRemoved(v) {
					all = append(all, n)
				}
			}
		}
	})
	return all
}

// judgeWriters reports a volume that is writable on two hosts now.
func (d *depot) judgeWriters() {
	for _, n := range d.listLines() {
		homes := d.findHomes(n.name)
		if len(homes) > 1 {
			homes = slices.DeleteFunc(homes, func(h homeVolume) bool { return !h.isWritten() && d.isStranded(n.name, h.host) })
		}
		carried := len(homes) > 1 && d.isCarried(n.name)
		d.change(func() {
			n.carried = carried || n.carried && (len(homes) > 1 || len(d.hidden) > 0)
			// While a container moves with its volume, both hosts may have the directory, but containers run in only one.
			if n.carried {
				homes = slices.DeleteFunc(homes, func(h homeVolume) bool { return !h.isWritten() })
			}
			if len(homes) > 1 && len(d.outcome.Wrong) == 0 {
				d.wrong("%s is writable on two hosts: %v", n.name, homes)
			}
		})
	}
}

// isStranded reports whether a live agent knows that the host was removed as the target of the volume's latest move, after the
// switch. Like a host that is cut off beside a restore, it keeps its copy until it has joined again.
func (d *depot) isStranded(name string, host *simHost) bool {
	return slices.ContainsFunc(d.machines, func(m *simHost) bool {
		a := m.inside()
		return a != nil && ledger.See(a.Log, func(l *ledger.Ledger) bool {
			o := l.Object(ledger.Volume, name)
			if o == nil || !slices.Contains(o.Stranded, host.name) {
				return false
			}
			return o.Transferred.To == host.name && o.Transferred.Reason == ledger.AbortFailed
		})
	})
}

// isCarried reports whether a live agent knows of a container that moves with the volume, or of its remnant.
func (d *depot) isCarried(name string) (is bool) {
	for _, m := range d.machines {
		a := m.inside()
		if a == nil {
			continue
		}
		a.Log.View(func(l *ledger.Ledger) {
			is = is || slices.ContainsFunc(l.Migrating(), func(p *ledger.Placement) bool {
				return slices.ContainsFunc(p.Migration.Volumes, func(v ledger.MountedVolume) bool { return v.Name == name })
			})
			for _, node := range l.NodeIDs() {
				is = is || slices.ContainsFunc(l.Remnants(node), func(r ledger.Remnant) bool { return slices.Contains(r.Volumes, name) })
			}
		})
	}
	return is
}

// listed is a container in the list of its engine.
type listed struct {
	container.Summary
	host *simHost
}

// listContainers returns the containers of all engines that have the text in their names.
func (d *depot) listContainers(text string) (all []listed) {
	for _, m := range d.machines {
		rows, _ := m.listHeld() // an engine may restart while users act
		for _, r := range rows {
			if strings.Contains(r.Names[0], text) {
				all = append(all, listed{r, m})
			}
		}
	}
	return all
}

// judge lets the jobs run, waits until all is quiet, reads every volume, and removes everything.
func (d *depot) judge() {
	began := time.Now()
	for _, phase := range []struct {
		when string
		list func() []string
	}{
		{"when all is quiet", d.listUnquiet}, {"when the jobs have room", d.listUnfinished}, {"at the end", d.listUnusable}, {"after the removals", d.listUnremoved},
	} {
		d.note(-1, "the judge looks %s", phase.when)
		d.judgePoints()
		for _, wrong := range d.await(func() []string {
			if len(d.outcome.Wrong) > 0 {
				return nil
			}
			return phase.list()
		}) {
			d.wrong("%s, %s", phase.when, wrong)
		}
	}
	d.outcome.Orphans = time.Since(began).Seconds()
	d.countTransfers()
	d.judgeReplicas()
	d.change(func() {
		d.stashes, d.lodgers, d.orders, d.drains, d.abandoned, d.outs, d.works = nil, nil, nil, nil, nil, nil, nil
	})
}

// listUnquiet returns what is under way, left over, frozen or lost.
func (d *depot) listUnquiet() (wrong []string) {
	if wrong = d.listUnderWay(); len(wrong) > 0 {
		return wrong
	}
	for _, m := range d.machines {
		for _, o := range ledger.See(m.inside().Log, (*ledger.Ledger).Transferring) {
			return []string{fmt.Sprintf("the move of %s is at the stage %s", o.Name, o.Transfer.Stage)}
		}
		for name, dir := range m.twin.VolumeDirs() {
			for _, left := range must(filepath.Glob(dir + ".*")) {
				if !strings.Contains(left, ".kept-") && !strings.HasSuffix(left, ".moved-here") { // the writes in a lent directory, and an empty mark
					wrong = append(wrong, fmt.Sprintf("%s of %s is left on %s", filepath.Base(left), name, m.name))
				}
			}
		}
	}
	for _, c := range d.listContainers("") {
		if c.host.twin.IsFrozen(c.ID) {
			wrong = append(wrong, c.Names[0]+" is frozen")
		}
	}
	for _, n := range d.listLines() {
		homes := d.findHomes(n.name)
		d.change(func() {
			if len(homes) != 1 {
				wrong = append(wrong, fmt.Sprintf("%s has its directory on %d hosts: %v", n.name, len(homes), homes))
			} else if lost := n.listLost(homes[0].Dir); len(lost) > 0 {
				wrong = append(wrong, fmt.Sprintf("%s has lost %d writes on %v: %.100s", n.name, len(lost), homes[0], fmt.Sprint(lost)))
			}
		})
	}
	if len(wrong) > 0 {
		return wrong
	}
	return slices.Concat(d.listOnReplaced(), d.left(), d.idle())
}

// mustRun reports whether a job has yet to reach its end. The caller must hold the lock.
func (d *depot) mustRun(l *lodger) bool {
	// A job that a restore has given up need not run.
	isGivenUp := slices.ContainsFunc(l.stashes, func(v *stash) bool { return slices.Contains(v.givenUp, l.name) || d.mayBeRemoved(v) })
	if !l.Job || l.made == never || len(l.stops)+len(l.removals) > 0 || isGivenUp {
		return false
	}
	if l.After != nil && !d.mustRun(l.After) && !l.After.hasSucceeded() {
		return false
	}
	failures := slices.DeleteFunc(slices.Clone(l.visits), func(r *visit) bool { return !r.fell && (!r.own || r.code == 0) })
	return l.runs() || !l.hasSucceeded() && len(failures) <= l.Fails
}

// hasSucceeded reports whether a job has ended with 0, and no user has interfered.
func (l *lodger) hasSucceeded() bool {
	last := l.lastVisit()
	return last != nil && !last.isOpen() && last.code == 0 && len(l.stops)+len(l.removals) == 0
}

// listUnfinished returns the jobs that have yet to end. It stops all other containers with volumes, and leaves one host with
// a GPU free. The other hosts stay full.
func (d *depot) listUnfinished() (wrong []string) {
	d.change(func() {
		for _, l := range d.lodgers {
			if d.mustRun(l) {
				wrong = append(wrong, fmt.Sprintf("job %s has not run to its end, after %d runs", l.name, len(l.visits)))
			}
		}
	})
	if len(wrong) == 0 {
		return d.listUnquiet()
	}
	free := d.machines[slices.IndexFunc(d.plan.GPUs, func(gpus int) bool { return gpus > 0 })]
	for _, c := range d.listContainers("") {
		var l *lodger
		d.change(func() { l = d.findLodger(c.Names[0]) })
		p := c.host.placement(c.ID)
		if l == nil {
			continue
		}
		isRival, fills := !l.Job && len(l.stashes) > 0, len(l.stashes) == 0 && c.host == free
		switch {
		case fills, strings.Contains(c.Names[0], "-on-"), isRival && c.State == "created": // the last keeps its place for its start
			d.try(c.host, http.MethodDelete, "/containers/"+c.ID+"?force=1")
		case isRival && (c.State == "running" || p.HasQueueEntry()):
			d.try(c.host, http.MethodPost, "/containers/"+c.ID+"/stop")
		case l.Job && p.Waits():
			d.moveCancelled(l, p, free)
		}
	}
	return wrong
}

// moveCancelled does what "why" advises for a job whose volume stays because its move was cancelled.
func (d *depot) moveCancelled(l *lodger, p *ledger.Placement, to *simHost) {
	for _, v := range l.stashes {
		o := ledger.See(to.inside().Log, func(lg *ledger.Ledger) *ledger.Object { return lg.Object(ledger.Volume, v.name) })
		if o == nil || o.Transferred == nil {
			continue
		}
		if o.Transferred.Reason == ledger.AbortCancelled && o.Transferred.At.After(p.QueueEntry.Since) {
			owner := d.newVolumeUser(slices.Index(simUsers(), v.owner), 300)
			owner.request(http.MethodPost, "/ddocker/volumes/"+v.name+"/move", protocol.VolumeMoveRequest{Host: to.name}, nil)
		}
	}
}

// listUnusable starts a container with each volume that its owner sees, which judges its files. It returns those that none has read.
func (d *depot) listUnusable() (wrong []string) {
	began := d.now()
	for _, v := range d.stashes {
		u := d.newVolumeUser(slices.Index(simUsers(), v.owner), 200)
		var has volume.ListResponse
		u.request(http.MethodGet, "/volumes", nil, &has)
		for _, seen := range has.Volumes {
			if stashName.FindString(seen.Name) != v.name {
				continue
			}
			if l, got := u.createWith(terms{}, []*stash{v}, []string{seen.Name}); got == answerYes {
				u.start(l)
				time.Sleep(time.Microsecond) // see startProgram
			}
		}
	}
	for _, n := range d.listLines() {
		d.change(func() {
			if n.read < began {
				wrong = append(wrong, "no container starts with "+n.name)
			}
		})
	}
	for _, v := range d.stashes {
		var dirs []string
		for _, n := range v.lines {
			for _, h := range d.findHomes(n.name) {
				dirs = append(dirs, h.Dir)
			}
		}
		d.change(func() {
			for _, record := range v.copied {
				isThere := slices.ContainsFunc(dirs, func(dir string) bool { return len(must(filepath.Glob(dir+"/"+record))) > 0 })
				if !isThere && !d.mayBeRemoved(v) {
					wrong = append(wrong, fmt.Sprintf("%s has lost %s, which was copied into it", v.name, record))
				}
			}
		})
	}
	return wrong
}

// listUnremoved removes all containers, volumes and backups through the cluster, and returns what the engines still have.
func (d *depot) listUnremoved() (wrong []string) {
	d.change(func() { d.stashes = nil })
	by := d.machines[0]
	rows, _ := by.docker().ContainerList(d.soon(), container.ListOptions{All: true}) // the engines are asked below
	for _, r := range rows {
		d.try(by, http.MethodDelete, "/containers/"+r.ID+"?force=1")
	}
	has, _ := by.docker().VolumeList(d.soon(), volume.ListOptions{})
	for _, v := range has.Volumes {
		d.try(by, http.MethodDelete, "/volumes/"+v.Name)
		for _, m := range d.listAbandoned() { // what a host had yet to remove when it was removed by force stays there, unmanaged
			d.try(by, http.MethodDelete, "/volumes/"+m.name+"/"+v.Name)
		}
	}
	for _, c := range d.listContainers("") {
		wrong = append(wrong, fmt.Sprintf("%s is left on %s", c.Names[0], c.host.name))
	}
	for _, m := range d.machines {
		for _, v := range must(m.engine().VolumeList(d.soon(), volume.ListOptions{})).Volumes {
			wrong = append(wrong, fmt.Sprintf("volume %s is left on %s", v.Name, m.name))
		}
		for _, stage := range m.listStages() {
			if d.plan.Seed%lease == 0 && strings.HasPrefix(filepath.Base(stage), "volume-") { // it may take a minute, so once for each cluster
				wrong = append(wrong, fmt.Sprintf("stage %s is left on %s", filepath.Base(stage), m.name))
			}
		}
	}
	return wrong
}
