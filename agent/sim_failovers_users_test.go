package agent

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/docker/docker/api/types/container"

	"ddocker/machine/engine/enginetest"
	"ddocker/protocol"
)

// ward is a name under which a user runs a container, with all containers that have had it. Its owner sends one request at a time.
type ward struct {
	traveller // for its name, its kit, and its owner's starts and stops
	siege     *siege
	user      *mover
	// Failover says that it has that label, and Replica that a hard anti-affinity keeps it from the other replica.
	Failover, Replica bool

	runs   []*wardRun
	writes []*write
	// relocations counts the requests that may bring it to another host, and have not done so yet.
	relocations int
	failovers   int
	// asked is when its last request has ended.
	asked time.Duration
	// backedUp says that a copy of its volume was acknowledged, and that no request since may have ended the backup.
	backedUp bool
	// moved says that its files may have left the hosts on which they were written. A removal without an answer makes it doomed.
	moved, doomed bool
	replaced      bool // its owner may have created, restored or moved it since its first start
	bypassed      bool // its owner has changed it through a quorum that did not reach all machines
	removed       bool // its last acknowledged start or removal is a removal
}

// wardRun is a run of one of a ward's containers.
type wardRun struct {
	span
	host *simHost
	id   string
	// local says that it has started without the cluster: by its restart policy, or on a host that does not know of its successor.
	local bool
	// unsure says that it has started on a host without a quorum, which cannot know that its owner has bypassed it.
	unsure bool
	// It has ended by itself, or with its machine.
	exited, crashed bool
}

// write is a file that a program has written.
type write struct {
	name string
	host *simHost
	// lasting says that it is in a named volume, which no user removes. Void says that its container may have been removed.
	lasting, void bool
}

// lastRun returns the latest run that the cluster has started, or nil. The caller must hold the lock.
func (w *ward) lastRun() *wardRun {
	for _, r := range slices.Backward(w.runs) {
		if !r.local {
			return r
		}
	}
	return nil
}

// firstFile is in its volume before its first start.
func (w *ward) firstFile() string { return "first-of-" + w.name }

// findWard returns the ward that has a container of this name, or nil. The caller must hold the lock.
func (g *siege) findWard(name string) *ward {
	name = travellerName.FindString(name)
	if at := slices.IndexFunc(g.wards, func(w *ward) bool { return w.name == name }); at >= 0 {
		return g.wards[at]
	}
	return nil
}

// equip gives a machine its GPUs, and its containers their programs.
func (g *siege) equip(m *simHost, devices int) {
	m.plug(gpuUUIDs(m.member, devices)...)
	m.twin.Watch(func(e enginetest.Transition) {
		g.change(func() {
			switch w := g.findWard(e.Name); {
			case w == nil:
			case e.Running:
				g.note(-3, "%s (%.12s) starts on %s", e.Name, e.ID, m.name)
				run := &wardRun{span: span{g.now(), never}, host: m, id: e.ID, local: g.booting == m}
				w.judgeStart(run)
				w.runs = append(w.runs, run)
				go w.runProgram(run)
			default:
				g.note(-3, "%s (%.12s) ends on %s with %d", e.Name, e.ID, m.name, e.Code)
				run := w.runs[slices.IndexFunc(w.runs, func(r *wardRun) bool { return r.isOpen() && r.id == e.ID })]
				run.to, run.crashed = g.now(), g.dark[m]
			}
		})
	})
}

