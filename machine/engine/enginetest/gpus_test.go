package enginetest_test

import (
	"archive/tar"
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ddocker/machine/engine"
	"ddocker/machine/engine/enginetest"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/events"
	"github.com/docker/docker/api/types/filters"
	"github.com/docker/docker/api/types/image"
)

func gpuBehaviours() []behaviour {
	return []behaviour{
		{"an unknown runtime is refused", unknownRuntime},
		{"a program that is not in the image is missed at start", programless},
	}
}

func unknownRuntime(l lab) {
	_, err := l.tryCreate(l.name("a"), container.Config{}, container.HostConfig{Runtime: "nvidia"})
	l.refuses(err, errdefs.IsInvalidArgument, `unknown .*runtime.* nvidia`)
}

func programless(l lab) {
	began := time.Now()
	body, err := l.ImageImport(l.ctx, image.ImportSource{Source: strings.NewReader(string(make([]byte, 1024))), SourceName: "-"}, "",
		image.ImportOptions{Changes: []string{"LABEL ct.empty=1"}})
	l.must(err)
	defer body.Close()
	said, err := bufio.NewReader(body).ReadString('\n')
	l.must(err)
	id := said[strings.Index(said, "sha256:"):strings.LastIndex(said, `"`)]
	l.after(func(c lab) { c.ImageRemove(c.ctx, id, image.RemoveOptions{Force: true}) })
	list, err := l.ImageList(l.ctx, image.ListOptions{Filters: filters.NewArgs(filters.Arg("label", "ct.empty"))})
	l.must(err)
	if len(list) != 1 || list[0].ID != id {
		l.t.Errorf("by its label are found %+v, want %s", list, id)
	}
	box := l.create(l.name("a"), container.Config{Image: id, Cmd: []string{"/none"}}, container.HostConfig{})
	err = l.ContainerStart(l.ctx, box, container.StartOptions{})
	l.refuses(err, errdefs.IsInvalidArgument, `"/none": stat /none: no such file or directory`)
	in, err := l.ContainerInspect(l.ctx, box)
	l.must(err)
	if in.State.ExitCode != 127 || in.State.Running {
		l.t.Errorf("it is %+v, want exited with 127", in.State)
	}
	l.must(l.ContainerRemove(l.ctx, box, container.RemoveOptions{}))
	if _, err := l.ImageRemove(l.ctx, id, image.RemoveOptions{}); err != nil {
		l.t.Error(err)
	}
	stream, _ := l.Events(l.ctx, events.ListOptions{Since: began.Format(time.RFC3339Nano), Until: time.Now().Format(time.RFC3339Nano),
		Filters: filters.NewArgs(filters.Arg("type", "image"), filters.Arg("image", id))})
	labels := map[events.Action]string{}
	for len(labels) < 2 {
		m := <-stream
		if m.Action == "" {
			break
		}
		labels[m.Action] = m.Actor.Attributes["ct.empty"]
	}
	if labels["import"] != "1" || labels["delete"] != "" {
		l.t.Errorf("events of the image have the labels %q, want one of the import", labels)
	}
}

// TestGPUsAreGivenInTheWayThatTheEngineHas calls GPUs with in-memory engines that have different
// toolkits, and with real ones if the tests may start them.
func TestGPUsAreGivenInTheWayThatTheEngineHas(t *testing.T) {
	for _, c := range []struct {
		kit    enginetest.Toolkit
		want   engine.GPUMethod
		reason string
	}{
		{enginetest.Hook, engine.ByRequest, ""},
		{enginetest.Runtime, engine.ByRuntime, ""},
		{enginetest.CDI, engine.ByCDI, ""},
		{enginetest.None, engine.NoWay, `could not select device driver "" with capabilities: [[gpu]]`},
	} {
		check := func(t *testing.T, host string) {
			e, err := engine.New(engine.Config{Host: host})
			if err != nil {
				t.Fatal(err)
			}
			defer e.Close()
			for range 2 { // the first trial must leave nothing that disturbs the second
				way, err := e.GPUs(t.Context(), "GPU-a")
				reason := ""
				if refusal, ok := errors.AsType[*engine.GPURefusal](err); ok && refusal.Missing {
					reason, err = refusal.Said, nil
				}
				if way != c.want || reason != c.reason || err != nil {
					t.Errorf("with %s it is %v, %q, %v, want %v, %q", c.kit, way, reason, err, c.want, c.reason)
				}
			}
			e.RemoveTrialImage(t.Context())
			leavesNothing(t, host)
		}
		t.Run("twin with "+string(c.kit), func(t *testing.T) { check(t, serveKit(t, c.kit)) })
		switch c.kit {
		case enginetest.None:
			c.reason = `could not select device driver "nvidia.runtime-hook" with capabilities: [[gpu]]`
		case enginetest.Hook:
			c.want = engine.ByHook
		}
		t.Run("newest with "+string(c.kit), func(t *testing.T) { check(t, raiseKit(t, c.kit)) })
	}
}

