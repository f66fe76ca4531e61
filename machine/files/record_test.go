package files_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"ddocker/internal/crash"
	"ddocker/machine/engine"
	"ddocker/machine/files"
)

const label = `{"point": 7}`

// restart gives the host a new store for its own calls.
func (h *host) restart() { h.Store = files.New(h.config) }

// moveEngine copies the engine's directory, so that all files get new inodes, and removes the old one.
func (h *host) moveEngine() {
	root := h.dir + "/larger"
	must(h.t, exec.Command("cp", "-aT", h.dir+"/engine", root).Run(), os.RemoveAll(h.dir+"/engine"))
	h.storage = func(s *engine.Storage) { s.Layers, s.Data, s.Volumes = root+"/layers", root, root+"/volumes" }
}

// ageRecord stores the record of a stage as older releases did: in the agent's directory, and with the engine's paths.
func (h *host) ageRecord(stage string, isLost bool) {
	path, fields := h.dir+"/engine/ddocker-stages/"+stage+"/record.json", map[string]any{"generation": 1}
	if !isLost {
		text, err := os.ReadFile(path)
		must(h.t, err, json.Unmarshal(text, &fields))
	}
	fields["storage"] = map[string]string{"layers": h.dir + "/engine/layers", "data": h.dir + "/engine"}

	text, err := json.Marshal(fields)
	must(h.t, err, os.MkdirAll(h.config.Dir, 0o700), os.WriteFile(h.config.Dir+"/"+stage+".json", text, 0o600))
	must(h.t, os.Remove(path), os.RemoveAll(h.config.Dir+".json"))
}

// checkPoints demands that the host has exactly these stages, and that they are sound.
func (h *host) checkPoints(want ...string) {
	h.t.Helper()
	if stages, err := h.Stages(); err != nil || !slices.Equal(stages, want) {
		h.t.Fatalf("the stages are %v, want %v: %v", stages, want, err)
	}
	for _, stage := range want {
		must(h.t, h.CheckContent(h.t.Context(), []string{stage}, 0), h.Verify(h.t.Context(), stage))
	}
}

func (h *host) checkLabel(stage, want string) {
	h.t.Helper()
	if got, err := h.Examine(stage); err != nil || string(got.Label) != want {
		h.t.Fatalf("stage %s has the label %q, want %q: %v", stage, got.Label, want, err)
	}
}

func TestPointsOutliveTheAgentsDirectoryAndTheEnginesPath(t *testing.T) {
	inWorld(t, func(t *testing.T, ctx context.Context, w *world) {
		w.makeHome()
		w.backUpHome("p1", "")
		w.pass.Atomic = true
		w.to.pull(w.pass)
		must(t, w.to.SetLabel(ctx, "p1", []byte(label)))

		w.to.moveEngine()
		w.to.checkPoints("p1", "s-1")
		w.to.config.Dir = t.TempDir() + "/stages"
		w.to.restart()
		w.to.checkPoints("p1", "s-1")
		w.to.checkLabel("p1", label)

		w.backUpHome("p2", "p1")
		w.to.checkCopies("thesis", 1)
		w.to.checkLabel("p2", "")

		w.to.down, w.to.asked = errors.New("the engine is down"), 0
		w.to.restart()
		w.to.checkPoints("p1", "p2", "s-1")
		if w.to.asked != 1 {
			t.Errorf("the engine was asked %d times", w.to.asked)
		}

		w.to.config.Dir = t.TempDir() + "/stages"
		w.to.restart()
		_, err := w.to.Stages()
		checkIs(t, err, w.to.down)
		checkIs(t, w.to.Verify(ctx, "p1"), w.to.down)
	})
}

func TestTheRecordsOfOlderReleasesMoveIntoTheirStages(t *testing.T) {
	inWorld(t, func(t *testing.T, ctx context.Context, w *world) {
		w.pass.Atomic = true
		w.to.pull(w.pass)
		w.to.ageRecord("s-1", false)

		w.to.down = errors.New("the engine is down")
		w.to.restart()
		checkIs(t, w.to.RepairStages(ctx), w.to.down)
		must(t, w.to.Verify(ctx, "s-1"))

		empty := t.TempDir() // the engine has started without its disk
		w.to.down, w.to.storage = nil, func(s *engine.Storage) { s.Layers, s.Data, s.Volumes = empty, empty, empty }
		w.to.restart()
		must(t, w.to.RepairStages(ctx), w.to.SetLabel(ctx, "s-1", []byte(label)))
		w.to.checkPoints("s-1")

		w.to.moveEngine()
		w.to.checkPoints("s-1")
		must(t, w.to.RepairStages(ctx), os.Remove(w.to.config.Dir)) // which must be empty
		w.to.checkPoints("s-1")
		w.to.checkLabel("s-1", label)
		if text, err := os.ReadFile(w.to.find("record.json")[0]); err != nil || strings.Contains(string(text), w.to.dir) {
			t.Errorf("the record is %s: %v", text, err)
		}
	})
}