// runProgram looks for the files that the container must have, and writes a new one into each of its directories.
func (w *ward) runProgram(run *wardRun) {
	g := w.siege
	has, err := run.host.disks.Directories(context.Background(), run.id, w.dirs()[1:])
	g.change(func() {
		if !run.isOpen() {
			return
		}
		if err != nil {
			g.wrong("%s starts on %s without its volume: %v", w.name, run.host.name, err)
			return
		}
		dirs := map[string]string{inLayer: has.Layer, inVolume: has.Volumes[inVolume]}
		if _, err := os.Stat(filepath.Join(dirs[inVolume], w.firstFile())); err != nil && w.Volume != volumeNone {
			g.wrong("%s starts on %s with an empty volume", w.name, run.host.name)
		}
		for _, dir := range w.dirs() {
			os.WriteFile(filepath.Join(dirs[dir], "latest"), []byte(g.nextName("run")), 0o644) // in place, which must not reach a restore point
			file := &write{name: g.nextName("file"), host: run.host, lasting: dir == inVolume && w.Volume == volumeNamed}
			if os.WriteFile(filepath.Join(dirs[dir], file.name), []byte(file.name), 0o644) == nil { // or it was removed at once
				w.writes = append(w.writes, file)
			}
		}
	})
}

// deploy starts the containers of the schedule, and waits for their backups and standbys.
func (g *siege) deploy() {
	g.change(func() {
		for len(g.wards) < 4 {
			w := ward{Failover: g.rng.IntN(5) > 0}
			w.Always, w.Port, w.Network = g.rng.IntN(2) == 0, g.rng.IntN(4) == 0, g.rng.IntN(3) == 0
			copies := 1
			switch g.rng.IntN(8) {
			case 0:
				w.Job, w.Always, w.GPU = true, false, g.rng.IntN(2) == 0
			case 1, 2:
				w.Backup, w.Volume, w.GPU = true, oneOf(g.rng, volumeNamed, volumeNamed, volumeAnonymous), g.rng.IntN(5) == 0
				w.Failover = g.rng.IntN(3) > 0
			case 3:
				w.Failover, w.Volume = false, oneOf(g.rng, volumeNamed, volumeAnonymous)
			case 4:
				w.GPU, copies = true, 2
			case 5:
				if w.Replica = !slices.ContainsFunc(g.wards, func(o *ward) bool { return o.Replica }); w.Replica {
					copies = 2
				}
			}
			owner := g.rng.IntN(movers)
			for range copies {
				one := w
				one.name, one.owner, one.siege = g.nextName("box"), simUsers()[owner], g
				one.user = g.newMover(owner, uint64(100*(1+len(g.wards))))
				g.wards = append(g.wards, &one)
			}
		}
	})
	time.Sleep(100 * time.Millisecond) // until all replicas have the networks
	var all sync.WaitGroup
	for _, w := range g.wards {
		all.Go(w.deploy)
	}
	all.Wait()
	time.Sleep(3 * time.Second)
}

func (w *ward) deploy() {
	g := w.siege
	g.note(-1, "%s has %+v, failover %t, replica %t", w.name, w.kit, w.Failover, w.Replica)
	if w.create(w.name, "") != answerYes {
		g.wrong("%s cannot be created", w.name)
		return
	}
	for _, e := range w.listContainers(g.listCopies(nil)) {
		if w.Volume != volumeNone {
			has := must(e.host.disks.Directories(g.soon(), e.ID, []string{inVolume}))
			g.must(nil, os.WriteFile(filepath.Join(has.Volumes[inVolume], w.firstFile()), nil, 0o644))
		}
	}
	if !w.Job { // the start of a queued container returns only when it runs, but the container stays in the queue
		g.change(func() { w.starts = append(w.starts, &span{g.now(), g.now()}) })
		w.user.requestAt(g.machines[0], 500*time.Millisecond, http.MethodPost, w.path("/start"), nil, nil)
	}
	var is protocol.Backup
	if w.Backup && w.send(http.MethodPost, "/ddocker"+w.path("/backup?now=1"), nil, &is) == answerYes {
		g.change(func() { w.backedUp = is.Host != "" && is.Failing.IsZero() })
	}
}

// listContainers returns those of the containers that are the ward's.
func (w *ward) listContainers(all []exemplar) []exemplar { return copiesOf(&w.traveller, all) }

