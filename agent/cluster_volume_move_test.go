package agent

import (
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/filters"
	"github.com/docker/docker/api/types/volume"

	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/internal/crash"
	"ddocker/protocol"
)

// storeroom is a cluster in which kim has volumes on the host far.
type storeroom struct{ *saved }

func withStoreroom(t *testing.T, test func(t *testing.T, s storeroom)) {
	inWorld(t, 3, func(t *testing.T, w *world) {
		w.admitUsers("kim", "bob")
		w.found()
		test(t, storeroom{&saved{world: w, entry: w.hosts[0], far: w.hosts[2]}})
	})
}

func (s storeroom) object(name string) *ledger.Object {
	return ledger.See(s.entry.inside().Log, func(l *ledger.Ledger) *ledger.Object { return l.Object(ledger.Volume, name) })
}

func (s storeroom) fileOf(h *member, name string) string {
	v, err := h.disks.Volume(s.soon(), name)
	s.must(err)
	return filepath.Join(v.Dir, "work")
}

// store makes a volume without containers, whose file has the volume's name in it.
func (s storeroom) store(name, project string) {
	if project != "" {
		_, err := s.entry.dockerOf("kim").VolumeCreate(s.soon(), volume.CreateOptions{Name: name, Labels: map[string]string{wire.LabelProject: project}})
		s.must(err)
	}
	id := s.createWith("kim", "filler", name, s.far, nil)
	s.must(os.WriteFile(s.fileOf(s.far, name), []byte(name), 0o600))
	s.remove("kim", id)
}

func (s storeroom) wantOn(h *member, name string) {
	s.t.Helper()
	s.eventually("volume "+name+" is on "+h.name, func() bool { return s.object(name).Home == s.idOf(h) && s.object(name).Transfer == nil })
	if text, err := os.ReadFile(s.fileOf(h, name)); string(text) != name {
		s.t.Errorf("volume %s has %q: %v", name, text, err)
	}
}

func (s storeroom) move(user, method, name, body string) (plan protocol.MovePlan, err error) {
	var into any = &plan
	if method == http.MethodDelete {
		into = nil
	}
	err = s.entry.send(s.soon(), user, method, protocol.FillPath(protocol.PathVolumeMove, name), strings.NewReader(body), into)
	return plan, err
}

// stall keeps the next move from ending, until resume is called.
func (s storeroom) stall() (resume func()) {
	_, release := (&shuttle{saved: s.saved}).holdAt(crash.TransferCopied)
	return release
}

// wantInUse checks that no list, prune or removal takes kim's only volume for unused.
func (s storeroom) wantInUse(name, refusal string) {
	s.t.Helper()
	for _, user := range []string{"kim", ""} {
		docker := s.entry.docker()
		if user != "" {
			docker = s.entry.dockerOf(user)
		}
		for dangling, want := range map[string]int{"true": 0, "false": 1} {
			list, err := docker.VolumeList(s.soon(), volume.ListOptions{Filters: filters.NewArgs(filters.Arg("dangling", dangling))})
			if err != nil || len(list.Volumes) != want {
				s.t.Errorf("dangling=%s lists %d volumes: %v", dangling, len(list.Volumes), err)
			}
		}
		if pruned, err := docker.VolumesPrune(s.soon(), pruneFilters(user, filters.Arg("all", "true"))); err != nil || len(pruned.VolumesDeleted) > 0 {
			s.t.Errorf("pruned %q: %v", pruned.VolumesDeleted, err)
		}
		s.wantError(docker.VolumeRemove(s.soon(), name, true), refusal)
	}
}

func (s storeroom) wantDrained(after time.Duration, want ...string) {
	s.t.Helper()
	time.Sleep(after)
	var e protocol.Evacuation
	s.must(s.entry.ask(http.MethodGet, protocol.FillPath(protocol.PathEvacuation, s.far.name), &e))
	var got []string
	for _, v := range e.IdleVolumes {
		got = append(got, v.Name+" "+string(v.State))
	}
	if !slices.Equal(got, want) {
		s.t.Fatalf("got %+v, want %q", e, want)
	}
}

func TestAVolumeMovesOnRequestAndStaysInUseByWhatItLeavesBehind(t *testing.T) {
	withStoreroom(t, func(t *testing.T, s storeroom) {
		to, kim := s.hosts[1], s.entry.dockerOf("kim")
		s.store("data", "")
		s.createWith("kim", "nb", "data", nil, nil)
		s.must(s.start())
		for body, words := range map[string]string{`{}`: `in use by container nb: run \"ddocker stop nb\"`, `{"host":"n9"}`: "No such node"} {
			_, err := s.move("kim", http.MethodPost, "data", body)
			s.wantError(err, words)
		}
		s.must(kim.ContainerStop(s.soon(), "nb", container.StopOptions{}))
		_, err := s.move("bob", http.MethodPost, "data", `{}`)
		s.wantError(err, "belongs to kim")
		if plan, err := s.move("kim", http.MethodPost, "data", `{"host":"n3"}`); err != nil || !plan.Stays {
			t.Errorf("to its own host: %+v, %v", plan, err)
		}
		plan, err := s.move("kim", http.MethodPost, "data", `{"dryRun":true}`)
		if err != nil || plan.Bytes == 0 || !slices.Equal(plan.Behind, []string{"nb"}) || s.object("data").Filled {
			t.Errorf("a dry run: %+v, %v", plan, err)
		}

		_, err = s.move("kim", http.MethodPost, "data", `{"host":"n2"}`)
		s.must(err)
		s.wantOn(to, "data")
		s.wantInUse("data", "volume is in use")
		s.remove("kim", "nb")
		s.must(kim.VolumeRemove(s.soon(), "data", false))
	})
}