func TestATrialForGPUsCanUseTheImageOfAnInterruptedTrialForStarts(t *testing.T) {
	check := func(t *testing.T, host string) {
		var files bytes.Buffer
		archive := tar.NewWriter(&files)
		l := lab{t: t, ctx: t.Context(), host: host}
		l.must(errors.Join(archive.WriteHeader(&tar.Header{Name: "program", Mode: 0o755}), archive.Close()))
		l.after(func(l lab) {
			body, err := l.ImageImport(l.ctx, image.ImportSource{Source: &files, SourceName: "-"}, "",
				image.ImportOptions{Changes: []string{"LABEL " + engine.LabelTrial + "=ABCDEFGHIJKLMNOPQRSTUVWXYZ"}})
			l.must(err)
			_, err = io.Copy(io.Discard, body)
			l.must(errors.Join(err, body.Close()))

			e, err := engine.New(engine.Config{Host: host})
			l.must(err)
			defer e.Close()
			if way, err := e.GPUs(l.ctx, "GPU-a"); way == engine.NoWay {
				t.Errorf("there is no way: %v", err)
			}
			e.RemoveTrialImage(l.ctx)
			if left, err := l.ImageList(l.ctx, image.ListOptions{Filters: filters.NewArgs(filters.Arg("label", engine.LabelTrial))}); err != nil || len(left) > 0 {
				t.Errorf("the trial has not taken the image over: %+v, %v", left, err)
			}
		})
	}
	t.Run("twin", func(t *testing.T) { check(t, serveKit(t, enginetest.Hook)) })
	t.Run("newest", func(t *testing.T) { check(t, raiseKit(t, enginetest.Hook)) })
}

func TestARuntimeThatAcceptsAnyNameIsNoWay(t *testing.T) {
	e, err := engine.New(engine.Config{Host: serveKit(t, enginetest.IdleRuntime)})
	if err != nil {
		t.Fatal(err)
	}
	defer e.Close()
	if way, err := e.GPUs(t.Context(), "GPU-a"); way != engine.NoWay || err == nil {
		t.Errorf("it is %v, %v", way, err)
	}
}

func TestAfterARefusalOfTheHookTheNextWayIsTried(t *testing.T) {
	e, err := engine.New(engine.Config{Host: serveKit(t, enginetest.ModeCSV)})
	if err != nil {
		t.Fatal(err)
	}
	defer e.Close()
	if way, err := e.GPUs(t.Context(), "GPU-a"); way != engine.ByRuntime || err != nil {
		t.Errorf("it is %v, %v", way, err)
	}
}

func TestSpecificationWithoutUUIDsIsToldWithTheCure(t *testing.T) {
	e, err := engine.New(engine.Config{Host: serveKit(t, enginetest.OldCDI)})
	if err != nil {
		t.Fatal(err)
	}
	defer e.Close()
	way, err := e.GPUs(t.Context(), "GPU-a")
	if way != engine.NoWay || err == nil || !strings.Contains(err.Error(), `nvidia.com/gpu=GPU-a: run "nvidia-ctk cdi generate`) {
		t.Errorf("it is %v, %v", way, err)
	}
}

// A sweep removes what a trial left behind after a crash, but no other object with its
// label.
func TestSweepRemovesWhatTrialsHaveLeftAndNothingElse(t *testing.T) {
	host := serveKit(t, enginetest.Hook)
	e, err := engine.New(engine.Config{Host: host})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { e.Close() })
	mark := "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
	l := lab{t: t, ctx: t.Context(), host: host}
	l.after(func(l lab) {
		body, err := l.ImageImport(l.ctx, image.ImportSource{Source: strings.NewReader(string(make([]byte, 1024))), SourceName: "-"}, "user:1",
			image.ImportOptions{Changes: []string{"LABEL " + engine.LabelTrial + "=" + mark}})
		l.must(err)
		body.Close()
		box := func(name string, labels map[string]string) {
			if _, err := l.tryCreate(name, container.Config{Image: "user:1", Cmd: []string{"/x"}, Labels: labels}, container.HostConfig{}); err != nil {
				t.Fatal(err)
			}
		}
		box("ddocker-probe-"+mark, nil)
		box("user", nil)
		box("ddocker-probe-ZZZZZZZZZZZZZZZZZZZZZZZZZZ", nil)
		box("ddocker-probe-1", map[string]string{engine.LabelTrial: "1"})
		box("ddocker-probe-AAAAAAAAAAAAAAAAAAAAAAAAAA", map[string]string{engine.LabelTrial: "AAAAAAAAAAAAAAAAAAAAAAAAAA", engine.LabelPlacement: "p1"})
		if err := e.SweepTrials(l.ctx); err != nil {
			t.Fatal(err)
		}
		list, err := l.ContainerList(l.ctx, container.ListOptions{All: true})
		l.must(err)
		images, err := l.ImageList(l.ctx, image.ListOptions{Filters: filters.NewArgs(filters.Arg("label", engine.LabelTrial))})
		l.must(err)
		if len(list) != 4 || len(images) != 1 {
			t.Errorf("left are %d containers and %d images with its label, want 4 and 1: %+v", len(list), len(images), list)
		}
	})
}

