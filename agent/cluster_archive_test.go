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

	"ddocker/agent/link"
	"ddocker/internal/crash"
	"ddocker/machine/engine/enginetest"
	"ddocker/protocol"
)

func archivesAll(c *link.Config) { c.ArchivesAll = true }

// withTraining runs a test on hosts that keep no ended member in their engines. The job of [world.runTraining] runs on holder.
func withTraining(t *testing.T, hosts int, test func(w *world, holder *member, id string)) {
	t.Helper()
	inCluster(t, hosts, func(_ *testing.T, w *world) {
		for _, h := range w.hosts {
			h.stop()
			h.start(archivesAll)
		}
		w.whole()

		id, _ := w.runTraining("")
		test(w, w.holderOf("train"), id)
	})
}

// wantArchived checks, after a while, that the failed job train has left its engine, and is still listed.
func (h *member) wantArchived(id string) {
	w := h.of
	w.t.Helper()
	h.wantJob(2*time.Minute, "train", "failed: exit code 3")

	if left := must(h.engine().ContainerList(w.soon(), container.ListOptions{All: true})); len(left) > 0 || !h.placement("train").IsDormant() {
		w.t.Fatalf("the engine has %v, and the ledger %+v", left, h.placement("train"))
	}
	rows := h.listed("train")
	if len(rows) != 1 || rows[0].ID != id || !strings.HasPrefix(rows[0].Status, "Exited (3) ") {
		w.t.Fatalf("the archived member %.12s is listed as %+v", id, rows)
	}
	if drafts := must(os.ReadDir(h.disks.ArchiveDir() + "/scratch")); len(drafts) > 0 {
		w.t.Errorf("the archive has the drafts %v", drafts)
	}
}

// wantRetry retries the job train, and checks that the second attempt has the files of the first.
func (w *world) wantRetry() {
	w.t.Helper()
	w.hosts[0].mustPost("/ddocker/queue/train/join")
	w.wantAttempt("train", 2, "a")
	w.wantCheckpoint("train")
}

func (h *member) wantEmptyArchive() {
	h.of.t.Helper()
	time.Sleep(2 * time.Minute)
	if left := must(filepath.Glob(h.disks.ArchiveDir() + "/*/*")); len(left) > 0 {
		h.of.t.Errorf("the archive of %s still has %v", h.name, left)
	}
}

func TestAMemberIsArchivedWhateverDiesAtWhicheverStep(t *testing.T) {
	recreation := []crash.Step{crash.RecreateAside, crash.RecreateMade, crash.RecreateConfirmed}
	for _, step := range slices.Concat(steps("archive"), recreation) {
		t.Run(string(step), func(t *testing.T) {
			withTraining(t, 1, func(w *world, h *member, id string) {
				crashed, hasCrashed := h.crashAt(step, 1), false
				restartIfDead := func() {
					select {
					case <-crashed:
						hasCrashed = true
						h.start(archivesAll)
						time.Sleep(time.Minute)
					case <-time.After(2 * time.Minute):
					}
				}

				w.exit("train", 3)
				restartIfDead()
				h.wantArchived(id)

				if changes := h.get("/containers/train/changes"); !strings.Contains(changes, "checkpoint") && step != crash.ArchiveStandIn {
					w.t.Errorf("the member's changes are %s", changes)
				}
				restartIfDead()
				h.wantArchived(id)

				w.t.Log("the retry's answer, which a crash may cut off:", h.post("/ddocker/queue/train/join", nil))
				restartIfDead()
				w.wantAttempt("train", 2, "a")
				w.wantCheckpoint("train")

				w.must(nil, h.docker().ContainerRemove(w.soon(), id, container.RemoveOptions{Force: true}))
				if h.wantEmptyArchive(); !hasCrashed {
					w.t.Error("the step was not reached")
				}
			})
		})
	}
}

