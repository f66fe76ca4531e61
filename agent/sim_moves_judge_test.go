package agent

import (
	"archive/tar"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/volume"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/node/volumes"
	"ddocker/protocol"
)

// The judges of moves take starts, signals, containers and files from the engines, and requests from the users. Those that
// engines or users call need the lock held.

// hasAny reports whether one of the requests may have taken effect at this time or later.
func hasAny(requests []*span, since time.Duration) bool {
	return slices.ContainsFunc(requests, func(s *span) bool { return s.to >= since })
}

// isRestored reports whether the start of its backup may have given it a second container.
// Both may then run until all is quiet. Each write must be in one of them, and each write of the backup in both.
func (t *traveller) isRestored() bool {
	return slices.ContainsFunc(t.requests, func(w *moveRequest) bool { return w.restores && !w.failed })
}

func (t *traveller) isRemoved() bool {
	return slices.ContainsFunc(t.removals, func(s *span) bool { return !s.isOpen() })
}

// findLastStart returns when the last start was sent.
func (t *traveller) findLastStart() (at time.Duration) {
	for _, s := range t.starts {
		at = max(at, s.from)
	}
	return at
}

// whyHalted says why it must not run now, or returns "".
func (t *traveller) whyHalted() string {
	if len(t.starts) == 0 {
		return "no user has started it"
	}
	for _, stop := range t.halts {
		if !stop.isOpen() && !hasAny(t.starts, stop.from) {
			return fmt.Sprintf("its stop was acknowledged at %v", stop.to)
		}
	}
	return ""
}

// mustRun reports whether it has been started, and nothing since may have ended it for good.
// It need not run after it has ended by itself or with its machine, or after a restart that was refused.
func (t *traveller) mustRun() bool {
	if len(t.trips) == 0 || t.isRestored() {
		return false
	}
	last := t.trips[len(t.trips)-1]
	return !last.own && !hasAny(t.stops, last.from) && len(t.removals) == 0
}

// judgeStart judges a run that begins.
func (c *caravan) judgeStart(t *traveller, run *trip) {
	for _, other := range t.trips {
		if other.isOpen() && !t.isRestored() {
			c.wrong("%s runs twice at once, on %s and %s", t.name, other.host.name, run.host.name)
		}
	}
	// At a reboot, Docker starts a container with the policy "always", even a stopped one.
	if t.Always && c.reboots[run.host] == run.from {
		moving := len(c.orders) > 0 || slices.ContainsFunc(t.requests, func(w *moveRequest) bool { return !w.failed && !w.seen })
		if moving && hasAny(t.halts, t.findLastStart()) { // the move carries out the user's stop, which the engine has undone
			t.stops = append(t.stops, &span{run.from, run.from})
		}
		t.starts = append(t.starts, &span{run.from, run.from})
	}
	if why := t.whyHalted(); why != "" {
		c.wrong("%s starts on %s, although %s", t.name, run.host.name, why)
	}
	c.judgePlace(t, run.host)
}

// judgeSignal judges a SIGTERM.
func (c *caravan) judgeSignal(t *traveller, run *trip) {
	asked := slices.ContainsFunc(t.requests, func(w *moveRequest) bool { return !w.relocates && (w.id != 0 || !w.failed) })
	due := slices.ContainsFunc(c.orders, func(o *order) bool { return o.host == run.host && o.due <= c.now() })
	if !asked && !due && !hasAny(t.stops, run.from) && len(t.removals) == 0 {
		c.wrong("%s is stopped unasked on %s", t.name, run.host.name)
	}
}

