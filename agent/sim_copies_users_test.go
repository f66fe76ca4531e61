package agent

import (
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/mount"

	"ddocker/protocol"
)

// projectKind says which backups a project asks for. It is also the name of the project's container.
type projectKind string

const (
	projectService  projectKind = "service"  // of the container, which fails over, and of the volume
	projectNotebook projectKind = "notebook" // of the container, which turns on that of the volume
	projectVolume   projectKind = "shell"    // of the volume
)

// projectOwner is a user with one container and one volume, who sends one request at a time.
type projectOwner struct {
	*mover
	kind          projectKind
	volume, layer *pointHistory
}

func (s *storage) newProjectOwner(nth int, kind projectKind) *projectOwner {
	u := &projectOwner{mover: s.newMover(nth%movers, uint64(100*nth)), kind: kind}
	keep := oneOf(u.rng, 2, 2, 3, 7)
	u.volume = &pointHistory{owner: u.mover, name: "data-of-" + string(kind), isVolume: true, keep: keep}
	u.layer = &pointHistory{owner: u.mover, name: string(kind), keep: keep}
	return u
}

// histories returns what the project has backups of.
func (u *projectOwner) histories() []*pointHistory {
	if u.kind == projectVolume {
		return []*pointHistory{u.volume}
	}
	return []*pointHistory{u.volume, u.layer}
}

// act sends random requests until the time is over.
func (u *projectOwner) act(until time.Time) {
	actions := []func(){u.work, u.work, u.work, u.work, u.emptyVolume, u.restoreVolume, u.moveContainer, u.readSomePoint}
	if u.kind != projectService { // a service must run to fail over
		actions = append(actions, u.takeDown, u.moveVolume, u.restoreContainer)
	}
	if u.rng.IntN(4) == 0 {
		actions = append(actions, u.endBackup)
	}

	for time.Now().Before(until) {
		oneOf(u.rng, actions...)()
		time.Sleep(between(u.rng, 0.2, 2))
	}
}

// bringUp is "compose up". An empty host means any host.
func (u *projectOwner) bringUp(host string) {
	backup := map[string]string{protocol.LabelBackup: pointPeriod.String(), protocol.LabelBackupKeep: fmt.Sprint(u.volume.keep)}
	labels, data := map[string]string{}, mount.Mount{Type: mount.TypeVolume, Source: u.volume.name, Target: inVolume}
	if u.kind != projectNotebook {
		data.VolumeOptions = &mount.VolumeOptions{Labels: backup}
	}
	if u.kind != projectVolume {
		maps.Copy(labels, backup)
	}
	if u.kind == projectService {
		labels[protocol.LabelFailover] = "5s"
	}
	if host != "" {
		labels[protocol.LabelNode] = host
	}

	body := container.CreateRequest{Config: &container.Config{Image: busybox, Labels: labels}, HostConfig: &container.HostConfig{Mounts: []mount.Mount{data}}}
	if u.request(http.MethodPost, "/containers/create?name="+u.layer.name, body, nil) == answerYes {
		u.change(func() { u.outcome.Created++ })
	}
	u.post("/containers/" + u.layer.name + "/start")()
}

// takeDown is "compose down -v". The owner may then regret it, before or after the next "compose up".
func (u *projectOwner) takeDown() {
	u.record(func() answer { return u.request(http.MethodDelete, "/containers/"+u.layer.name+"?force=1", nil, nil) }, &u.layer.deletions)
	if u.request(http.MethodDelete, "/volumes/"+u.volume.name, nil, nil) != answerYes {
		return
	}
	u.count("volumes with a backup removed")
	u.volume.removals = append(u.volume.removals, time.Now())

	if u.rng.IntN(2) == 0 {
		u.work()
	}
	if u.rng.IntN(2) == 0 {
		u.restoreVolume()
	}
}

// endBackup is "backup off --force".
func (u *projectOwner) endBackup() {
	h := oneOf(u.rng, u.histories()...)
	u.record(func() answer { return u.request(http.MethodDelete, h.route(h.name)+"?force=1", nil, nil) }, &h.deletions)
}

// findDirs returns the directories in which the program writes. It returns nil unless exactly one engine has a container of that
// name, and that container runs.
func (u *projectOwner) findDirs() (dirs map[*pointHistory]string) {
	for _, m := range u.machines {
		has, err := m.disks.Directories(u.on, u.layer.name, []string{inVolume})
		if err != nil {
			continue
		}
		in, err := m.engine().ContainerInspect(u.soon(), u.layer.name)
		if dirs != nil || err != nil || !in.State.Running {
			return nil
		}
		dirs = map[*pointHistory]string{u.volume: has.Volumes[inVolume], u.layer: filepath.Join(has.Layer, inLayer)}
	}
	return dirs
}

// work changes files, and asks for a backup.
func (u *projectOwner) work() {
	if u.findDirs() == nil {
		u.bringUp("")
	}

	if dirs := u.findDirs(); dirs != nil {
		for _, h := range u.histories() {
			u.edit(h, dirs[h])
		}
	}
	u.backUpNow(oneOf(u.rng, u.histories()...))
}

// edit deletes a file and overwrites another in place, which would change a point that shares that file.
func (u *projectOwner) edit(h *pointHistory, dir string) {
	names := []string{"a", "b", "c"}
	edition := fmt.Sprintf("edition %d of %s;", len(h.editions), h.name)
	size := oneOf(u.rng, diskUnit/10, diskUnit/10, diskUnit, 4*diskUnit)

	u.must(nil, os.MkdirAll(dir, 0o755))
	u.must(nil, os.RemoveAll(filepath.Join(dir, oneOf(u.rng, names...))))
	u.must(nil, os.WriteFile(filepath.Join(dir, oneOf(u.rng, names...)), []byte(strings.Repeat(edition, size/len(edition))), 0o644))

	files := readFileSet(dir)
	h.editions = append(h.editions, files)
	u.note(-3, "%s has %.11q", h.name, files)
}

