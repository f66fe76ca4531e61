package files_test

import (
	"context"
	"fmt"
	"os"
	"slices"
	"sort"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"

	"ddocker/machine/files"
	"ddocker/machine/files/filestest/specimen"
)

func (h *host) FindWriters(_ context.Context, _ string, _ []string, volume string) ([]string, error) {
	return []string{"db", "of-" + volume}, nil
}

func (h *host) Pause(_ context.Context, ids []string) (func() (time.Duration, error), error) {
	h.paused = append(h.paused, ids)
	return func() (time.Duration, error) { return time.Millisecond, nil }, nil
}

func (w *world) backupOfHome(stage string) files.Pull {
	return files.Pull{Stage: stage, From: files.Source{Node: w.pass.From.Node, Volume: "home"}, Atomic: true}
}

func (h *host) checkLinked(stage string, want bool) {
	h.t.Helper()
	if linked, err := h.IsLinked(stage); err != nil || linked != want {
		h.t.Fatalf("stage %s is linked: %v, %v", stage, linked, err)
	}
}

// checkCopies counts the inodes of the host's files with this name.
func (h *host) checkCopies(name string, want int) {
	h.t.Helper()
	var copies []os.FileInfo
	for _, path := range h.find(name) {
		info, err := os.Stat(path)
		if must(h.t, err); !slices.ContainsFunc(copies, func(o os.FileInfo) bool { return os.SameFile(o, info) }) {
			copies = append(copies, info)
		}
	}
	if len(copies) != want {
		h.t.Fatalf("%d copies of %s, want %d", len(copies), name, want)
	}
}

func TestAGroupIsRepeatedAndPausedAsOne(t *testing.T) {
	inWorld(t, func(t *testing.T, ctx context.Context, w *world) {
		home, passes := w.from.makeVolume(), []files.Pull{w.pass, w.backupOfHome("v")}
		pulled, err := w.to.PullTogether(ctx, passes)
		if err != nil || pulled[0].Change != nil || pulled[0].Empty || !pulled[1].Empty {
			t.Fatalf("at rest: %+v, %v", pulled, err)
		}
		w.beforeEachPass(func(pass int) { must(t, os.WriteFile(home+"/wal", fmt.Append(nil, pass), 0o600)) })
		pulled, err = w.to.PullTogether(ctx, passes)
		if change := pulled[0].Change; err != nil || change == nil || change.Pass != 1 || pulled[0].OwnChange != nil || pulled[1].OwnChange == nil || pulled[1].Empty {
			t.Fatalf("while the volume changes: %+v, %v", pulled, err)
		}
		passes[1].Pause = true
		pulled, err = w.to.PullTogether(ctx, passes)
		if err != nil || pulled[1].Change != nil || pulled[0].Pause.Took == 0 || fmt.Sprint(w.from.paused) != "[[db of- of-home]]" {
			t.Fatalf("with the pauses %v: %+v, %v", w.from.paused, pulled, err)
		}
		restored := w.to.makeVolume()
		must(t, w.to.InstallVolume(ctx, "v", "home"))
		checkTree(t, fingerprint(t, home), restored)
		w.to.checkStage("s-1", fingerprint(t, w.dirs...))
	})
}