// judgePlace judges that a container is seen on a host.
func (c *caravan) judgePlace(t *traveller, on *simHost) {
	from := t.host
	if t.host = on; from == nil || from == on || t.isRestored() {
		return
	}
	open := slices.DeleteFunc(slices.Clone(t.requests), func(w *moveRequest) bool { return w.failed || w.seen })
	// The containers of a drained host may go anywhere, even after "node activate".
	if slices.ContainsFunc(c.orders, func(o *order) bool {
		return o.host == from || slices.ContainsFunc(open, func(w *moveRequest) bool { return w.to == o.host.name })
	}) {
		return
	}
	switch open = slices.DeleteFunc(open, func(w *moveRequest) bool { return w.to != "" && w.to != on.name }); {
	case len(open) == 0 && !c.isCrowdedOut(t, from):
		c.wrong("%s has moved unasked from %s to %s", t.name, from.name, on.name)
	case len(open) == 1 && !open[0].relocates:
		open[0].seen = true
	}
}

// isCrowdedOut reports whether a job's member with a GPU was started again, and another container has had a GPU of its host
// since. The queue moves such a member if its host stays full.
func (c *caravan) isCrowdedOut(t *traveller, of *simHost) bool {
	if !t.Job || !t.GPU || len(t.trips) == 0 {
		return false
	}
	last := t.trips[len(t.trips)-1]
	if last.isOpen() || !hasAny(t.starts, last.to) {
		return false
	}
	return slices.ContainsFunc(c.travellers, func(other *traveller) bool {
		return other.GPU && slices.ContainsFunc(other.trips, func(run *trip) bool { return run.host == of && run.to > last.to })
	})
}

// noteOutcome records what the owner was told about a move.
func (c *caravan) noteOutcome(t *traveller, m protocol.Move) {
	for _, w := range t.requests {
		if w.id != 0 && w.id == m.ID {
			w.done, w.failed = w.done || m.Stage == protocol.MoveDone, w.failed || m.Stage == protocol.MoveFailed
			if w.failed && (w.done || w.seen) {
				c.wrong("%s has arrived on %s, and its owner was told that the move has failed", t.name, w.to)
			}
		}
	}
}

// exemplar is a container as an engine has it.
type exemplar struct {
	container.InspectResponse
	host *simHost
}

func (e exemplar) String() string {
	return fmt.Sprintf("%s on %s (%.12s, %s)", e.Name[1:], e.host.name, e.ID, e.State.Status)
}

// volume returns the name of its volume, or "".
func (e exemplar) volume() string {
	if len(e.Mounts) == 0 {
		return ""
	}
	return e.Mounts[0].Name
}

// listCopies returns the containers that the engines have of a traveller, or of all if it is nil.
func (c *caravan) listCopies(t *traveller) (all []exemplar) {
	for _, m := range c.machines {
		rows, err := m.listHeld()
		if err != nil {
			c.wrong("ps of the engine of %s: %v", m.name, err)
		}
		for _, r := range rows {
			if t != nil && travellerName.FindString(r.Names[0]) != t.name {
				continue
			}
			if in, err := m.inspectHeld(r.ID); err == nil {
				all = append(all, exemplar{in, m})
			}
		}
	}
	return all
}

// copiesOf returns those of the containers that are the traveller's.
func copiesOf(t *traveller, all []exemplar) []exemplar {
	return slices.DeleteFunc(slices.Clone(all), func(e exemplar) bool { return travellerName.FindString(e.Name) != t.name })
}

// await returns what list returns when that is nothing, or when everything unfinished must be gone.
func (c *caravan) await(list func() []string) []string {
	pause := 20 * time.Millisecond
	for end := time.Now().Add(settledWithin); ; pause = min(pause*3/2, 5*time.Second) {
		if wrong := list(); len(wrong) == 0 || time.Now().After(end) {
			return wrong
		}
		time.Sleep(pause)
		c.supervise()
	}
}