func TestAFullDiskDelaysOnlyTheMoveOfARecord(t *testing.T) {
	if os.Geteuid() != 0 && os.Getenv("CI") == "" {
		t.Skip("only root can mount a small disk")
	}
	inWorld(t, func(t *testing.T, ctx context.Context, w *world) {
		w.makeHome()
		w.backUpHome("p1", "")
		w.backUpHome("p2", "")
		w.to.ageRecord("p2", false)

		runtime.LockOSThread() // the thread ends with its mounts
		small := w.to.dir + "/larger"
		must(t, unix.Unshare(unix.CLONE_NEWNS))
		must(t, unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""), os.Mkdir(small, 0o700), unix.Mount("small", small, "tmpfs", 0, "size=3m"))
		defer func() { must(t, unix.Unmount(small, unix.MNT_DETACH)) }()
		w.to.moveEngine()
		checkIs(t, os.WriteFile(small+"/filler", make([]byte, 3<<20), 0o600), unix.ENOSPC)

		w.to.restart()
		checkIs(t, w.to.RepairStages(ctx), unix.ENOSPC)
		must(t, w.to.SetLabel(ctx, "p1", []byte(label)), w.to.SetLabel(ctx, "p2", []byte(label)))
		w.to.checkPoints("p1", "p2")
		w.to.checkLabel("p1", label)

		must(t, w.to.Drop(ctx, "p1", files.DropExpired), w.to.RepairStages(ctx), os.Remove(w.to.config.Dir)) // which must be empty
		w.to.checkPoints("p2")
		w.to.checkLabel("p2", label)
	})
}

func TestOnlyTheCompleteBackupOfAVolumeGetsItsLostRecordBack(t *testing.T) {
	inWorld(t, func(t *testing.T, ctx context.Context, w *world) {
		w.makeHome()
		w.backUpHome("p1", "")
		w.backUpHome("p2", "p1")
		unfinished := w.backupOfHome("half")
		unfinished.Atomic = false // like a backup before its checksums
		w.to.pull(unfinished)
		w.to.ageRecord("p2", true)
		for _, path := range w.to.find("record.json") {
			must(t, os.Remove(path))
		}
		must(t, os.MkdirAll(w.to.dir+"/engine/ddocker-stages/p0.gone/1", 0o700))

		w.to.restart()
		must(t, w.to.RepairStages(ctx))
		checkIs(t, w.to.Verify(ctx, "half"), files.ErrIncomplete)
		_, err := w.to.Pull(ctx, w.backupOfHome("half"))
		checkIs(t, err, files.ErrOccupied)
		checkIs(t, w.to.Note(ctx, "half", files.Description{}), files.ErrOccupied)
		w.to.checkCopies("thesis", 2)
		w.to.checkCopies("p0", 0)

		must(t, w.to.Drop(ctx, "half", files.DropRemoved))
		w.to.checkPoints("p1", "p2")
	})
}

func TestAPointIsNeitherOverwrittenNorDroppedAsScratch(t *testing.T) {
	inWorld(t, func(t *testing.T, ctx context.Context, w *world) {
		w.makeHome()
		w.backUpHome("p1", "")
		checkIs(t, w.to.Note(ctx, "p1", files.Description{}), files.ErrOccupied)
		checkIs(t, w.to.SetLabel(ctx, "none", []byte(label)), files.ErrIncomplete)

		must(t, w.to.SetLabel(ctx, "p1", []byte(label)))
		_, err := w.to.Pull(ctx, w.backupOfHome("p1"))
		checkIs(t, err, files.ErrOccupied)
		checkIs(t, w.to.Drop(ctx, "p1", files.DropScratch), files.ErrOccupied)

		restore := files.Assembly{Stage: "r", Volumes: files.Pieces{files.WholeVolume: {Node: w.to.config.Self, Stage: "p1"}}}
		must(t, w.to.Assemble(ctx, restore), w.to.Drop(ctx, "r", files.DropScratch))
		w.to.checkPoints("p1")
		must(t, w.to.Drop(ctx, "p1", files.DropExpired))
		w.to.checkPoints()
	})
}

