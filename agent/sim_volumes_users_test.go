package agent

import (
	"archive/tar"
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/volume"

	"ddocker/consensus/ledger"
	"ddocker/internal/crash"
	"ddocker/protocol"
)

// volumeUser is a user with volumes. One user may be several of them, who act at the same time.
type volumeUser struct {
	*mover
	depot *depot
}

func (d *depot) newVolumeUser(id int, salt ...uint64) *volumeUser {
	return &volumeUser{d.newMover(id, salt...), d}
}

// act sends random requests about the user's volumes until the time is over, and at least one.
func (u *volumeUser) act(until time.Time) {
	var all []func(*stash)
	for _, a := range []struct {
		weight int
		do     func(*stash)
	}{
		{8, u.comeBack}, {4, u.lodge}, {5, u.submit}, {4, u.moveVolume}, {1, u.cancelMove}, {1, u.removeVolume}, {2, u.backUp}, {3, u.makeRoom},
		{6, u.withLodger(u.start)}, {3, u.withLodger(u.stop)}, {1, u.withLodger(u.restart)}, {1, u.withLodger(u.remove)}, {3, u.withLodger(u.startOutside)},
		{4, u.withLodger(u.copyIn)}, {3, u.withLodger(u.copyOut)}, {3, u.withLodger(u.move)}, {2, u.withLodger(u.enqueue)},
	} {
		all = append(all, slices.Repeat([]func(*stash){a.do}, a.weight)...)
	}
	for goesOn := true; goesOn; goesOn = time.Now().Before(until) {
		if own := u.listStashes(); len(own) > 0 {
			oneOf(u.rng, all...)(oneOf(u.rng, own...))
		}
		time.Sleep(between(u.rng, 0, 0.5))
	}
}

// open does what leads to the step at which the schedule crashes a machine, up to three times.
func (u *volumeUser) open(v *stash) {
	if u.plan.Rescue != nil {
		u.rescue(v, u.plan.Rescue)
		return
	}
	if u.plan.RollsBack {
		u.rollBack(v)
	}
	for try := 0; try < 3 && u.depot.isCrashDue(); try++ {
		if try > 0 {
			u.makeRoom(v)
		}
		u.approach(v, u.plan.Crash.Step)
		time.Sleep(100 * time.Millisecond)
	}
}

func (u *volumeUser) approach(v *stash, step crash.Step) {
	switch way, _, _ := strings.Cut(string(step), "."); {
	case way == "freeze":
		u.askBackup(v, true)
	case way == "backup":
		if u.askBackup(v, false); step == crash.BackupDropping {
			u.request(http.MethodDelete, "/ddocker/volumes/"+v.name+"/backup", nil, nil)
		}
	case way == "lend" || u.rng.IntN(3) > 0:
		u.comeBack(v)
	default:
		u.leave(v)
		u.moveVolume(v)
	}
}

// listStashes returns the volumes that the user has not tried to remove.
func (u *volumeUser) listStashes() (own []*stash) {
	u.change(func() {
		own = slices.DeleteFunc(slices.Clone(u.depot.stashes), func(v *stash) bool { return v.owner != u.name || len(v.removals) > 0 })
	})
	return own
}

// listLodgers returns the containers that the user believes to have with a volume, or without any if v is nil.
func (u *volumeUser) listLodgers(v *stash) (own []*lodger) {
	u.change(func() {
		own = slices.DeleteFunc(slices.Clone(u.depot.lodgers), func(l *lodger) bool {
			mounts := slices.Contains(l.stashes, v) || v == nil && len(l.stashes) == 0
			return l.owner != u.name || l.made == never || len(l.removals) > 0 || !mounts
		})
	})
	return own
}

// withLodger returns an action for any container of a volume.
func (u *volumeUser) withLodger(do func(*lodger)) func(*stash) {
	return func(v *stash) {
		if own := u.listLodgers(v); len(own) > 0 {
			do(oneOf(u.rng, own...))
		}
	}
}

// addStash makes a volume, and a container that runs with it. Nothing may be broken.
func (u *volumeUser) addStash() *stash {
	v := &stash{owner: u.name}
	u.change(func() {
		v.name = u.nextName("vol")
		v.lines = []*lineage{{name: v.name, files: map[string]string{}}}
		u.depot.stashes = append(u.depot.stashes, v)
	})
	if u.rng.IntN(2) == 0 {
		u.request(http.MethodPost, "/volumes/create", volume.CreateOptions{Name: v.name}, nil)
	}
	u.run(u.drawTerms(), v)
	return v
}