// judge waits until all is quiet, and reports what is wrong.
func (c *caravan) judge() {
	c.countLies()
	began := time.Now()
	var all []exemplar
	for _, wrong := range c.await(func() (wrong []string) {
		if wrong = c.listUnderWay(); len(wrong) == 0 {
			c.removeAbandoned()
			c.removeExpiringBackups(protocol.PathBackups, protocol.PathBackup)
			all = c.listCopies(nil)
			away := c.listDrainedAway(all)
			wrong = slices.Concat(c.listLeftovers(all, away...), c.left(), c.idle(), c.listUnderWay())

			// A fetch could tidy up after the drain, so it comes only when all else is right.
			if len(wrong) == 0 {
				wrong = c.fetchVolumes(away)
			}
		}
		return wrong
	}) {
		c.wrong("when all is quiet, %s", wrong)
	}
	c.outcome.Orphans = time.Since(began).Seconds()
	c.countMoves()
	c.judgePoints()
	for _, t := range c.travellers {
		if copies := copiesOf(t, all); len(copies) > 0 {
			if !t.isRestored() || len(t.removals)+len(t.prunes) == 0 { // otherwise one of the two may be gone
				c.judgeFiles(t, t.files, t.dirs(), copies)
				c.judgeContainerRestore(t, copies)
			}
			c.judgeArrival(t, copies[0])
		} else if len(c.outcome.Wrong) == 0 {
			c.judgeGone(t)
		}
	}
}

// mayLackVolume reports whether a drain may have taken the volume of a container to another host.
func (c *caravan) mayLackVolume(e exemplar) bool {
	return !e.State.Running && slices.ContainsFunc(c.orders, func(o *order) bool { return o.host == e.host })
}

func TestTheJudgeLetsADrainTakeOnlyTheVolumeOfAStoppedContainer(t *testing.T) {
	drained, other := &simHost{}, &simHost{}
	c := &caravan{orders: []*order{{host: drained}}}
	on := func(m *simHost, runs bool) exemplar {
		base := &container.ContainerJSONBase{State: &container.State{Running: runs}}
		return exemplar{container.InspectResponse{ContainerJSONBase: base}, m}
	}
	if !c.mayLackVolume(on(drained, false)) {
		t.Error("a stopped container on the drained host must have its volume")
	}
	if c.mayLackVolume(on(drained, true)) || c.mayLackVolume(on(other, false)) {
		t.Error("a container that runs, or is on another host, may lack its volume")
	}
}

func TestTheJudgeOfMovesLooksBeforeItFetchesAVolume(t *testing.T) {
	t.Parallel()
	defer forgiveRaft()
	inWorldAlone(t, 0, func(t *testing.T, w *world) {
		c := newCaravan(newSimulation(w, drawMoves(1)))
		c.found()
		u := c.newMover(0)
		box := u.addTraveller(kit{Volume: volumeNamed, Rests: true})
		other := c.machines[(slices.Index(c.machines, box.host)+1)%len(c.machines)]
		c.change(func() { c.orders = []*order{{box.host, never}} })
		u.request(http.MethodPost, "/ddocker/volumes/data-of-"+box.name+"/move", protocol.VolumeMoveRequest{Host: other.name}, nil)
		c.eventually("the volume is away", func() bool { return len(c.listDrainedAway(c.listCopies(nil))) == 1 })

		c.must(other.engine().VolumeCreate(c.soon(), volume.CreateOptions{Name: "stray"}))
		c.judge()
		if len(c.listDrainedAway(c.listCopies(nil))) == 0 {
			t.Error("the judge has fetched the volume, although another one was left over")
		}

		c.outcome.Wrong = nil
		c.must(nil, other.engine().VolumeRemove(c.soon(), "stray", false))
		c.judge()
		if len(c.outcome.Wrong) > 0 {
			t.Errorf("the judge objects to a volume that is away: %q", c.outcome.Wrong)
		}
	})
}

// listDrainedAway returns those of the containers whose volume a drain has taken to another host.
func (c *caravan) listDrainedAway(all []exemplar) (away []exemplar) {
	for _, e := range all {
		if !travellerName.MatchString(e.Name) || !c.mayLackVolume(e) || e.host.hasArchived(e.ID) {
			continue
		}
		isAway := ledger.See(e.host.inside().Log, func(l *ledger.Ledger) bool {
			p := l.Placement(e.Config.Labels[engine.LabelPlacement])
			return p != nil && p.Container == e.ID && len(l.VolumesAway(p)) > 0
		})
		if isAway {
			away = append(away, e)
		}
	}
	return away
}

