package files_test

import (
	"archive/tar"
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/volume"

	"ddocker/machine/files"
)

// makeVolume gives the host the volume "home", and returns its directory.
func (h *host) makeVolume() string {
	docker, err := h.engine.Client(h.t.Context())
	must(h.t, err)
	_, err = docker.VolumeCreate(h.t.Context(), volume.CreateOptions{Name: "home", Labels: map[string]string{"of": h.ip}})
	must(h.t, err)
	v, err := h.Disks.Volume(h.t.Context(), "home")
	must(h.t, err)
	return v.Dir
}

// mount creates a container with that volume, and returns a function that starts it.
func (h *host) mount() (start func() error, err error) {
	docker, err := h.engine.Client(h.t.Context())
	must(h.t, err)
	made, err := docker.ContainerCreate(h.t.Context(), &container.Config{Image: "busybox", Cmd: []string{"sleep", "1000"}}, &container.HostConfig{Binds: []string{"home:/home"}}, nil, nil, "")
	return func() error { return docker.ContainerStart(h.t.Context(), made.ID, container.StartOptions{}) }, err
}

func wantError(t *testing.T, what string, err, kind error) {
	t.Helper()
	if err == nil || kind != nil && !errors.Is(err, kind) {
		t.Errorf("%s: got %v, want an error (%v)", what, err, kind)
	}
}

func TestAVolumeMovesFromItsSealToAPlaceholder(t *testing.T) {
	inWorld(t, func(t *testing.T, ctx context.Context, w *world) {
		from, to := w.from.makeVolume(), w.to.makeVolume()
		must(t, os.WriteFile(from+"/thesis", make([]byte, fileSize), 0o600), os.Symlink("/home/thesis", from+"/latest"), os.Chmod(from, 0o710))
		want := fingerprint(t, from)
		start, err := w.from.mount()
		must(t, err, w.to.MakePlaceholder(ctx, "home"))
		wantError(t, "a placeholder over files", w.from.MakePlaceholder(ctx, "home"), files.ErrHasFiles)

		pass := files.Pull{Stage: "v", From: files.Source{Node: w.pass.From.Node, Volume: "home", Transfer: 7}}
		_, err = w.to.Pull(ctx, pass)
		wantError(t, "a transfer of live files", err, files.ErrPlaceholder)
		must(t, w.from.Seal(ctx, "home", 6), w.from.Seal(ctx, "home", 7), w.from.Seal(ctx, "home", 7))
		wantError(t, "a start on sealed files", start(), nil)
		_, err = w.to.Pull(ctx, files.Pull{Stage: "b", From: files.Source{Node: pass.From.Node, Volume: "home"}, Atomic: true})
		wantError(t, "a backup of sealed files", err, files.ErrPlaceholder)
		if facts, err := w.to.ExamineVolume(ctx, pass.From.Node, "home", 1000); err != nil || !facts.TooLarge || facts.Sealed != 7 || len(facts.Users) != 1 {
			t.Errorf("the facts are %+v, %v", facts, err)
		}
		if first, second := w.to.pull(pass), w.to.pull(pass); first != fileSize || second != 0 {
			t.Errorf("the passes have sent %d and %d bytes", first, second)
		}
		for node, x := range map[string]files.Excerpt{pass.From.Node: {Volume: "home"}, w.to.ip + ":1": {Stage: "v"}} {
			x.Path, x.MountedAt = "/latest/", "/home"
			archive, err := w.to.Read(ctx, node, x)
			must(t, err)
			if header, err := tar.NewReader(archive).Next(); err != nil || header.Size != fileSize {
				t.Errorf("%+v begins with %+v, %v", x, header, err)
			}
			archive.Close()
		}

		must(t, w.to.InstallVolume(ctx, "v", "home"))
		checkTree(t, want, to)
		must(t, os.WriteFile(to+"/since", nil, 0o600), w.to.InstallVolume(ctx, "v", "home"), os.Remove(to+"/since"))
		w.to.pull(pass)
		wantError(t, "an installation over files", w.to.InstallVolume(ctx, "v", "home"), files.ErrHasFiles)

		must(t, w.from.Unseal(ctx, "home", 7), start())
		checkTree(t, want, from)
		wantError(t, "a seal under a container", w.from.Seal(ctx, "home", 8), files.ErrInUse)
		must(t, w.to.Seal(ctx, "home", 9), w.to.DropSealed(ctx, "home", 9))
		if left, _ := os.ReadDir(filepath.Dir(to)); len(left) != 2 { // the link, and the note of its arrival
			t.Errorf("the emptied volume has %v", left)
		}
	})
}