func (u *volumeUser) drawTerms() terms {
	return terms{Size: oneOf(u.rng, sizeUnlimited, sizeGPU, sizeGPU, sizeMemory), Always: u.rng.IntN(6) == 0}
}

// create sends the create of a container. Each volume is called as its owner calls it.
func (u *volumeUser) create(t terms, stashes ...*stash) (*lodger, answer) {
	var names []string
	for _, v := range stashes {
		names = append(names, v.name)
	}
	return u.createWith(t, stashes, names)
}

func (u *volumeUser) createWith(t terms, stashes []*stash, names []string) (*lodger, answer) {
	l := &lodger{owner: u.name, stashes: stashes, names: names, terms: t, made: never}
	u.change(func() { l.name = u.nextName("box"); u.depot.lodgers = append(u.depot.lodgers, l) })
	labels, host := map[string]string{}, &container.HostConfig{}
	for i, name := range names {
		host.Binds = append(host.Binds, name+":"+mountPoints()[i])
	}
	if t.Size == sizeMemory || t.Size == sizeHost {
		host.Memory = 10 << 30
	}
	hasGPU := t.Host == "" || u.gpusOf(t.Host) > 0
	if t.Size == sizeGPU || t.Size == sizeHost && hasGPU {
		host.DeviceRequests = []container.DeviceRequest{{Count: 1, Capabilities: [][]string{{"gpu"}}}}
	}
	if t.Always {
		host.RestartPolicy.Name = container.RestartPolicyAlways
	}
	if t.Host != "" {
		labels[protocol.LabelNode] = t.Host
	}
	if t.Waits {
		labels[protocol.LabelWait] = ""
	}
	if t.Spare {
		labels[protocol.LabelSpare] = ""
	}
	if t.Job {
		labels[protocol.LabelJob], labels[protocol.LabelJobRetries] = l.name, fmt.Sprint(t.Fails)
	}
	if t.After != nil {
		labels[protocol.LabelJobAfter] = t.After.name
	}
	u.note(u.id, "%s mounts %v, with %v %v, size %d", l.name, names, labels, host.RestartPolicy.Name, t.Size)
	got := u.request(http.MethodPost, "/containers/create?name="+l.name, container.CreateRequest{Config: &container.Config{Image: busybox, Labels: labels}, HostConfig: host}, nil)
	if got == answerYes {
		u.change(func() { l.made = u.now(); u.outcome.Created++ })
	}
	return l, got
}

// run creates and starts a container. Like JupyterHub, it removes one that does not start in time, and tries once more.
func (u *volumeUser) run(t terms, stashes ...*stash) {
	for range 2 {
		l, got := u.create(t, stashes...)
		if got == answerYes && t.Waits { // its start may wait for ever
			u.requestAt(oneOf(u.rng, u.machines...), 100*time.Millisecond, http.MethodPost, "/containers/"+l.name+"/start", nil, nil)
		}
		if got != answerYes || t.Waits || u.post("/containers/"+l.name+"/start")() != answerNone {
			return
		}
		u.remove(l)
	}
}

// withSecond returns the volume, and sometimes another one of its owner.
func (u *volumeUser) withSecond(v *stash) []*stash {
	if own := u.listStashes(); len(own) > 0 && u.rng.IntN(3) == 0 {
		return slices.Compact([]*stash{v, oneOf(u.rng, own...)})
	}
	return []*stash{v}
}

// lodge runs one more container with a volume.
func (u *volumeUser) lodge(v *stash) {
	t := u.drawTerms()
	if t.Waits = t.Size != sizeUnlimited && u.rng.IntN(2) == 0; u.rng.IntN(6) == 0 {
		t.Host = oneOf(u.rng, u.machines...).name
	}
	u.run(t, u.withSecond(v)...)
}

// leave stops or removes the containers that run with a volume.
func (u *volumeUser) leave(v *stash) {
	for _, l := range u.listLodgers(v) {
		var runs bool
		if u.change(func() { runs = l.runs() && !l.Job }); runs {
			oneOf(u.rng, u.stop, u.stop, u.remove)(l)
		}
	}
}

// fill takes all the space of the host that has a volume, or waits for it.
func (u *volumeUser) fill(v *stash, waits bool) {
	if homes := u.depot.findHomes(v.name); len(homes) > 0 {
		u.run(terms{Size: sizeHost, Host: homes[0].host.name, Waits: waits})
	}
}

