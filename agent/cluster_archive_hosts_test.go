package agent

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"

	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

func (w *world) hostBeside(h *member) *member {
	return w.hosts[slices.IndexFunc(w.hosts, func(other *member) bool { return other != h })]
}

// endSweep lets the members of a job end on h. They mount the volume results.
func (h *member) endSweep(job, image, logDriver string, size int) {
	w := h.of
	config := &container.HostConfig{Binds: []string{"results:/data"}, LogConfig: container.LogConfig{Type: logDriver}}
	for i := 1; i <= size; i++ {
		name := protocol.MemberName(job, i)
		labels := map[string]string{protocol.LabelNode: h.name, protocol.LabelJob: job, protocol.LabelJobIndex: fmt.Sprint(i)}
		w.must(h.docker().ContainerCreate(w.soon(), &container.Config{Image: image, Labels: labels}, config, nil, nil, name))
		w.eventually(name+" runs", func() bool { return h.twin.Exit(name, 0) })
	}
}

func (h *member) retire(host *member) {
	h.mustPost(protocol.FillPath(protocol.PathEvacuation, host.name) + "?archived=1")
}

func TestADrainLeavesAnArchivedMemberUntilItIsRetried(t *testing.T) {
	withTraining(t, 2, func(w *world, h *member, id string) {
		other := w.hostBeside(h)
		w.exit("train", 3)
		h.wantArchived(id)

		other.evacuate(h, 0)
		other.wantEvacuees(time.Minute, h, "1 archived job member stays")
		h.wantArchived(id)

		w.wantRetry()
		other.wantEvacuees(time.Minute, h, "train moved")
	})
}

func TestAHostIsRetiredWithItsArchivedMembers(t *testing.T) {
	inCluster(t, 2, func(t *testing.T, w *world) {
		to, from := w.hosts[0], w.hosts[1]
		const jobs, size = 8, 8
		for i := range jobs {
			from.endSweep(fmt.Sprint("sweep", i), from.sendCode("", busybox, fmt.Sprint(i)), "json-file", size)
		}
		time.Sleep(time.Minute)

		to.evacuate(from, 0)
		time.Sleep(time.Minute)
		to.inside().Log.View(func(l *ledger.Ledger) {
			if left, home := l.CountDormant(l.NodeNamed(from.name).Node), l.NodeName(l.Object(ledger.Volume, "results").Home); left != jobs*size-10 || home != to.name {
				t.Errorf("after a drain, %d members are left, and their volume is on %s", left, home)
			}
		})

		to.retire(from)
		var e protocol.Evacuation
		for began := time.Now(); e.Host == "" || e.IsUnderWay(); time.Sleep(time.Second) {
			e = protocol.Evacuation{}
			w.must(nil, to.ask(http.MethodGet, protocol.FillPath(protocol.PathEvacuation, from.name), &e))
			if held := len(must(to.engine().ContainerList(w.soon(), container.ListOptions{All: true}))); held > 40 || time.Since(began) > 3*time.Minute {
				t.Fatalf("the target's engine has %d containers, and the drain is at %+v", held, e)
			}
		}
		from.wantEmptyArchive()
		code := slices.DeleteFunc(ledger.See(to.inside().Log, (*ledger.Ledger).Images), func(i *ledger.Image) bool { return !ledger.IsCodeName(i.Name) })
		if len(code) > 6 { // four are cached, and the last ten members have two
			t.Errorf("the engines have the code of %d jobs", len(code))
		}
		from.mustPost(protocol.PathLeave)
	})
}

func TestADrainLeavesABacklogOfEndedMembers(t *testing.T) {
	inCluster(t, 2, func(t *testing.T, w *world) {
		to, from := w.hosts[0], w.hosts[1]
		from.endSweep("sweep", busybox, "journald", 51) // with that log, the backlog lasts
		time.Sleep(time.Minute)

		to.evacuate(from, 0)
		to.wantEvacuees(time.Minute, from, "51 archived job members stays")
		if held := must(from.engine().ContainerList(w.soon(), container.ListOptions{All: true})); len(held) != 51 {
			t.Errorf("the engine has %d members", len(held))
		}
	})
}