func TestAPlaceholderIsLentUntilItsLastBorrowerIsDone(t *testing.T) {
	inWorld(t, func(t *testing.T, ctx context.Context, w *world) {
		dir, names := w.to.makeVolume(), []string{"home", "missing"}
		held, err := w.to.HoldVolumes(ctx, names)
		must(t, err)
		soon, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		wantError(t, "a seal during a start", w.to.Seal(soon, "home", 1), files.ErrInUse)
		held()
		must(t, w.to.MakePlaceholder(ctx, "home"))
		_, err = w.to.mount()
		wantError(t, "a create", err, nil)

		first, err := w.to.Lend(ctx, names)
		must(t, err)
		second, err := w.to.Lend(ctx, names)
		must(t, err)
		first()
		start, err := w.to.mount()
		must(t, err, os.WriteFile(dir+"/of-the-image", nil, 0o600))
		_, err = w.to.HoldVolumes(ctx, names)
		wantError(t, "a start during a loan", err, files.ErrPlaceholder)
		second()
		wantError(t, "a start after the loan", start(), nil)
		if all, err := w.to.Placeholders(ctx); err != nil || len(all) != 1 || !all["home"].IsBare() || len(w.to.find("of-the-image")) > 0 {
			t.Errorf("the placeholders are %+v, %v", all, err)
		}

		third, err := w.to.Lend(ctx, names)
		must(t, err, start(), os.WriteFile(dir+"/written", nil, 0o600))
		third()
		if all, _ := w.to.Placeholders(ctx); !all["home"].HasKept || len(w.to.find("written")) != 1 {
			t.Errorf("what a container has written is not kept: %+v", all)
		}
	})
}

func TestAnEngineThatRestartsDuringALoanStartsNoContainerOnIt(t *testing.T) {
	inWorld(t, func(t *testing.T, ctx context.Context, w *world) {
		tmp := filepath.Join(w.to.makeVolume(), "../../../tmp")
		must(t, os.Mkdir(tmp, 0o700), w.to.MakePlaceholder(ctx, "home"))
		first, err := w.to.Lend(ctx, []string{"home"})
		must(t, err)
		start, err := w.to.mount()
		must(t, err, os.RemoveAll(tmp), os.Mkdir(tmp, 0o700)) // as an engine does at its start
		wantError(t, "a start by a restart policy", start(), nil)

		second, err := w.to.Lend(ctx, []string{"home"})
		must(t, err)
		_, err = w.to.mount()
		must(t, err)
		first()
		second()
		wantError(t, "a start after the loans", start(), nil)
		if left, _ := os.ReadDir(tmp); len(left) > 0 {
			t.Errorf("the loans have left %v", left)
		}
	})
}

func TestWhatACrashLeavesBesideAPlaceholderIsTidiedUp(t *testing.T) {
	inWorld(t, func(t *testing.T, ctx context.Context, w *world) {
		dir := w.to.makeVolume()
		must(t, os.Rename(dir, dir+".bak"))
		if is, err := w.to.IsPlaceholder(ctx, "home"); is || err != nil {
			t.Errorf("a volume whose directory an admin has moved is taken for a placeholder: %v", err)
		}
		must(t, os.Rename(dir+".bak", dir+".gone-3"), w.to.MakePlaceholder(ctx, "home"))
		_, err := w.to.Lend(ctx, []string{"home/sub/dir"})
		must(t, err, os.WriteFile(dir+"/sub/dir/of-the-image", nil, 0o600))

		next := files.New(files.Config{Inspect: w.to.engine.Inspect, Disks: w.to})
		must(t, next.Tidy(ctx, "home"))
		if left, _ := os.ReadDir(filepath.Dir(dir)); len(left) != 1 {
			t.Errorf("the placeholder has %v", left)
		}
	})
}