// fetchVolumes lets owners copy a file into the volumes that are away, since a read leaves a volume where it is. That must bring
// the volume back, or the engine would refuse to show any of the container's files. It returns what is wrong if the next look
// finds the same.
func (c *caravan) fetchVolumes(away []exemplar) (wrong []string) {
	for _, t := range c.travellers {
		for _, e := range copiesOf(t, away) {
			c.count("volumes fetched back after a drain")
			var packed bytes.Buffer
			out := tar.NewWriter(&packed)
			c.must(nil, errors.Join(out.WriteHeader(&tar.Header{Name: "fetched", Mode: 0o644}), out.Close()))

			err := e.host.dockerOf(t.owner).CopyToContainer(c.soon(), e.ID, inVolume, &packed, container.CopyToContainerOptions{})
			c.note(-1, "copy into %v, whose volume is away: %v", e, err)
			wrong = append(wrong, fmt.Sprintf("a copy into %v does not bring its volume back: %v", e, err))
		}
	}
	return wrong
}

// removeAbandoned removes what moves have left on a machine that was taken out of the cluster during this schedule: stopped
// containers and unused volumes that another machine has, too. The cluster has forgotten them, so they are its owner's to remove.
func (c *caravan) removeAbandoned() {
	for _, m := range c.listAbandoned() {
		all := c.listCopies(nil)
		for _, e := range all {
			p := ledger.See(m.inside().Log, func(l *ledger.Ledger) *ledger.Placement { return l.Placement(e.Config.Labels[engine.LabelPlacement]) })
			outlasts := p == nil && strings.HasPrefix(e.Name, "/"+e.ID[:12]+".") // its successor is gone, which judgeGone judges
			if e.host == m && !e.State.Running && (outlasts || p != nil && p.Container != e.ID) {
				by, ref := m.engine(), e.ID
				if m.hasArchived(e.ID) {
					by, ref = m.docker(), e.Name[1:] // the ID would lead to its successor
				}
				c.note(-1, "rm the abandoned %v: %v", e, by.ContainerRemove(c.soon(), ref, container.RemoveOptions{}))
			}
		}
		has, _ := m.engine().VolumeList(c.soon(), volume.ListOptions{}) // listLeftovers asks again
		for _, v := range has.Volumes {
			if slices.ContainsFunc(all, func(e exemplar) bool { return e.volume() == v.Name && m.hasArchived(e.ID) }) {
				continue // the engine does not know that it is used
			}
			if !travellerName.MatchString(v.Name) || slices.ContainsFunc(all, func(e exemplar) bool { return e.host != m && e.volume() == v.Name }) {
				c.note(-1, "rm the abandoned volume %s on %s: %v", v.Name, m.name, m.engine().VolumeRemove(c.soon(), v.Name, false))
			}
		}
	}
}

// listUnderWay returns what the cluster is still busy with.
func (c *caravan) listUnderWay() (open []string) {
	for _, m := range c.machines {
		a := m.inside()
		if a == nil {
			return []string{m.name + " is down"}
		}
		a.Log.View(func(l *ledger.Ledger) {
			for _, p := range l.Migrating() {
				open = append(open, fmt.Sprintf("the move of %s is at the stage %s", p.Name, p.Migration.Stage))
			}
			for _, p := range l.SelectOn(a.ID.NodeID(), (*ledger.Placement).Dispatched) {
				open = append(open, p.Name+" is called, and not started")
			}
			for _, d := range l.Displaced() {
				if d.Retired.IsZero() && d.Host == m.name && slices.ContainsFunc(c.travellers, func(t *traveller) bool { return t.name == d.Name && len(t.removals)+len(t.prunes) == 0 }) {
					open = append(open, "the old "+d.Name+" is not put aside")
				}
			}
			for _, r := range l.Remnants(a.ID.NodeID()) {
				open = append(open, fmt.Sprintf("%s has a remnant of %s", m.name, r.Name))
			}
		})
	}
	slices.Sort(open)
	return slices.Compact(open)
}