func TestADrainNamesTheArchivedMemberThatCannotMove(t *testing.T) {
	withTraining(t, 1, func(w *world, h *member, id string) {
		w.exit("train", 3)
		h.wantArchived(id)

		h.retire(h)
		h.wantEvacuees(time.Minute, h, "train stays")
	})
}

func TestArchivedMembersReturnWithTheirHost(t *testing.T) {
	refound := func(w *world, h *member) {
		for _, each := range w.hosts {
			each.loseData()
		}
		w.hosts = []*member{h}
		h.start(archivesAll)
		w.whole()
	}

	for name, bringBack := range map[string]func(w *world, h *member){
		"after a leave": func(w *world, h *member) {
			if preview := h.get(protocol.PathLeave); !strings.Contains(preview, h.disks.ArchiveDir()) || strings.Contains(preview, "train") {
				w.t.Errorf("the preview is %s", preview)
			}
			w.wantArchiveKept(h.post(protocol.PathLeave, nil))
			other := w.hostBeside(h)
			h.mustPost(protocol.PathLeave + "?force=1")
			w.must(nil, w.awaitEnd(h))
			w.rejoin(h, other, other.token())
		},
		"after a removal": func(w *world, h *member) {
			other, path := w.hostBeside(h), protocol.FillPath(protocol.PathNode, h.name)
			h.loseData()
			time.Sleep(time.Minute)
			w.wantArchiveKept(other.ask(http.MethodDelete, path, nil))
			w.must(nil, other.ask(http.MethodDelete, path+"?force=1", nil))
			h.start(joining(other, other.token()))
		},
		"by a snapshot": func(w *world, h *member) {
			saved := h.save()
			refound(w, h)
			h.restore(saved)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withTraining(t, 3, func(w *world, h *member, id string) {
				w.exit("train", 3)
				h.wantArchived(id)

				bringBack(w, h)
				w.whole()
				h.wantArchived(id)
				h.wantReadable()
				w.wantRetry()
			})
		})
	}

	for _, isWanted := range []bool{true, false} {
		t.Run(fmt.Sprint("to a new cluster that wants them: ", isWanted), func(t *testing.T) {
			withTraining(t, 1, func(w *world, h *member, id string) {
				w.exit("train", 3)
				h.wantArchived(id)

				refound(w, h)
				time.Sleep(time.Minute)
				h.wantReadable()
				if isWanted {
					h.mustPost(protocol.PathChown + "?to=root&kind=container&names=train")
					h.mustPost("/containers/train/start")
					w.wantCheckpoint("train")
				}

				w.must(nil, h.docker().ContainerRemove(w.soon(), "train", container.RemoveOptions{Force: true}))
				h.wantEmptyArchive()
			})
		})
	}
}

func (w *world) wantArchiveKept(err error) {
	w.t.Helper()
	if said := fmt.Sprint(err); !strings.Contains(said, "1 archived job member") || !strings.Contains(said, "--move --archived") {
		w.t.Fatalf("without --force: %s", said)
	}
}

// wantReadable reads the log and the checkpoint of train.
func (h *member) wantReadable() {
	w := h.of
	w.t.Helper()
	log, err := h.docker().ContainerLogs(w.soon(), "train", container.LogsOptions{ShowStdout: true})
	w.must(nil, err)
	log.Close()

	file, _, err := h.docker().CopyFromContainer(w.soon(), "train", "/.")
	w.must(nil, err)
	defer file.Close()
	if !strings.Contains(string(must(io.ReadAll(file))), "epoch 3") {
		w.t.Error("the member's files lack the checkpoint")
	}
}