func (w *ward) path(rest string) string { return "/containers/" + w.name + rest }

// send sends a request of the owner to any agent that runs, also to one that is cut off.
func (w *ward) send(method, path string, body, into any) answer {
	return w.sendTo(w.chooseHost(), method, path, body, into)
}

func (w *ward) chooseHost() *simHost {
	if up := w.siege.up(); len(up) > 0 {
		return oneOf(w.user.rng, up...)
	}
	return w.siege.machines[0]
}

func (w *ward) sendTo(by *simHost, method, path string, body, into any) answer {
	g, sent := w.siege, w.siege.now()
	g.change(func() { w.asked = never })
	got := w.user.requestAt(by, 12*time.Second, method, path, body, into)
	g.change(func() {
		w.asked = g.now()
		// A host without a quorum serves the container that it knows, and cannot know that the owner has replaced it.
		if g.wasIsolated(by) && w.replaced && got == answerYes && into == nil {
			got = answerNone
		}
		if got == answerYes && method != http.MethodGet && g.hasQuorum(by) {
			w.bypassed = w.bypassed || slices.ContainsFunc(g.machines, func(m *simHost) bool { return g.isApartSince(by, m, sent) })
		}
	})
	return got
}

// live is what the owner and the program do while machines fail. A third of the containers are left alone.
func (w *ward) live() {
	rng, began := w.user.rng, time.Now()
	var times []time.Duration
	for range oneOf(rng, 0, 0, 1, 1, 2, 3) {
		f := oneOf(rng, w.siege.plan.Faults...)
		times = append(times, oneOf(rng, between(rng, 0, w.siege.plan.lasts().Seconds()), f.At+between(rng, -3, 8), f.At+between(rng, 2, 8), f.At+f.For))
	}
	slices.Sort(times)
	if rng.IntN(6) == 0 { // before the first fault
		oneOf(rng, w.exit, w.exit, w.stop)()
	}
	for _, at := range times {
		time.Sleep(time.Until(began.Add(at)))
		do := oneOf(rng, w.stop, w.stop, w.exit, w.start, w.down, w.down, w.downAndUp, w.downAndUp, w.recreate, w.move)
		if w.Backup && rng.IntN(3) == 0 {
			do = w.restore
		}
		do()
	}
}

// create creates a container for the ward. Volume is the anonymous volume that it inherits, or "".
func (w *ward) create(name, volume string) answer {
	labels := map[string]string{}
	body := container.CreateRequest{Config: &container.Config{Image: busybox, Labels: labels}, HostConfig: &container.HostConfig{}}
	var lists []*[]*span
	if w.Job {
		labels[protocol.LabelJob], lists = w.name, append(lists, &w.starts)
	} else if !w.GPU {
		labels["com.docker.compose.project"], labels["com.docker.compose.service"] = w.name, w.name
		if w.Network { // without a network that spreads, the containers of a project stay together
			labels["com.docker.compose.project"] = "of-" + w.owner
		}
		labels["com.docker.compose.container-number"] = "1"
	}
	if w.Failover {
		labels["ddocker.failover"] = failoverDelay.String()
	}
	if w.Backup {
		labels[protocol.LabelBackup] = "24h"
	}
	if w.Replica {
		labels["role"], body.Env = "replica", []string{"affinity:role!=replica"}
	}
	if w.Always {
		body.HostConfig.RestartPolicy.Name = container.RestartPolicyAlways
	}
	if w.Port {
		labels[protocol.LabelPorts] = "1"
	}
	if w.Network {
		body.HostConfig.NetworkMode = container.NetworkMode(networkOf(w.owner))
	}
	if w.GPU {
		labels[protocol.LabelWait] = ""
		askForGPUs(body.Config, body.HostConfig, 1, w.siege.chooseShare(w.name))
	}
	switch {
	case w.Volume == volumeNamed:
		body.HostConfig.Binds = []string{"data-of-" + w.name + ":" + inVolume}
	case volume != "":
		body.HostConfig.Binds = []string{volume + ":" + inVolume}
	case w.Volume == volumeAnonymous:
		body.Volumes = map[string]struct{}{inVolume: {}}
	}
	return w.relocate(func() answer {
		return w.user.record(func() answer { return w.send(http.MethodPost, "/containers/create?name="+name, body, nil) }, lists...)
	})
}