// awaitsNextTry reports whether a stage has the files of a volume whose move to this host was aborted within the last hour.
func (h *member) awaitsNextTry(stage string) bool {
	return ledger.See(h.inside().Log, func(l *ledger.Ledger) bool {
		return slices.ContainsFunc(l.Objects(ledger.Volume), func(o *ledger.Object) bool {
			last := o.Transferred
			wasAborted := last != nil && last.Reason != "" && last.To == h.name
			return wasAborted && time.Since(last.At) < time.Hour && volumes.StageName(o.Name) == stage
		})
	})
}

// listLeftovers returns the containers, volumes and stages that should be gone, and the containers that should run and do not.
// The containers in away have their volume on one other host.
func (c *caravan) listLeftovers(all []exemplar, away ...exemplar) (wrong []string) {
	spare, backups := map[string]int{}, 0 // how many removed containers have had a volume; "" stands for anonymous ones
	hasVolumeBackup := false              // it outlives its container
	c.change(func() {
		for _, t := range c.travellers {
			hasVolumeBackup = hasVolumeBackup || t.Backup && t.Volume == volumeNamed
			copies := copiesOf(t, all)
			running := slices.DeleteFunc(slices.Clone(copies), func(e exemplar) bool { return !e.State.Running })
			gone := max(0, map[bool]int{false: 1, true: 2}[t.isRestored()]-len(copies))
			if t.Volume == volumeNamed {
				spare["data-of-"+t.name] += gone
			} else if t.Volume == volumeAnonymous && (len(t.prunes) > 0 || t.id == "" || t.GPU || t.resized) {
				// It may have changed its name, and survives a prune. After a recreation it may survive "rm -v" too, because the
				// asked node removes it and may die first.
				spare[""] += gone
			}
			switch {
			case len(copies) == 0 && t.Backup && slices.ContainsFunc(slices.Concat(t.removals, t.prunes), (*span).isOpen): // the cluster may not know who has removed it
				backups++
			case len(copies) == 0:
			case len(running) > 1 || len(copies) > 1 && !t.isRestored():
				wrong = append(wrong, fmt.Sprintf("there is more than one %s: %v", t.name, copies))
			case t.isRemoved() && !t.isRestored():
				wrong = append(wrong, fmt.Sprintf("%v is there, although it was removed", copies[0]))
			case len(running) == 0 && t.mustRun():
				wrong = append(wrong, fmt.Sprintf("%v ran, and was stopped by no user", copies[0]))
			case len(running) > 0 && t.whyHalted() != "" && !t.isRestored():
				wrong = append(wrong, fmt.Sprintf("%v runs, although %s", running[0], t.whyHalted()))
			case t.Backup:
				backups++
			}
		}
	})
	kindOf := func(name string) string { return map[bool]string{true: name}[travellerName.MatchString(name)] }
	for _, e := range away {
		spare[kindOf(e.volume())]++
	}
	for _, m := range c.machines {
		has, err := m.engine().VolumeList(c.soon(), volume.ListOptions{})
		if err != nil {
			wrong = append(wrong, err.Error())
		}
		for _, v := range has.Volumes {
			if slices.ContainsFunc(all, func(e exemplar) bool { return e.host == m && e.volume() == v.Name }) {
				continue
			}
			name := kindOf(v.Name)
			if spare[name]--; spare[name] < 0 {
				wrong = append(wrong, fmt.Sprintf("volume %s is left on %s", v.Name, m.name))
			}
		}
		for _, stage := range m.listStages() {
			name := filepath.Base(stage)
			isWanted := backups > 0 && strings.HasPrefix(name, ledger.BackupStages) || hasVolumeBackup && strings.HasPrefix(name, ledger.VolumeBackupStages)
			if !isWanted && !m.awaitsNextTry(name) {
				wrong = append(wrong, fmt.Sprintf("stage %s is left on %s", filepath.Base(stage), m.name))
			}
		}
	}
	return wrong
}