// makeRoom removes a container that fills a host.
func (u *volumeUser) makeRoom(*stash) { u.withLodger(u.remove)(nil) }

// comeBack is a user who goes away, and finds the volume's host full.
func (u *volumeUser) comeBack(v *stash) {
	u.leave(v)
	u.fill(v, false)
	u.run(terms{Size: oneOf(u.rng, sizeGPU, sizeMemory), Always: u.rng.IntN(6) == 0}, u.withSecond(v)...)
}

// submit submits a pipeline, a job that fails once, or one that is preempted.
func (u *volumeUser) submit(v *stash) {
	u.leave(v)
	switch u.rng.IntN(3) {
	case 0:
		if first, got := u.create(terms{Job: true, Size: oneOf(u.rng, sizeMemory, sizeUnlimited)}, v); got == answerYes {
			u.create(terms{Job: true, Size: sizeGPU, After: first}, u.withSecond(v)...)
		}
	case 1:
		u.create(terms{Job: true, Size: sizeGPU, Fails: 1}, v)
		u.fill(v, true)
	default:
		u.create(terms{Job: true, Size: sizeGPU, Spare: true}, v)
		time.Sleep(between(u.rng, 0, 0.3))
		u.fill(v, true)
	}
}

func (u *volumeUser) start(l *lodger) {
	if !l.Job {
		u.post("/containers/" + l.name + "/start")()
	}
}

func (u *volumeUser) stop(l *lodger) { u.record(u.post("/containers/"+l.name+"/stop"), &l.stops) }

func (u *volumeUser) restart(l *lodger) {
	if !l.Job {
		u.post("/containers/" + l.name + "/restart")()
	}
}

func (u *volumeUser) remove(l *lodger) {
	u.record(func() answer { return u.request(http.MethodDelete, "/containers/"+l.name+"?force=1", nil, nil) }, &l.removals)
}

// enqueue is "start --wait", with or without "--move".
func (u *volumeUser) enqueue(l *lodger) {
	switch {
	case l.Job:
	case u.rng.IntN(2) == 0:
		u.post("/ddocker/queue/" + l.name + "/join")()
	default:
		u.request(http.MethodPost, movePath(l.name), protocol.MoveRequest{Wait: true, Start: true}, nil)
	}
}

func (u *volumeUser) move(l *lodger) {
	u.request(http.MethodPost, movePath(l.name), protocol.MoveRequest{Host: oneOf(u.rng, "", oneOf(u.rng, u.machines...).name), Start: !l.Job && u.rng.IntN(3) == 0}, nil)
}

// startOutside starts a container with the engine of its host. It spares jobs, containers whose GPU another may have got, and
// those that are being moved: the cluster cannot refuse such a start, and the manual leaves it to the person who does so.
func (u *volumeUser) startOutside(l *lodger) {
	for _, e := range u.depot.listContainers(l.name) {
		if p := e.host.placement(l.name); l.Job || l.Size == sizeGPU || p == nil || p.IsMigrating() || p.Container != e.ID {
			continue
		}
		u.change(func() { l.outside++ })
		err := e.host.engine().ContainerStart(u.soon(), e.ID, container.StartOptions{})
		u.change(func() { l.outside-- })
		if u.note(u.id, "start %s with the engine of %s: %v", l.name, e.host.name, err); err != nil {
			u.count("starts outside the cluster that the engine refused")
		}
	}
}

func (u *volumeUser) copyIn(l *lodger) {
	var name string
	u.change(func() { name = u.nextName(recordPrefix) })
	var packed bytes.Buffer
	out, v := tar.NewWriter(&packed), l.stashes[0]
	out.WriteHeader(&tar.Header{Name: name, Mode: 0o644, Size: int64(len(name))})
	io.WriteString(out, name)
	out.Close()
	if u.note(u.id, "copy %s into %s of %s", name, v.name, l.name); u.request(http.MethodPut, "/containers/"+l.name+"/archive?path="+inVolume, &packed, nil) != answerYes {
		return
	}
	u.count("copies into a volume")
	u.change(func() {
		if v.copied = append(v.copied, name); !v.restored && len(v.lines) == 1 {
			v.lines[0].files[name] = name
		}
	})
}