func TestPlainDockerStartsAContainerThatWasHalfArchived(t *testing.T) {
	withTraining(t, 1, func(w *world, h *member, id string) {
		crashed := h.crashAt(crash.ArchiveStored, 1)
		checkpoint := w.checkpointOf("train")
		w.exit("train", 1)
		<-crashed

		w.must(nil, h.engine().ContainerStart(w.soon(), id, container.StartOptions{}))
		w.must(nil, os.WriteFile(checkpoint+"-late", nil, 0o600))
		w.exit("train", 3)
		h.start(archivesAll)
		time.Sleep(2 * time.Minute)

		if changes := h.get("/containers/train/changes"); !strings.Contains(changes, "checkpoint-late") || !h.placement("train").IsDormant() {
			w.t.Errorf("the member has the changes %s, and is %+v", changes, h.placement("train"))
		}
	})
}

func TestAStandInGoesSoonAfterItsRemovalHasFailed(t *testing.T) {
	withTraining(t, 1, func(w *world, h *member, id string) {
		w.exit("train", 3)
		h.wantArchived(id)

		h.twin.Refuse(enginetest.Remove)
		h.get("/containers/train/changes")
		w.eventually("the removal fails", func() bool { return strings.Contains(w.logs.all(), "stand-in of an archived member is not removed") })
		h.wantArchived(id)
	})
}

func TestAnArchivedMemberMovesWithItsFiles(t *testing.T) {
	withTraining(t, 2, func(w *world, h *member, id string) {
		w.exit("train", 3)
		h.wantArchived(id)

		w.must(nil, h.send(w.soon(), "", http.MethodPost, protocol.FillPath(protocol.PathMove, "train"), strings.NewReader("{}"), nil))
		h.wantEmptyArchive()
		w.holderOf("train").wantArchived(h.placement("train").Container)
		w.wantRetry()
	})
}

func TestAMemberReturnsWithTheDiskOfItsArchive(t *testing.T) {
	withTraining(t, 1, func(w *world, h *member, id string) {
		w.exit("train", 3)
		h.wantArchived(id)

		disk := h.twin.SwapDisk(nil)
		time.Sleep(2 * time.Minute)
		if rows := h.listed("train"); len(rows) != 1 || rows[0].State != "lost" {
			w.t.Errorf("without its disk, the member is listed as %+v", rows)
		}

		h.twin.SwapDisk(disk)
		h.wantArchived(id)
		w.wantRetry()
	})
}

func TestAnArchivedMemberGetsItsNameBackIfItsMoveFailsWhileItsHostIsDown(t *testing.T) {
	withTraining(t, 3, func(w *world, h *member, id string) {
		w.exit("train", 3)
		h.wantArchived(id)

		crashed := h.crashAt(crash.MigrateAside, 1)
		w.t.Log("the answer, which the crash may cut off:", h.send(w.soon(), "", http.MethodPost, protocol.FillPath(protocol.PathMove, "train"), strings.NewReader("{}"), nil))
		<-crashed
		time.Sleep(2 * time.Minute)
		h.start(archivesAll)
		time.Sleep(2 * time.Minute)

		h.wantArchived(id)
		if name := must(h.inside().engine.ContainersByID(w.soon(), id))[0].Name; name != "train" {
			w.t.Errorf("the archive calls the member %s", name)
		}
	})
}

func TestAnArchivedMemberGetsItsNameBackAfterACrashInAResize(t *testing.T) {
	withTraining(t, 1, func(w *world, h *member, id string) {
		w.exit("train", 3)
		h.wantArchived(id)

		crashed := h.crashAt(crash.MigrateInstalled, 1)
		resize := strings.NewReader(`{"memory":1073741824}`)
		w.t.Log("the answer, which the crash may cut off:", h.send(w.soon(), "", http.MethodPost, protocol.FillPath(protocol.PathMove, "train"), resize, nil))
		<-crashed
		h.start(archivesAll)
		time.Sleep(2 * time.Minute)

		h.wantArchived(id)
		w.wantRetry()
	})
}
