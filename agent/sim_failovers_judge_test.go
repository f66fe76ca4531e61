package agent

import (
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"ddocker/consensus/ledger"
)

// The judges of failovers take runs and containers from the engines, files from the disks, requests from the users, and silence
// and quorum from the cables. The ledger tells them only who is queued, and which volumes are kept.

// judgeStart judges a run that begins. The caller must hold the lock.
func (w *ward) judgeStart(run *wardRun) {
	g, last := w.siege, w.lastRun()
	if run.local {
		g.count("containers that an engine restarted before its agent ran")
		wasStopped := false
		for _, r := range w.runs { // a stop from its host's absence ends a run that the engine has begun
			if r != run && r.id == run.id && last != nil && last.id == run.id {
				wasStopped = !r.crashed
			}
		}
		if wasStopped && !w.removed { // Docker starts a stopped container with the policy "always"
			w.starts = append(w.starts, &span{run.from, run.from})
		}
		return
	}
	if why := w.whyHalted(); why != "" {
		g.wrong("%s starts on %s, although %s", w.name, run.host.name, why)
	}
	if run.unsure = w.bypassed && g.wasIsolated(run.host); last == nil || last.host == run.host {
		if last != nil && last.crashed && w.Failover { // it counts for the limit of a day, unless its owner has started it
			w.failovers++
			g.count("restarts on a machine that is back")
		}
		return
	}
	if g.wasIsolated(run.host) && slices.ContainsFunc(w.runs, func(r *wardRun) bool { return r.id == run.id }) {
		run.local = true // its owner has started the old container on a host that is cut off
		return
	}
	// Two containers of a name may run until the old host is back.
	if last.isOpen() {
		g.count("containers that ran twice for a while")
	}
	switch overdue := g.overdue[last.host]; {
	case w.relocations > 0:
		w.relocations--
	case !w.Failover:
		g.wrong("%s has no failover, and has gone unasked from %s to %s", w.name, last.host.name, run.host.name)
	case last.host == g.expelled: // an administrator has said that it is dead
		w.failovers++
		g.count("failovers from a removed host")
	case len(overdue) == 0 || overdue[len(overdue)-1] < last.from:
		g.wrong("%s has failed over to %s, although %s was not silent to a quorum for its delay", w.name, run.host.name, last.host.name)
	case w.Job:
		w.failovers++
		g.count("failovers of a job")
	case w.Backup:
		w.failovers++
		g.count("failovers from a backup")
	default:
		w.failovers++
		g.count("failovers from the image")
	}
}

// judgeProgress reports the containers that should have failed over by now. The caller must hold the lock.
func (g *siege) judgeProgress() {
	if len(g.breaks) != 1 {
		return
	}
	b := g.breaks[0]
	if !b.alone || !slices.Contains([]string{cutOff, powerLost, shutDown}, b.kind) || g.now()-b.from < failoverDelay+failoverWithin {
		return
	}
	b.alone = false // once is enough
	settled := b.from - 2*time.Second
	for _, w := range g.wards {
		last := w.lastRun()
		switch {
		case !w.Failover || last == nil || last.host != b.host || last.exited:
		case last.from > settled || last.to < b.from || w.asked > settled || w.failovers >= 3:
		case hasAny(w.stops, last.from) || w.relocations > 0:
		case w.GPU && (w.Backup || g.isQueued(w)): // with files, it goes only where there is free capacity
		case w.Replica && g.hasReplicaOnStandby(w, settled):
		default:
			g.wrong("%s does not run again, although %s has been silent to a quorum since %v: %s", w.name, b.host.name, b.from, g.explain(w))
		}
	}
}

// hasReplicaOnStandby reports whether an owner has moved another replica to the ward's standby host since that time.
func (g *siege) hasReplicaOnStandby(w *ward, since time.Duration) bool {
	var standby string
	g.viewPlacement(w, func(l *ledger.Ledger, p *ledger.Placement) {
		standby = l.NodeName(l.ProtectionOf(p, time.Now()).Standby)
	})
	return slices.ContainsFunc(g.wards, func(other *ward) bool {
		last := other.lastRun()
		return other.Replica && other.moved && last != nil && last.from > since && last.host.name == standby
	})
}

// viewPlacement calls see with the ward's placement in the newest ledger, if that has one.
func (g *siege) viewPlacement(w *ward, see func(*ledger.Ledger, *ledger.Placement)) {
	var newest *agent
	for _, m := range g.machines {
		if a := m.inside(); a != nil && (newest == nil || a.Log.Applied() > newest.Log.Applied()) {
			newest = a
		}
	}
	newest.Log.View(func(l *ledger.Ledger) {
		if t, _ := l.Resolve(w.name); t.Placement != nil {
			see(l, t.Placement)
		}
	})
}

func (g *siege) isQueued(w *ward) (queued bool) {
	g.viewPlacement(w, func(_ *ledger.Ledger, p *ledger.Placement) { queued = p.Waits() })
	return queued
}