func TestABareStageNeedsNoDirectoryOfTheEngine(t *testing.T) {
	inWorld(t, func(t *testing.T, ctx context.Context, w *world) {
		w.to.down = &engine.OutOfReachError{Why: "its storage driver is zfs"}
		must(t, w.to.Note(ctx, "b", files.Description{Image: "a"}), w.to.Note(ctx, "b", files.Description{Image: "b"}), w.to.RepairStages(ctx))
		if d, err := w.to.Staged("b"); d.Image != "b" {
			t.Errorf("it has %+v: %v", d, err)
		}
		must(t, w.to.Drop(ctx, "b", files.DropScratch))
		w.to.checkPoints()
	})
}

func TestVolumesAreStagedOnTheirOwnDisk(t *testing.T) {
	inWorld(t, func(t *testing.T, ctx context.Context, w *world) {
		w.makeHome()
		w.backUpHome("p1", "")
		w.to.otherDisk = w.to.dir + "/engine/volumes"
		w.backUpHome("p2", "p1")
		w.backUpHome("p3", "p2")
		w.pass.Atomic = true
		w.to.pull(w.pass)

		dir := w.to.otherDisk + "/" + engine.StagesVolume
		if parts, _ := filepath.Glob(dir + "/*/1/*.index"); len(parts) != 3 {
			t.Errorf("the disk of the volumes has %v", parts)
		}
		if target, err := os.Readlink(dir + "/_data"); target != os.DevNull {
			t.Errorf("the engine could prune the stages: %v", err)
		}
		w.to.checkCopies("thesis", 2)
		w.to.checkPoints("p1", "p2", "p3", "s-1")
		w.to.checkStage("s-1", fingerprint(t, w.dirs...))

		must(t, w.to.Drop(ctx, "s-1", files.DropExpired))
		w.to.moveEngine() // all to one disk
		w.to.checkPoints("p1", "p2", "p3")
	})
}

func TestAHistoryIsCopiedWithItsLinksAndItsDamage(t *testing.T) {
	inWorld(t, func(t *testing.T, ctx context.Context, w *world) {
		home, source, third := w.makeHome(), w.to.config.Self, newHost(t, w.net, "10.0.0.3")
		for i := 1; i <= 3; i++ {
			must(t, os.WriteFile(home+"/notes", fmt.Append(nil, i), 0o600))
			w.backUpHome(fmt.Sprint("p", i), fmt.Sprint("p", i-1))
		}
		w.pass.Atomic = true
		w.to.pull(w.pass)
		must(t, w.to.SetLabel(ctx, "p1", []byte(label)))

		third.SetFull(true)
		checkIs(t, third.CopyPoint(ctx, source, "p1", "", nil), files.ErrNoSpace)
		third.checkPoints()
		third.SetFull(false)

		must(t, third.CopyPoint(ctx, source, "p1", "", nil), third.CopyPoint(ctx, source, "s-1", "", nil))
		third.dieAt(crash.MigrateReceived, 1, func() { _ = third.CopyPoint(ctx, source, "p2", "p1", nil) }) // it dies meanwhile
		must(t, third.CopyPoint(ctx, source, "p2", "p1", nil), third.CopyPoint(ctx, source, "p2", "p1", nil), third.CopyPoint(ctx, source, "s-1", "", nil))
		third.checkPoints("p1", "p2", "s-1")
		third.checkLabel("p1", "")
		third.checkStage("s-1", fingerprint(t, w.dirs...))

		flipByte(t, w.to.find("notes")[2], 0) // which the source has not noticed
		must(t, third.CopyPoint(ctx, source, "p3", "p2", nil), third.CheckContent(ctx, []string{"p3"}, 0))
		checkIs(t, third.Verify(ctx, "p3"), files.ErrDamaged)
		third.checkCopies("thesis", 1)

		w.pass.Stage = "p1"
		w.from.pull(w.pass)
		checkIs(t, w.from.CopyPoint(ctx, source, "p1", "", nil), files.ErrOccupied)
	})
}