func TestARestoreLeavesItsPointsAsTheyAre(t *testing.T) {
	inWorld(t, func(t *testing.T, ctx context.Context, w *world) {
		home := w.from.makeVolume()
		must(t, specimen.Build(home))
		w.to.pull(w.pass)
		w.from.pull(w.backupOfHome("v"))
		a := files.Assembly{Stage: "r", Container: "s-1", Node: w.to.ip + ":1", Volumes: files.Pieces{"/data": {Node: w.pass.From.Node, Stage: "v"}}}
		for _, h := range []*host{w.from, w.to} { // each has one of the points
			must(t, h.Assemble(ctx, a))
			h.SetFull(true)
			checkIs(t, h.Separate(ctx, "r"), files.ErrNoSpace)
			h.checkLinked("r", true)
			h.SetFull(false)
			id, dirs := h.create()
			must(t, h.Separate(ctx, "r"), h.Assemble(ctx, a), h.Install(ctx, "r", id), h.Assemble(ctx, a), h.Separate(ctx, "r"))
			h.checkLinked("r", false)
			checkTree(t, fingerprint(t, w.dirs[0], home), dirs...) // with the numbers of links
		}
		w.to.checkStage("s-1", fingerprint(t, w.dirs...))

		a.Stage = "bare"
		id, dirs := w.to.create()
		want := fingerprint(t, dirs[0], home)
		must(t, w.to.Note(ctx, "s-1", files.Description{}), w.to.Assemble(ctx, a), w.to.Install(ctx, "bare", id))
		checkTree(t, want, dirs...)

		a.Stage, a.Report = "lost", func(int64) { must(t, w.from.Drop(ctx, "v", files.DropScratch)) }
		checkIs(t, w.to.Assemble(ctx, a), files.ErrIncomplete)
		checkIs(t, w.to.Verify(ctx, "lost"), files.ErrIncomplete)
	})
}

func TestASeedSavesTheBytesAndForBackupsTheDisk(t *testing.T) {
	inWorld(t, func(t *testing.T, ctx context.Context, w *world) {
		must(t, os.Rename(w.dirs[1]+"/large", w.dirs[1]+"/thesis"))
		w.to.pull(w.pass)
		old := files.Piece{Node: w.to.ip + ":1", Stage: "s-1", Path: "/data"}
		home, pass := w.from.makeVolume(), w.backupOfHome("v")
		pass.Seeds = files.Pieces{files.WholeVolume: old}
		must(t, w.from.Assemble(ctx, files.Assembly{Stage: "r", Volumes: pass.Seeds}), w.from.InstallVolume(ctx, "r", "home"))
		sent := w.to.pull(pass)
		pass.Stage, pass.Atomic = "move", false
		sent += w.to.pull(pass)
		w.to.checkCopies("thesis", 1)
		w.to.checkLinked("move", true)
		moved := w.to.makeVolume()
		must(t, w.to.Separate(ctx, "move"), w.to.InstallVolume(ctx, "move", "home"))
		checkTree(t, fingerprint(t, home), moved)

		w.pass.Stage, w.pass.Seeds = "container", files.Pieces{"/data": old}
		if sent += w.to.pull(w.pass); sent != fileSize {
			t.Errorf("%d bytes were sent, but only the layer has no seed", sent)
		}
		w.to.checkLinked("container", false)
		w.to.checkCopies("thesis", 3)
	})
}

func TestAGroupNeedsSpaceForAllThatItCannotLink(t *testing.T) {
	inWorld(t, func(t *testing.T, ctx context.Context, w *world) {
		w.to.pull(w.pass)
		usable := int64(sort.Search(1<<40, func(n int) bool { return w.to.CheckSpace(ctx, files.Size{Volumes: int64(n + 1)}) != nil }))
		passes, sizes := []files.Pull{w.backupOfHome("a"), w.backupOfHome("b")}, []files.Size{{Volumes: usable}, {Volumes: fileSize}}
		checkIs(t, tryReserve(ctx, w.to.Store, passes, sizes), files.ErrNoSpace)
		passes[1].Seeds = files.Pieces{files.WholeVolume: {Stage: "s-1", Path: "/data"}}
		must(t, tryReserve(ctx, w.to.Store, passes, sizes))
	})
}

func TestAVolumesUsersSayWhatTheyWrite(t *testing.T) {
	inWorld(t, func(t *testing.T, ctx context.Context, w *world) {
		docker, err := w.from.engine.Client(ctx)
		must(t, err)
		_, err = docker.ContainerCreate(ctx, &container.Config{Image: "busybox", Cmd: []string{"true"}}, &container.HostConfig{Binds: []string{"home:/home:z,ro", "wal:/wal", "/tmp:/tmp"}}, nil, nil, "")
		must(t, err)
		if facts, err := w.to.ExamineVolume(ctx, w.pass.From.Node, "home", -1); err != nil || !slices.Equal(facts.Users[0].Writes, []string{"wal"}) {
			t.Errorf("the users are %+v: %v", facts.Users, err)
		}
	})
}
