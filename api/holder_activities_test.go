package api_test

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/docker/docker/api/types/container"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/machine/engine/enginetest"
	"ddocker/machine/gpu"
	"ddocker/protocol"
)

// notebook is a running container on n1, which has the first of two GPUs. It is asked about through n2.
type notebook struct {
	*apitest.World
	on *apitest.Host
	id string
}

func withNotebook(t *testing.T, play func(n notebook)) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.PlugGPUs()
		n := notebook{World: w, on: w.Hosts[0]}
		n.on.Machine.SetUtilization("GPU-n1", 0)
		n.id = n.on.Create("nb", `{"Image":"busybox","HostConfig":{"DeviceRequests":[{"DeviceIDs":["GPU-n1"],"Capabilities":[["gpu"]]}]}}`)
		n.do("start")
		play(n)
	})
}

func (n notebook) do(verb string) {
	n.Hosts[1].Want(http.StatusNoContent, "", wire.Post, "/containers/nb/"+verb, "")
}

func (n notebook) activities() map[string]protocol.Activity {
	n.Helper()
	synctest.Wait()
	running, err := n.Hosts[1].API.Activities(n.Context(), n.on.ID)
	if err != nil {
		n.Fatal(err)
	}
	return running
}

// want checks for how long the notebook has been idle. A look may have seen its work two seconds late.
func (n notebook) want(what string, idle time.Duration) {
	n.Helper()
	if got, runs := n.activities()[n.id]; !runs || got.Idle > idle || got.Idle < idle-2*time.Second {
		n.Errorf("%s: runs %t, idle for %s, want %s", what, runs, got.Idle, idle)
	}
}

func TestIdlenessEndsWithWorkAndWithAMissingReading(t *testing.T) {
	withNotebook(t, func(n notebook) {
		cpu := func(cores float64) func() { return func() { n.on.Twin.UseCPU(n.id, cores) } }
		kernels := func(percent int) func() { return func() { n.on.Machine.SetUtilization("GPU-n1", percent) } }
		device := apitest.GPU("GPU-n1", "0", "TITAN Xp", 12)
		device.Utilization = 0
		time.Sleep(time.Minute)
		for _, work := range []struct {
			what       string
			begin, end func()
		}{
			{"a tenth of a core", cpu(0.1), cpu(0.04)},
			{"kernels", kernels(1), kernels(0)},
			{"no CPU time", cpu(enginetest.UnreadableCPU), cpu(0)},
			{"no utilization", kernels(gpu.Unread), kernels(0)},
			{"no driver", func() { n.on.Machine.Blind("it hangs") }, func() { n.on.Machine.Plug(device) }},
			{"a lost card", func() { n.on.Machine.Plug() }, func() { n.on.Machine.Plug(device) }},
		} {
			n.want("before "+work.what, time.Minute)
			work.begin()
			time.Sleep(20 * time.Second)
			n.want(work.what, 0)
			work.end()
			time.Sleep(time.Minute)
		}
		n.do("restart")
		time.Sleep(10 * time.Second)
		n.want("after a restart", 10*time.Second)
	})
}

func TestOnlyRunningContainersHaveAnActivity(t *testing.T) {
	withNotebook(t, func(n notebook) {
		n.on.Create("made", apitest.BodyOn("n1"))
		plain := n.on.Create("plain", `{"Image":"busybox","Labels":{"ddocker.node":"n1"},"HostConfig":{"AutoRemove":true}}`)
		n.on.Want(http.StatusNoContent, "", wire.Post, "/containers/plain/start", "")
		if got := n.activities(); len(got) != 2 || !got[plain].AutoRemove || got[n.id].AutoRemove {
			n.Errorf("right after the start: %+v", got)
		}
		n.do("stop")
		time.Sleep(4 * time.Second)
		if got := n.activities(); len(got) != 1 || got[plain].Idle != 4*time.Second {
			n.Errorf("one without GPUs is left: %+v", got)
		}
	})
}

func TestAnEngineThatHangsAddsNoIdleness(t *testing.T) {
	withNotebook(t, func(n notebook) {
		time.Sleep(5 * time.Minute)
		n.on.Twin.Hang()
		time.Sleep(5 * time.Minute)
		if running, err := n.on.API.Cfg.Usage.Activities(n.Context()); err == nil {
			n.Errorf("got %+v", running)
		}
		n.on.Twin.Unhang()
		time.Sleep(time.Minute)
		if got := n.activities()[n.id].Idle; got > 6*time.Minute || got < 50*time.Second {
			n.Errorf("idle for %s", got)
		}
	})
}

func TestKeysAndTransfersWakeAndKeepAlivesDoNot(t *testing.T) {
	withNotebook(t, func(n notebook) {
		docker := n.Hosts[1].CLI("")
		open := func(tty bool) func([]byte) func() {
			made, err := docker.ContainerExecCreate(n.Context(), "nb", container.ExecOptions{Cmd: []string{"cat"}, Tty: tty, AttachStdin: true, AttachStdout: true})
			if err != nil {
				n.Fatal(err)
			}
			session, err := docker.ContainerExecAttach(n.Context(), made.ID, container.ExecAttachOptions{Tty: tty})
			if err != nil {
				n.Fatal(err)
			}
			n.Cleanup(func() { session.CloseWrite(); session.Close() })
			go io.Copy(io.Discard, session.Reader)
			return func(input []byte) func() { return func() { session.Conn.Write(input) } }
		}
		terminal, pipe := open(true), open(false)
		copyIn := func(name string, size int) func() {
			return func() {
				n.Hosts[1].Want(http.StatusOK, "", wire.Put, "/containers/nb/archive?path=/", string(apitest.TarOf(n.T, name, strings.Repeat("x", size))))
			}
		}
		for _, step := range []struct {
			what  string
			do    func()
			wakes bool
		}{
			{"an arrow key", terminal([]byte("\x1b[A")), true},
			{"the space bar", terminal([]byte(" ")), true},
			{"a terminal's keep-alive", terminal([]byte{0}), false},
			{"a line for a shell", pipe([]byte("ls\n")), true},
			{"an empty line", pipe([]byte("\n")), false},
			{"an editor's keep-alive", pipe([]byte("\x09\x00\x00\x00\x00\x00\x00\x00\x07\x00\x00\x00\x00")), false},
			{"an upload", pipe(bytes.Repeat([]byte{0, 1}, 1<<17)), true},
			{"a copy", copyIn("small", 1), true},
			{"a look at it", func() { n.Hosts[1].Want(http.StatusOK, "", wire.Get, "/containers/nb/json", "") }, false},
		} {
			time.Sleep(time.Minute)
			want := n.activities()[n.id].Idle
			if want < 50*time.Second {
				n.Fatalf("idle for %s before %s", want, step.what)
			}
			if step.do(); step.wakes {
				want = 0
			}
			n.want(fmt.Sprint("after ", step.what), want)
		}
	})
}