// listKept returns the ward's volumes that have given up their name.
func (g *siege) listKept(w *ward) (kept []*ledger.Object) {
	g.viewPlacement(w, func(l *ledger.Ledger, _ *ledger.Placement) {
		for _, o := range l.Objects(ledger.Volume) {
			if o.IsLeft() && string(o.Formerly) == "data-of-"+w.name {
				kept = append(kept, o)
			}
		}
	})
	return kept
}

// explain returns why the cluster does not fail a ward over, for a message.
func (g *siege) explain(w *ward) (why string) {
	g.viewPlacement(w, func(l *ledger.Ledger, p *ledger.Placement) {
		is := l.ProtectionOf(p, time.Now())
		why = fmt.Sprintf("gap %q %s %s", is.Blocker, is.Detail, p.Why)
	})
	return why
}

// mustRun reports whether nothing but the cluster can have ended the ward's last run. The caller must hold the lock.
// After a host's removal, one with failover need not run, because a lost container comes back where it was.
func (w *ward) mustRun() bool {
	last := w.lastRun()
	if last == nil || last.exited || last.crashed || last.unsure || w.siege.expelled != nil && w.Failover {
		return false
	}
	var started time.Duration
	for _, s := range w.starts {
		if s.from <= last.from {
			started = max(started, s.from)
		}
	}
	return !hasAny(w.stops, started) && !slices.ContainsFunc(w.runs, func(r *wardRun) bool { return r.exited && r.to >= started })
}

// listUnsettled returns what must not last when the cluster is whole.
func (g *siege) listUnsettled() (wrong []string) {
	all, replicas := g.listCopies(nil), map[*simHost]string{}
	g.change(func() {
		for _, w := range g.wards {
			running := slices.DeleteFunc(w.listContainers(all), func(e exemplar) bool { return !e.State.Running })
			switch {
			case len(running) > 1:
				wrong = append(wrong, fmt.Sprintf("%s runs more than once: %v", w.name, running))
			case len(running) == 0 && w.mustRun() && !g.isQueued(w):
				wrong = append(wrong, fmt.Sprintf("%s ran, was stopped by no user, and is %v", w.name, w.listContainers(all)))
			case len(running) == 0:
			case w.whyHalted() != "":
				wrong = append(wrong, fmt.Sprintf("%v runs, although %s", running[0], w.whyHalted()))
			case running[0].Name != "/"+w.name:
				wrong = append(wrong, fmt.Sprintf("%v runs under another name", running[0]))
			case slices.ContainsFunc(g.listKept(w), func(o *ledger.Object) bool { return o.Name == running[0].volume() }):
				wrong = append(wrong, fmt.Sprintf("%v runs on a volume that was replaced", running[0]))
			case w.Replica && replicas[running[0].host] != "" && g.expelled == nil: // a lost container comes back where it was
				wrong = append(wrong, fmt.Sprintf("%v runs beside the replica %s", running[0], replicas[running[0].host]))
			case w.Replica:
				replicas[running[0].host] = w.name
			}
		}
	})
	return wrong
}

// judgeWards waits until all is quiet, and reports what is wrong.
func (g *siege) judgeWards() {
	began := time.Now()
	for _, wrong := range g.await(func() []string {
		if open := g.listUnderWay(); len(open) > 0 {
			return open
		}
		return slices.Concat(g.listUnsettled(), g.left(), g.idle(), g.listUnderWay())
	}) {
		g.wrong("when all is quiet, %s", wrong)
	}
	g.outcome.Orphans, g.outcome.Created = time.Since(began).Seconds(), len(g.wards)
	for _, e := range g.listCopies(nil) {
		if strings.Contains(e.Name, "-on-") {
			g.count("old containers on hosts that came back")
		}
	}
	g.judgePoints()
	disks := g.findFiles()
	g.change(func() {
		for _, w := range g.wards {
			for _, file := range w.writes {
				if len(disks[file.name]) == 0 && (file.lasting || !file.void && !w.doomed) {
					g.wrong("no disk has %s, which %s wrote on %s", file.name, w.name, file.host.name)
				}
			}
		}
	})
}

// judgeCopies reports the backups that are gone. While a machine is away, nobody knows whether its disk still works, so its
// files must be on a second one.
func (g *siege) judgeCopies() {
	g.judgePoints()
	disks := g.findFiles()
	g.change(func() {
		for _, w := range g.wards {
			if has := disks[w.firstFile()]; w.backedUp && len(has) < 2 {
				w.backedUp = false
				g.wrong("the backup of %s was deleted: only %v has its files", w.name, has)
			}
		}
	})
}

// findFiles returns by a file's name the machines that have it, in a container, a volume or a backup.
func (g *siege) findFiles() map[string][]string {
	disks := map[string][]string{}
	for _, m := range g.machines {
		filepath.WalkDir(must(m.disks.Storage(g.on)).Data, func(_ string, e fs.DirEntry, err error) error {
			if err == nil && !slices.Contains(disks[e.Name()], m.name) {
				disks[e.Name()] = append(disks[e.Name()], m.name)
			}
			return nil // an agent may have removed it meanwhile
		})
	}
	return disks
}