// relocate sends a request that may bring the ward to another host.
func (w *ward) relocate(send func() answer) answer {
	w.siege.change(func() { w.relocations++ })
	got := send()
	w.siege.change(func() {
		if got == answerNo || len(w.runs) == 0 {
			w.relocations = max(0, w.relocations-1)
		} else {
			w.replaced = true
		}
	})
	return got
}

func (w *ward) start() {
	w.siege.change(func() { w.removed = false })
	w.user.record(func() answer { return w.send(http.MethodPost, w.path("/start"), nil, nil) }, &w.starts)
}

func (w *ward) stop() { w.halt() }

func (w *ward) halt() answer {
	path := w.path(oneOf(w.user.rng, "/stop?t=1", "/stop?t=1", "/kill"))
	return w.user.record(func() answer { return w.send(http.MethodPost, path, nil, nil) }, &w.stops, &w.halts)
}

// exit ends the program, unless its engine would start it again. If the cluster is whole around that time, it must know.
// A program that ends between a second before a fault and the recovery from it may run again, because the log may lack its end.
func (w *ward) exit() {
	g := w.siege
	var run *wardRun
	g.change(func() {
		if r := w.lastRun(); r != nil && r.isOpen() && !w.Always {
			run, r.exited = r, true
		}
	})
	if run == nil {
		return
	}
	run.host.twin.Exit(run.id, oneOf(w.user.rng, 0, 0, 1))
	time.Sleep(time.Second)
	g.change(func() {
		if len(g.breaks) == 0 && run.to-g.calmFrom >= recovery && w.relocations == 0 && g.expelled == nil {
			w.halts = append(w.halts, &span{run.to, g.now()})
			g.count("ends that the cluster must know")
		}
	})
}

// down is "compose down" or "rm -f".
func (w *ward) down() {
	if w.user.rng.IntN(2) == 0 || w.halt() == answerYes {
		w.remove(oneOf(w.user.rng, "?force=1", "?force=1&v=1"))
	}
}

// downAndUp then creates the container again. With an anonymous volume, that would ask for an empty one.
func (w *ward) downAndUp() {
	if w.down(); w.Volume != volumeAnonymous && w.create(w.name, "") == answerYes && !w.Job {
		w.start()
	}
}

// remove removes the container. That may delete files only on a machine which the request can reach.
func (w *ward) remove(query string) answer {
	g, by, sent := w.siege, w.chooseHost(), w.siege.now()
	var backedUp bool
	g.change(func() { backedUp, w.backedUp = w.backedUp, false })
	got := w.user.record(func() answer { return w.sendTo(by, http.MethodDelete, w.path(query), nil, nil) }, &w.stops, &w.halts)
	g.change(func() {
		last := w.lastRun()
		givesUp := got == answerYes && last != nil && g.isApartSince(by, last.host, sent) && w.relocations == 0
		if givesUp {
			g.count("containers given up")
		}
		// A container that has just failed over can be removed with its files, before it has run on its new host.
		w.backedUp = backedUp && (got == answerNo || givesUp && !(w.Failover && w.Volume == volumeAnonymous))
		w.doomed, w.removed = w.doomed || got == answerNone, w.removed || got == answerYes
		for _, file := range w.writes {
			file.void = file.void || got == answerYes && (w.moved || !g.isApartSince(by, file.host, sent))
		}
	})
	return got
}