// listStages returns the directories and records of the machine's stages.
func (m *simHost) listStages() (paths []string) {
	storage := must(m.disks.Storage(m.of.on))
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, dir := range []string{filepath.Join(storage.Layers, "ddocker-stages"), filepath.Join(storage.Data, "ddocker-stages"), filepath.Join(m.data, dirStages)} {
		paths = append(paths, must(filepath.Glob(dir+"/*"))...)
	}
	return paths
}

// judgeFiles reports a write that none of the containers has.
func (c *caravan) judgeFiles(t *traveller, files map[string]string, dirs []string, copies []exemplar) {
	var missing map[string]string
	c.change(func() { missing = maps.Clone(files) })
	maps.DeleteFunc(missing, func(file, _ string) bool { return !slices.Contains(dirs, path.Dir(file)) })
	for _, e := range copies {
		has := map[string]string{}
		for _, dir := range dirs {
			packed, err := e.host.engine().HTTPClient().Get("http://" + e.host.engineAddr + "/containers/" + e.ID + "/archive?path=" + dir + "/.")
			c.must(nil, err)
			for in := tar.NewReader(packed.Body); packed.StatusCode == http.StatusOK; {
				h, err := in.Next()
				if err != nil {
					break
				}
				has[path.Join(dir, h.Name)] = string(must(io.ReadAll(in)))
			}
			packed.Body.Close()
			if e.host.hasArchived(e.ID) {
				maps.Copy(has, e.host.readArchivedFiles(e.InspectResponse, dir))
			}
		}
		maps.DeleteFunc(missing, func(file, text string) bool { return has[file] == text })
	}
	if len(missing) > 0 {
		c.wrong("%s has lost %d writes in %v: %.200v", t.name, len(missing), copies, fmt.Sprint(missing))
	}
}

// judgeContainerRestore reports if an acknowledged start of a backup has not left two containers, each with what it had.
func (c *caravan) judgeContainerRestore(t *traveller, copies []exemplar) {
	if !slices.ContainsFunc(t.requests, func(w *moveRequest) bool { return w.restores && w.done }) {
		return
	}
	if len(copies) != 2 || !slices.ContainsFunc(copies, func(e exemplar) bool { return e.Name == "/"+t.name }) {
		c.wrong("the copy of %s was started, and there are %v", t.name, copies)
	}
	for _, e := range copies {
		c.judgeFiles(t, t.saved, t.dirs(), []exemplar{e})
	}
}

// judgeArrival reports a container that is not where and as its owner has asked.
func (c *caravan) judgeArrival(t *traveller, e exemplar) {
	if t.isRestored() {
		return
	}
	u := c.newMover(slices.Index(simUsers(), t.owner))
	if len(t.requests) > 0 {
		u.look(t)
	}
	c.change(func() {
		c.judgePlace(t, e.host)
		sizes := []int64{t.memory}
		for _, w := range t.requests {
			if !w.failed && w.memory > 0 {
				sizes = append(sizes, w.memory)
			}
		}
		if t.memory = e.HostConfig.Memory; !slices.Contains(sizes, e.HostConfig.Memory) {
			c.wrong("%v has %d bytes of memory unasked", e, e.HostConfig.Memory)
		}
		if w := c.findLastRequest(t); w != nil && w.done && (w.to != e.host.name || w.memory > 0 && w.memory != e.HostConfig.Memory) {
			c.wrong("%v has %d bytes of memory, and its owner was told that it is on %s with %d", e, e.HostConfig.Memory, w.to, w.memory)
		}
	})
	if !e.State.Running && t.Always { // it gets its policy back with its place
		u.start(t)
		if now := c.listCopies(t); len(now) == 1 {
			e = now[0]
		}
	}
	if e.State.Running && t.Always != e.HostConfig.RestartPolicy.IsAlways() {
		c.wrong("%v has the restart policy %q", e, e.HostConfig.RestartPolicy.Name)
	}
	if t.Volume == volumeNamed && e.volume() != "data-of-"+t.name || t.Network && e.NetworkSettings.Networks[networkOf(t.owner)] == nil {
		c.wrong("%v has lost its volume or its network", e)
	}
	for _, wrong := range c.await(func() []string { // gossip may still call its host dead for a moment
		if in, err := c.machines[0].dockerOf(t.owner).ContainerInspect(c.soon(), cmp.Or(t.id, t.name)); err != nil || in.ID != e.ID {
			return []string{fmt.Sprint(err)}
		}
		return nil
	}) {
		c.wrong("the first ID of %v does not lead its owner to it: %s", e, wrong)
	}
}