// copyOut reads a volume through a container. A complete answer must have the records that were written before.
func (u *volumeUser) copyOut(l *lodger) {
	v := l.stashes[0]
	var missing []string
	u.change(func() { missing = v.lines[0].listRecords() })
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	packed, _, err := oneOf(u.rng, u.machines...).dockerOf(u.name).CopyFromContainer(ctx, l.name, inVolume+"/.")
	if err == nil {
		defer packed.Close()
	}
	for in := tar.NewReader(packed); err == nil; {
		var h *tar.Header
		if h, err = in.Next(); err == nil {
			missing = slices.DeleteFunc(missing, func(name string) bool { return name == path.Base(h.Name) })
		}
	}
	if u.note(u.id, "copy %s out of %s: %v", v.name, l.name, err); err != io.EOF {
		return
	}
	u.count("copies out of a volume")
	u.change(func() {
		if len(missing) > 0 && !v.restored && !u.depot.mayBeRemoved(v) {
			u.wrong("a copy of %s out of %s lacks %v", v.name, l.name, missing)
		}
	})
}

func (u *volumeUser) moveVolume(v *stash) {
	if u.rng.IntN(2) == 0 {
		u.leave(v)
	}
	u.request(http.MethodPost, "/ddocker/volumes/"+v.name+"/move", protocol.VolumeMoveRequest{Host: oneOf(u.rng, "", oneOf(u.rng, u.machines...).name)}, nil)
}

func (u *volumeUser) cancelMove(v *stash) {
	u.request(http.MethodDelete, "/ddocker/volumes/"+v.name+"/move", nil, nil)
}

// removeVolume removes or prunes a volume, half of the time after its containers.
func (u *volumeUser) removeVolume(v *stash) {
	if u.rng.IntN(2) == 0 {
		for _, l := range u.listLodgers(v) {
			u.remove(l)
		}
	}
	if u.rng.IntN(2) == 0 {
		u.record(func() answer { return u.request(http.MethodDelete, "/volumes/"+v.name, nil, nil) }, &v.removals)
		return
	}
	var lists []*[]*span
	for _, v := range u.listStashes() {
		lists = append(lists, &v.removals)
	}
	u.record(u.post("/volumes/prune?filters="+url.QueryEscape(`{"all":["true"]}`)), lists...)
}

func (u *volumeUser) backUp(v *stash) { u.askBackup(v, u.rng.IntN(4) == 0) }

// askBackup asks for a copy of a volume now, and returns the number of its restore point if that was acknowledged.
func (u *volumeUser) askBackup(v *stash, pause bool) (point uint64) {
	var before []string
	u.change(func() { before = v.lines[0].listRecords() })
	query := url.Values{"every": {"24h"}, "now": {"1"}}
	if pause {
		defer u.depot.hurryPrograms()()
	}
	var is protocol.Backup
	got := u.request(http.MethodPost, "/ddocker/volumes/"+v.name+"/backup?"+query.Encode(), nil, &is)
	if got == answerYes && is.Host != "" && is.Failing.IsZero() {
		u.count("backups of a volume")
		u.change(func() {
			if point = is.Point; !v.restored {
				v.saved = append(v.saved, savedPoint{point, before})
			}
		})
	}
	return point
}

// countTransfers repeats the new part of the log, and counts how volumes have moved.
func (d *depot) countTransfers() {
	l := d.book
	for _, m := range d.machines {
		m.stores.Commands(ledger.See(m.inside().Log, (*ledger.Ledger).Index), func(index uint64, at time.Time, data []byte) {
			if index <= l.Index() {
				return
			}
			volumes, containers := l.Transferring(), l.Migrating()
			l.Apply(index, at, data)
			for _, old := range containers {
				if p := l.Placement(old.ID); p != nil && !p.IsMigrating() && p.Node != old.Source() {
					d.count(cmp.Or(map[bool]string{true: "jobs that moved with their files"}[p.Job != nil], "containers that moved with their files"))
				}
			}
			for _, old := range volumes {
				switch o, t := l.Object(ledger.Volume, old.Name), old.Transfer; {
				case o != nil && o.Transfer != nil && o.Transfer.ID == t.ID:
				case o == nil || o.Transferred == nil || o.Transferred.Why != "":
					d.count("moves of a volume aborted at " + string(t.Stage))
				case t.Restore != nil:
					d.count("volumes restored")
				case t.Drain:
					d.count("volumes that a drain moved")
				case t.For == "":
					d.count("volumes that their owner moved")
				case l.Placement(t.For).HasQueueEntry():
					d.count("volumes that followed a queued container")
				default:
					d.count("volumes that followed a container")
				}
			}
		})
	}
}