func TestAMovingVolumeIsNeverPrunedAndCanBeCalledBack(t *testing.T) {
	withStoreroom(t, func(t *testing.T, s storeroom) {
		s.store("data", "")
		resume := s.stall()
		_, err := s.move("kim", http.MethodPost, "data", `{"host":"n2"}`)
		s.must(err)
		var list struct {
			Volumes []struct{ Ddocker protocol.ObjectFacts }
		}
		if s.must(s.entry.ask(http.MethodGet, "/volumes", &list)); len(list.Volumes) != 1 || list.Volumes[0].Ddocker.Move.To != "n2" {
			t.Errorf("%+v", list)
		}
		s.wantInUse("data", "volume move --cancel data")
		_, err = s.move("kim", http.MethodDelete, "data", "")
		s.must(err)
		resume()
		time.Sleep(time.Second)
		s.wantOn(s.far, "data")
	})
}

func TestADrainTakesIdleVolumesAlongAndKeepsAProjectTogether(t *testing.T) {
	withStoreroom(t, func(t *testing.T, s storeroom) {
		for _, name := range []string{"db", "logs", "used"} {
			s.store(name, "shop")
		}
		s.createWith("kim", "nb", "used", nil, nil)
		s.must(s.start())
		s.entry.postBody(protocol.FillPath(protocol.PathNodeDrain, s.hosts[0].name), "")
		s.entry.postBody(protocol.FillPath(protocol.PathNodeDrain, s.hosts[1].name), "")
		s.entry.evacuate(s.far, 0)
		s.wantDrained(5*time.Second, "db stays", "logs stays")

		s.entry.postBody(protocol.FillPath(protocol.PathNodeActivate, s.hosts[1].name), "")
		s.entry.evacuate(s.far, 0)
		s.wantDrained(10*time.Second, "db moved", "logs moved")
		s.entry.postBody(protocol.FillPath(protocol.PathNodeActivate, s.hosts[0].name), "")
		s.remove("kim", "nb")
		s.wantDrained(10*time.Second, "db moved", "logs moved", "used moved")
		for _, name := range []string{"db", "logs", "used"} {
			s.wantOn(s.hosts[1], name)
		}
		var told []protocol.Notice
		s.must(s.entry.send(s.soon(), "kim", http.MethodGet, protocol.PathUnseen, nil, &told))
		if !slices.ContainsFunc(told, func(n protocol.Notice) bool { return strings.Contains(n.Text, "volume db has moved to n2") }) {
			t.Errorf("kim is told %+v", told)
		}
	})
}

func TestADrainRepeatsAFailedCopyAndTheHostCanLeaveThen(t *testing.T) {
	withStoreroom(t, func(t *testing.T, s storeroom) {
		to := s.hosts[1]
		s.store("data", "")
		s.entry.postBody(protocol.FillPath(protocol.PathNodeDrain, s.entry.name), "")
		resume := s.stall()
		s.entry.evacuate(s.far, 0)
		s.wantDrained(3*time.Second, "data moves")
		failed := s.object("data").Transfer.ID
		_, err := s.entry.inside().node.Record(ledger.Command{AbortTransfer: &ledger.AbortTransfer{Volume: "data", Transfer: failed, Reason: ledger.AbortFailed, Why: "bad block"}})
		s.must(err)
		resume()
		s.wantOn(to, "data")
		s.far.mustPost("/ddocker/leave")
		s.must(s.awaitEnd(s.far))
		s.wantOn(to, "data")
		if sealed, _ := filepath.Glob(s.far.twin.VolumeDirs()["data"] + ".sealed-*"); len(sealed) > 0 {
			t.Errorf("the host has left with %q", sealed)
		}
	})
}

func TestADrainLeavesAVolumeWithItsContainerThatCannotMove(t *testing.T) {
	withStoreroom(t, func(t *testing.T, s storeroom) {
		s.store("data", "")
		tied := &container.HostConfig{Binds: []string{"data:/data"}}
		tied.Devices = []container.DeviceMapping{{PathOnHost: "/dev/ttyUSB0", PathInContainer: "/dev/ttyUSB0", CgroupPermissions: "rwm"}}
		_, err := s.entry.docker().ContainerCreate(s.soon(), &container.Config{Image: busybox}, tied, nil, nil, "logger")
		s.must(err)
		s.entry.evacuate(s.far, 0)
		s.wantDrained(15 * time.Second)
		s.wantOn(s.far, "data")
	})
}

func TestADrainHeedsTheCancelOfAVolumesMove(t *testing.T) {
	withStoreroom(t, func(t *testing.T, s storeroom) {
		s.store("data", "")
		s.entry.postBody(protocol.FillPath(protocol.PathNodeDrain, s.entry.name), "")
		resume := s.stall()
		s.entry.evacuate(s.far, 0)
		s.wantDrained(3*time.Second, "data moves")
		_, err := s.move("kim", http.MethodDelete, "data", "")
		s.must(err)
		s.wantDrained(15*time.Second, "data stays")

		s.entry.evacuate(s.far, 0)
		s.wantDrained(3*time.Second, "data moves")
		s.must(s.entry.send(s.soon(), "", http.MethodDelete, protocol.FillPath(protocol.PathEvacuation, s.far.name), nil, nil))
		resume()
		time.Sleep(15 * time.Second)
		s.wantOn(s.far, "data")
	})
}
