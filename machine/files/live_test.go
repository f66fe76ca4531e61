package files_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/client"
	"github.com/docker/docker/pkg/stdcopy"

	"ddocker/machine/engine"
	"ddocker/machine/files"
	"ddocker/machine/files/filestest/specimen"
)

func must(t testing.TB, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func fingerprint(t testing.TB, dirs ...string) (all []string) {
	t.Helper()
	for _, dir := range dirs {
		lines, err := specimen.Fingerprint(dir)
		must(t, err)
		all = append(all, lines...)
	}
	return all
}

type transportFunc func(*http.Request) (*http.Response, error)

func (f transportFunc) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// reach returns a [files.Config.Peer] for nodes whose IDs are their addresses.
func reach(transport http.RoundTripper) func(string) http.RoundTripper {
	return func(node string) http.RoundTripper {
		return transportFunc(func(r *http.Request) (*http.Response, error) {
			r.URL.Host = node
			return transport.RoundTrip(r)
		})
	}
}

func sameID(_ context.Context, id string) (string, error) { return id, nil }

// liveHost is a store with a real engine.
type liveHost struct {
	*files.Store
	id     string
	engine *engine.Engine
	docker *client.Client
}

func newLiveHost(t *testing.T, address string) *liveHost {
	e, err := engine.New(engine.Config{Host: address})
	must(t, err)
	t.Cleanup(e.Close)
	server := httptest.NewUnstartedServer(nil)
	h := &liveHost{id: server.Listener.Addr().String(), engine: e}
	h.docker, err = e.Client(t.Context())
	must(t, err)
	h.Store = files.New(files.Config{
		Self: h.id, Name: address, Dir: t.TempDir(), Inspect: e.Inspect, ImageID: sameID, Disks: files.EngineDisks{Engine: e}, Peer: reach(&http.Transport{}),
	})
	server.Config.Handler = h.Handler()
	server.Start()
	t.Cleanup(server.Close)
	return h
}

// liveScript changes files of the image in its first run, and says in each run what it finds.
const liveScript = `if [ ! -e /runs ]; then busybox rm /bin/nc; busybox rm -r /tmp; busybox mkdir /tmp; echo >>/bin/bash; fi
echo -n x >>/runs; echo $(cat /runs) $(ls /bin/nc /tmp /data/three /specimen/three 2>/dev/null)`

func (h *liveHost) create(t *testing.T, logDriver string) (id string, dirs []string) {
	made, err := h.docker.ContainerCreate(t.Context(),
		&container.Config{Image: "busybox:latest", Cmd: []string{"sh", "-c", liveScript}, Volumes: map[string]struct{}{"/data": {}}},
		&container.HostConfig{NetworkMode: "none", LogConfig: container.LogConfig{Type: logDriver}}, nil, nil, "")
	must(t, err)
	t.Cleanup(func() {
		if err := h.engine.Remove(context.Background(), made.ID, true, true); !engine.IsNotFound(err) {
			must(t, err)
		}
	})
	has, err := h.engine.Directories(t.Context(), made.ID, []string{"/data"})
	must(t, err)
	return made.ID, []string{has.Layer, has.Volumes["/data"]}
}

// run runs a container to its end, and returns its whole log.
func (h *liveHost) run(t *testing.T, id string) string {
	must(t, h.engine.Start(t.Context(), id))
	ended, failed := h.docker.ContainerWait(t.Context(), id, container.WaitConditionNotRunning)
	select {
	case <-ended:
	case err := <-failed:
		t.Fatal(err)
	}
	log, err := h.docker.ContainerLogs(t.Context(), id, container.LogsOptions{ShowStdout: true, ShowStderr: true})
	must(t, err)
	defer log.Close()
	var out bytes.Buffer
	_, err = stdcopy.StdCopy(&out, &out, log)
	must(t, err)
	return out.String()
}

// checkEmptying removes a container, and its volume by way of EmptyVolume.
func (h *liveHost) checkEmptying(t *testing.T, id string) {
	ctx := t.Context()
	in, err := h.docker.ContainerInspect(ctx, id)
	must(t, err)
	volume := in.Mounts[0]
	must(t, os.WriteFile(volume.Source+"/f", nil, 0o644), h.EmptyVolume(ctx, volume.Name), h.EmptyVolume(ctx, "missing"))
	_, err = os.Stat(volume.Source + "/f")
	must(t, err, h.engine.Remove(ctx, id, false, false), h.EmptyVolume(ctx, volume.Name))
	if left, err := os.ReadDir(volume.Source); err != nil || len(left) > 0 {
		t.Errorf("left: %v: %v", left, err)
	}
	must(t, h.docker.VolumeRemove(ctx, volume.Name, false))
}

// A container goes through all engines and back to the first.
func TestAContainerMovesBetweenRealEngines(t *testing.T) {
	var hosts []*liveHost
	for address := range strings.FieldsSeq(os.Getenv("DDOCKER_TEST_ENGINES")) {
		hosts = append(hosts, newLiveHost(t, address))
	}
	switch {
	case len(hosts) == 0 && os.Getenv("CI") != "":
		t.Fatal("DDOCKER_TEST_ENGINES is not set: no real engine was tested")
	case len(hosts) == 0:
		t.Skip("DDOCKER_TEST_ENGINES is not set: NO REAL ENGINE WAS TESTED")
	}
	for _, logDriver := range []string{"json-file", "local"} {
		t.Run(logDriver, func(t *testing.T) {
			t.Parallel()
			ctx, from := t.Context(), hosts[0]
			id, dirs := from.create(t, logDriver)
			must(t, specimen.Build(filepath.Join(dirs[0], "specimen")), specimen.Build(dirs[1]))
			log := from.run(t, id)
			for i := range hosts {
				to, stage, want := hosts[(i+1)%len(hosts)], rand.Text(), fingerprint(t, dirs...)
				pass := files.Pull{Stage: stage, From: files.Source{Node: from.id, Container: id}, Parts: files.Parts{Volumes: []string{"/data"}}, Final: true}
				size, err := to.Measure(ctx, pass.From, pass.Parts)
				must(t, err, from.CheckSpaceOn(ctx, to.id, size))
				pulled, err := to.Pull(ctx, pass)
				must(t, err)
				if bytes := pulled.Bytes; bytes > size.Bytes() || bytes < size.Bytes()*9/10 {
					t.Errorf("measured %+v, received %d bytes", size, bytes)
				}
				id, dirs = to.create(t, logDriver)
				fresh := fingerprint(t, dirs...)
				must(t, to.Install(ctx, stage, id), to.Retract(ctx, stage))
				checkTree(t, fresh, dirs...)
				must(t, to.Install(ctx, stage, id), to.Drop(ctx, stage, files.DropScratch))
				checkTree(t, want, dirs...)
				log += strings.Repeat("x", i+2) + " /data/three /specimen/three /tmp:\n"
				if got := to.run(t, id); got != log {
					t.Fatalf("the log after move %d:\n%s\nwant:\n%s", i+1, got, log)
				}
				from = to
			}
			again, _ := from.create(t, logDriver)
			if must(t, from.PassLog(ctx, id, again)); from.run(t, again) != log+"x /tmp:\n" {
				t.Error("the log was not passed on")
			}
			from.checkEmptying(t, again)
		})
	}
}

func checkTree(t testing.TB, want []string, dirs ...string) {
	t.Helper()
	if diff := specimen.Compare(want, fingerprint(t, dirs...)); diff != "" {
		t.Fatal(diff)
	}
}