// findLastRequest returns the latest move of a container, or nil if that is not known.
func (c *caravan) findLastRequest(t *traveller) (last *moveRequest) {
	for _, w := range t.requests {
		switch {
		case w.failed:
		case w.id == 0 || len(c.orders) > 0:
			return nil
		case last == nil || w.id > last.id:
			last = w
		}
	}
	return last
}

// judgeGone reports a container that no engine has, unless its owner has removed it. Its named volume must have stayed.
func (c *caravan) judgeGone(t *traveller) {
	if len(t.removals) == 0 && (len(t.prunes) == 0 || t.mustRun()) {
		c.wrong("no engine has %s, and no user has removed it", t.name)
	}
	if t.Volume != volumeNamed || c.pruned || t.id == "" || t.isRestored() {
		return
	}
	body := container.CreateRequest{Config: &container.Config{Image: busybox}, HostConfig: &container.HostConfig{Binds: []string{"data-of-" + t.name + ":" + inVolume}}}
	u := c.newMover(slices.Index(simUsers(), t.owner))
	for range 3 { // an engine may still have a lie
		if u.request(http.MethodPost, "/containers/create?name=reader-of-"+t.name, body, nil) == answerYes {
			break
		}
	}
	c.judgeFiles(t, t.files, []string{inVolume}, c.listCopies(t))
}

// countMoves repeats the new part of the log, and counts how moves have ended.
func (c *caravan) countMoves() {
	l := c.book
	for _, m := range c.machines {
		end := ledger.See(m.inside().Log, (*ledger.Ledger).Index)
		m.stores.Commands(end, func(index uint64, at time.Time, data []byte) {
			if index <= l.Index() {
				return
			}
			before := l.Migrating()
			l.Apply(index, at, data)
			for _, old := range before {
				kind, m := "moves", old.Migration
				switch p := l.Placement(old.ID); {
				case p.IsMigrating():
				case p == nil || p.Migrated == nil:
					c.count("moves ended by a removal at " + string(m.Stage))
				case p.Migrated.Why != "":
					c.count("moves aborted at " + string(m.Stage))
				default:
					switch {
					case old.IsRestoring():
						kind = "starts of a backup"
					case m.Drain:
						kind = "moves of a drain"
					case old.QueueEntry != nil && old.QueueEntry.Relocation != nil:
						kind = "moves from the line"
					case old.Source() == old.Target():
						kind = "moves on one host"
					case m.Ran:
						kind = "moves of a running container"
					}
					c.count(kind + " done")
				}
			}
		})
	}
}