// emptyVolume deletes all files, and asks for enough backups to push the older ones out of a short history.
func (u *projectOwner) emptyVolume() {
	dirs := u.findDirs()
	if dirs == nil {
		return
	}
	for name := range readFileSet(dirs[u.volume]) {
		u.must(nil, os.Remove(filepath.Join(dirs[u.volume], name)))
	}
	u.note(-3, "%s is emptied", u.volume.name)

	for range 2 {
		u.backUpNow(u.volume)
	}
}

// backUpNow asks for a point, and notes which files it must have.
func (u *projectOwner) backUpNow(h *pointHistory) {
	dirs := u.findDirs()
	query := "?now=1"
	if len(h.deletions) > 0 {
		query += fmt.Sprintf("&every=%s&keep=%d", pointPeriod, h.keep)
	}

	var backup protocol.Backup
	if u.request(http.MethodPost, h.route(h.name)+query, nil, &backup) != answerYes {
		return
	}
	h.notePoints(backup.Points)
	if !backup.Failing.IsZero() {
		u.count("backups that failed")
		return
	}

	// After a failover or a restore, the point may have the files of either container.
	isSameContainer := dirs != nil && maps.Equal(dirs, u.findDirs())
	if p := h.findPoint(backup.Point); p != nil && isSameContainer {
		u.count("points with known files")
		p.files = readFileSet(dirs[h])
	}
}

// readSomePoint reads a point while hosts may be down. That may fail, but must not give other files.
func (u *projectOwner) readSomePoint() {
	if h := oneOf(u.rng, u.histories()...); len(h.points) > 0 {
		p := oneOf(u.rng, h.points...)
		u.note(u.id, "read point %d of %s: %v", p.Point, h.name, h.judgeContent(h.name, p))
	}
}

func (u *projectOwner) restoreVolume() {
	if len(u.volume.points) == 0 {
		return
	}
	route := fmt.Sprintf("%s?name=%s&at=%d", protocol.PathVolumeRestores, u.volume.name, oneOf(u.rng, u.volume.points...).Point)

	var offer protocol.VolumeRestore
	if u.request(http.MethodGet, route, nil, &offer) == answerYes && u.post(route+"&plan="+offer.Plan)() == answerYes {
		u.count("volumes restored on small disks")
	}
}

// restoreContainer is "start --from-backup", which is refused while the container is well.
func (u *projectOwner) restoreContainer() {
	route := protocol.FillPath(protocol.PathRestoreContainer, u.layer.name)

	var offer protocol.RestoreOffer
	if u.request(http.MethodGet, route, nil, &offer) == answerYes && u.post(fmt.Sprint(route, "?copy=", offer.Copy))() == answerYes {
		u.count("containers restored on small disks")
	}
}

func (u *projectOwner) moveContainer() {
	if u.request(http.MethodPost, movePath(u.layer.name), protocol.MoveRequest{Host: oneOf(u.rng, u.machines...).name}, nil) == answerYes {
		u.count("moves on small disks")
	}
}

func (u *projectOwner) moveVolume() {
	u.post("/containers/" + u.layer.name + "/stop?t=0")()

	route := protocol.FillPath(protocol.PathVolumeMove, u.volume.name)
	if u.request(http.MethodPost, route, protocol.VolumeMoveRequest{Host: oneOf(u.rng, u.machines...).name}, nil) == answerYes {
		u.count("moves on small disks")
	}
}

// spreadDataset uploads a dataset, and uses it on all hosts.
func (s *storage) spreadDataset(u *mover) {
	v := &dataVersion{}
	s.change(func() { v.name = s.nextName("set") })
	v.files = fileSet{"edition": v.name, "data": string(randomUnits(2 + u.rng.IntN(8)))}

	last, err := (&dataUser{mover: u}).upload(oneOf(u.rng, s.machines...), v)
	s.note(u.id, "upload %s: %s %v", v.name, last.Error, err)
	if last.Created == nil {
		return
	}

	s.change(func() { s.datasets = append(s.datasets, v) })
	s.useEverywhere(u, busybox, map[string]string{protocol.LabelData: v.name + ":" + dataTarget})
}

// spreadImage gives one engine an image, and uses it on all hosts.
func (s *storage) spreadImage(u *mover) {
	var name string
	s.change(func() {
		name = s.nextName("image") + ":1"
		s.layered = append(s.layered, name)
	})

	oneOf(u.rng, s.machines...).twin.AddLayered(name, randomUnits(1+u.rng.IntN(5)))
	time.Sleep(time.Second) // until the host has reported the image
	s.useEverywhere(u, name, map[string]string{})
}

// useEverywhere creates and removes a container on each host, which leaves spare copies there.
func (s *storage) useEverywhere(u *mover, image string, labels map[string]string) {
	for _, m := range s.machines {
		labels[protocol.LabelNode] = m.name

		var made container.CreateResponse
		switch u.request(http.MethodPost, "/containers/create", container.Config{Image: image, Labels: labels}, &made) {
		case answerYes:
			u.request(http.MethodDelete, "/containers/"+made.ID, nil, nil)
		case answerNone:
			return
		}
	}
}