func leavesNothing(t *testing.T, host string) {
	t.Helper()
	l := lab{t: t, ctx: t.Context(), host: host}
	l.after(func(l lab) {
		ours := filters.NewArgs(filters.Arg("label", engine.LabelTrial))
		containers, err := l.ContainerList(l.ctx, container.ListOptions{All: true, Filters: ours})
		l.must(err)
		images, err := l.ImageList(l.ctx, image.ListOptions{All: true, Filters: ours})
		l.must(err)
		if len(containers)+len(images) > 0 {
			t.Errorf("trials left %v and %v", containers, images)
		}
	})
}

func serveKit(t *testing.T, kit enginetest.Toolkit) (host string) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "sock")
	l, err := net.Listen("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	serve(t, enginetest.New(enginetest.Config{GPUs: []string{"GPU-a"}, Toolkit: kit}), l)
	return "unix://" + path
}

// raiseKit starts a real engine that finds this toolkit, or what imitates it without a GPU: a hook
// that does nothing, and runc under another name, which refuses other GPUs than GPU-a.
func raiseKit(t *testing.T, kit enginetest.Toolkit) (host string) {
	t.Helper()
	if os.Getenv("DDOCKER_ENGINES") == "installed" {
		t.Skip("NEEDS THE NEWEST ENGINE: make test-race runs it")
	}
	newest, err := filepath.Abs(cmp.Or(os.Getenv("DDOCKER_ENGINES"), "../../../bin/engines"))
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir() // programs in this directory are found first
	write := func(name, text string) {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text+"\n"), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	flags := ""
	switch kit {
	case enginetest.Hook:
		write("nvidia-container-runtime-hook", "#!/bin/sh\ncat >/dev/null")
	case enginetest.Runtime:
		write("nvidia-runtime", `#!/bin/sh
for arg; do
  [ "$last" != --bundle ] || grep -q NVIDIA_VISIBLE_DEVICES=GPU-a "$arg/config.json" || exit 1
  last=$arg
done
exec runc "$@"`)
		flags = "--add-runtime nvidia=" + dir + "/nvidia-runtime"
	case enginetest.CDI:
		write("nvidia.json", `{"cdiVersion":"0.5.0","kind":"nvidia.com/gpu","devices":[{"name":"GPU-a","containerEdits":{"env":["GPU=a"]}}]}`)
		flags = "--cdi-spec-dir " + dir
	}
	write("dockerd", "#!/bin/sh\nPATH="+newest+":$PATH exec "+newest+"/dockerd "+flags+" \"$@\"")
	return raise(t, "DDOCKER_ENGINES="+dir)
}

// raise starts a real engine on one host with this environment, if tests with real engines are
// enabled.
func raise(t *testing.T, environment string) (host string) {
	t.Helper()
	switch {
	case os.Getenv("DDOCKER_TEST_ENGINES") != "":
	case os.Getenv("CI") != "":
		t.Fatal("DDOCKER_TEST_ENGINES is not set: the twin was compared with nothing")
	default:
		t.Skip("DDOCKER_TEST_ENGINES is not set: THE TWIN WAS COMPARED WITH NOTHING")
	}
	ctx, cancel := context.WithCancel(context.Background())
	t.Cleanup(cancel)
	hold := exec.CommandContext(ctx, "../../../test/lab/lab.sh", "hold", "1")
	hold.Env = append(os.Environ(), environment)
	hold.Stderr = os.Stderr
	in, err := hold.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := hold.StdoutPipe()
	if err == nil {
		err = hold.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	raised, err := bufio.NewReader(out).ReadString('\n')
	t.Cleanup(func() {
		in.Close()
		if err := hold.Wait(); err != nil {
			t.Errorf("the lab went down with %v", err)
		}
	})
	if err != nil {
		t.Fatal("the lab could not be raised: ", err)
	}
	return "unix://" + strings.TrimSpace(raised) + "/h1/docker.sock"
}