// clear removes the containers that are not to be kept, those of the probes, and their volumes. Nothing of them may be left. Those
// that stay begin the next schedule as if they had just been made.
func (c *caravan) clear(keeps func(*traveller) bool) {
	docker, before := c.machines[0].docker(), len(c.travellers)
	c.change(func() {
		c.travellers = slices.DeleteFunc(c.travellers, func(t *traveller) bool {
			p := c.machines[0].placement(t.name)
			return p == nil || p.HasQueueEntry() || t.id == "" || len(t.removals) > 0 || hasAny(t.starts, never) || !keeps(t)
		})
		for _, t := range c.travellers {
			t.trips = slices.DeleteFunc(t.trips, func(run *trip) bool { return !run.isOpen() })
			if t.stops, t.starts, t.prunes, t.halts, t.requests = nil, nil, nil, nil, nil; len(t.trips) > 0 {
				t.starts = []*span{{c.now(), c.now()}}
			}
		}
		c.orders, c.pruned, c.drains, c.abandoned = nil, false, nil, nil
	})
	if len(c.travellers) == before && len(c.machines[0].placements()) == before {
		return
	}
	c.works = nil
	stays := func(name string) (is bool) {
		c.change(func() { is = c.find(name) != nil })
		return is
	}
	var failed []string // names whose removal an engine has carried out and denied
	for _, wrong := range c.await(func() (wrong []string) {
		rows, _ := docker.ContainerList(c.soon(), container.ListOptions{All: true}) // the engines are asked below
		for _, r := range rows {
			if !stays(r.Names[0]) {
				by := docker
				if owner := r.Labels[protocol.LabelOwner]; c.desks[owner] != nil { // another user's removal would keep the backup
					by = c.machines[0].dockerOf(owner)
				}
				err := by.ContainerRemove(c.soon(), r.ID, container.RemoveOptions{Force: true, RemoveVolumes: true})
				if c.note(-1, "rm %s: %v", r.Names[0], err); strings.Contains(fmt.Sprint(err), "after the fact") {
					failed = append(failed, strings.TrimPrefix(r.Names[0], "/"))
				}
			}
		}
		all := c.listCopies(nil)
		has, _ := docker.VolumeList(c.soon(), volume.ListOptions{})
		for _, v := range has.Volumes {
			if !slices.ContainsFunc(all, func(e exemplar) bool { return e.volume() == v.Name }) {
				c.note(-1, "rm volume %s: %v", v.Name, c.removeVolume(v.Name))
			}
		}
		c.removeExpiringBackups(protocol.PathBackups, protocol.PathBackup, failed...)
		c.removeExpiringBackups(protocol.PathVolumeBackups, protocol.PathVolumeBackup)
		for _, e := range all {
			if !stays(e.Name) {
				wrong = append(wrong, fmt.Sprint(e, " is left"))
			}
		}
		return slices.Concat(wrong, c.listLeftovers(all))
	}) {
		c.wrong("after the removals, %s", wrong)
	}
}

// removeVolume removes a volume that the administrator has listed. One with a backup is removed by its owner, so that this expires.
func (c *caravan) removeVolume(name string) error {
	by := c.machines[0]
	for _, o := range ledger.See(by.inside().Log, (*ledger.Ledger).BackedUpVolumes) {
		if o.Name == name && !o.IsLeft() || string(o.Called()) == name {
			return by.dockerOf(o.Owner).VolumeRemove(c.soon(), string(o.Called()), false)
		}
	}
	return by.docker().VolumeRemove(c.soon(), name, false)
}

// removeExpiringBackups deletes the backups of what its owners have removed, instead of waiting until they expire.
// If an engine has removed a container and reported a failure, that counts as its own removal, after which a backup does not expire.
func (c *caravan) removeExpiringBackups(pathOfAll, pathOfOne string, failed ...string) {
	var list []protocol.ListedBackup
	by := c.machines[0]
	_ = by.ask(http.MethodGet, pathOfAll, &list) // the caller repeats this while stages are left

	for _, b := range list {
		if b.State == protocol.BackupRemoved && (!b.Expires.IsZero() || slices.Contains(failed, b.Name)) {
			c.note(-1, "end the backup of %s: %v", b.Name, by.ask(http.MethodDelete, protocol.FillPath(pathOfOne, b.ID)+"?force=1", nil))
		}
	}
}