// recreate does what compose does after an edit. It takes an anonymous volume from the list.
func (w *ward) recreate() {
	var rows []container.Summary
	if w.Job || w.GPU || w.send(http.MethodGet, "/containers/json?all=1", nil, &rows) != answerYes {
		return
	}
	at := slices.IndexFunc(rows, func(r container.Summary) bool { return r.Names[0] == "/"+w.name })
	if at < 0 {
		return
	}
	temporary, volume := rows[at].ID[:12]+"_"+w.name, ""
	for _, mount := range rows[at].Mounts {
		volume = mount.Name
	}
	if w.create(temporary, volume) != answerYes || w.halt() != answerYes || w.remove("") != answerYes {
		return
	}
	if w.send(http.MethodPost, "/containers/"+temporary+"/rename?name="+w.name, nil, nil) == answerYes {
		w.siege.count("containers recreated")
		w.start()
	}
}

// restore is "start --from-backup".
func (w *ward) restore() {
	var offer protocol.RestoreOffer
	path := "/ddocker" + w.path("/revive")
	if w.send(http.MethodGet, path, nil, &offer) == answerYes && offer.Newer == "" && len(offer.Empty) == 0 {
		send := func() answer { return w.send(http.MethodPost, fmt.Sprint(path, "?copy=", offer.Copy), nil, nil) }
		if w.relocate(func() answer { return w.user.record(send, &w.stops) }) == answerYes {
			w.siege.count("backups started by their owner")
		}
	}
	w.start()
}

// goBack gives a kept volume its name back, if the ward has one, and reports whether it has. The cluster must be whole.
func (w *ward) goBack() bool {
	g, kept := w.siege, w.siege.listKept(w)
	if len(kept) == 0 {
		return false
	}
	route := protocol.PathVolumeRestores + "?name=" + string(kept[0].Called())
	for _, wrong := range g.await(func() []string { // gossip may still call a host dead for a moment
		var offer protocol.VolumeRestore
		isOffered := w.send(http.MethodGet, route, nil, &offer) == answerYes && offer.Volumes[0].From != "" && len(offer.GivenUp) == 0
		if !isOffered || w.send(http.MethodPost, route+"&plan="+offer.Plan, nil, &offer) != answerYes {
			return []string{"the restore is refused"}
		}
		return offer.Failures
	}) {
		g.wrong("%s cannot go back to %s: %s", w.name, kept[0].Called(), wrong)
	}
	for _, e := range w.listContainers(g.listCopies(nil)) {
		if e.State.Running && e.volume() != kept[0].Name {
			g.wrong("%v has gone back to volume %s, and runs on %s", e, kept[0].Name, e.volume())
		}
	}
	g.count("containers that went back to a kept volume")
	return true
}

func (w *ward) move() {
	w.siege.change(func() { w.moved, w.backedUp = true, false }) // it may move to its backup
	w.relocate(func() answer { return w.send(http.MethodPost, movePath(w.name), protocol.MoveRequest{}, nil) })
}

// removeAll lets the owners remove all that they see. No container may be left on any engine.
func (g *siege) removeAll() {
	for _, wrong := range g.await(func() (wrong []string) {
		for _, w := range g.wards {
			docker := g.machines[0].dockerOf(w.owner)
			rows, _ := docker.ContainerList(g.soon(), container.ListOptions{All: true}) // the engines are asked below
			for _, r := range rows {
				if strings.Contains(r.Names[0], w.name) {
					g.change(func() { w.stops = append(w.stops, &span{g.now(), never}) })
					err := docker.ContainerRemove(g.soon(), r.ID, container.RemoveOptions{Force: true, RemoveVolumes: true})
					g.note(-1, "rm %s: %v", r.Names[0], err)
				}
			}
		}
		for _, e := range g.listCopies(nil) {
			wrong = append(wrong, e.String())
		}
		return wrong
	}) {
		g.wrong("its owner cannot remove %s", wrong)
	}
}
