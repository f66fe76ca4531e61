//go:build faults

package faults

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"ddocker/test/lab"
)

// muchMB is the amount of data in each stream, in MB.
const muchMB = 200

// way is one kind of stream between a client of h1 and a container or image on h2. The script
// prints the checksum of the data that arrived. Each script can slow down one end of a pipe:
// "$pause" reads a little, sleeps, and passes on the rest.
type way struct{ name, script string }

// The engine locks a container for as long as a cp lasts, and an exec would not begin until then. So each cp has its own container.
var ways = []way{
	{"logs", `$docker logs writer | sh -c "$pause" | md5sum`},
	{"exec, what it says", `$docker exec holder busybox cat /much | sh -c "$pause" | md5sum`},
	{"exec, what it is told", `$docker exec -i holder sh -c "($pause) | md5sum" <$much`},
	{"run, what it is told", `$docker run -i --rm --label ddocker.node=h2 busybox sh -c "($pause) | md5sum" <$much`},
	{"attach", `$docker run --rm --label ddocker.node=h2 --volumes-from holder busybox busybox cat /data/much | sh -c "$pause" | md5sum`},
	{"cp from it", `$docker cp source:/much - | sh -c "$pause" | tar xO | md5sum`},
	{"cp to it", `tar c -C $(dirname $much) much | sh -c "$pause" | $docker cp - sink:/tmp && $docker exec sink busybox md5sum /tmp/much`},
	{"a published port", `wget -qO- http://127.0.0.1:8088/much | sh -c "$pause" | md5sum`},
	{"build context", `(cd $(dirname $much) && tar c Dockerfile much) | sh -c "$pause" | DOCKER_BUILDKIT=0 $docker build -q -t built - >/dev/null && $docker run --rm --label ddocker.node=h2 built busybox md5sum /much`},
	{"save", `$docker save big | sh -c "$pause" | tar t >/dev/null && md5sum <$much`},
	{"an image", `$docker run --rm --label ddocker.node=h3 big busybox md5sum /much`},
}

// TestStreamsLiveAsLongAsBothEnds sends much data through all kinds of streams at once, while
// readers pause, packets are lost, or the network is interrupted for a moment.
func TestStreamsLiveAsLongAsBothEnds(t *testing.T) {
	for _, fault := range []struct {
		name, pause string
		during      func(w *world)
	}{
		{"readers sleep", "dd bs=1000 count=1 2>/dev/null; sleep 30; cat", func(*world) {}},
		{"one packet of a hundred is lost", "cat", func(w *world) {
			for _, h := range w.Hosts() {
				h.DropPackets(t, "0.01")
			}
		}},
		{"the cable is out for three seconds", "dd bs=1000 count=1 2>/dev/null; sleep 1; cat", func(w *world) {
			time.Sleep(2 * time.Second)
			w.Host(2).Cut(t)
			time.Sleep(3 * time.Second)
			w.Host(2).Mend(t)
		}},
	} {
		t.Run(fault.name, func(t *testing.T) {
			w := raise(t)
			much := t.TempDir() + "/much"
			sum := w.much(much)
			var going sync.WaitGroup
			for _, way := range ways {
				going.Go(func() {
					began := time.Now()
					r := w.Host(1).Run("env", "much="+much, "pause="+fault.pause, "docker=docker -H "+w.Host(1).Agent(), "bash", "-c", "set -o pipefail; "+way.script)
					t.Logf("%s: %v", way.name, time.Since(began).Round(time.Millisecond))
					if r.Code != 0 || !strings.HasPrefix(r.Stdout, sum) {
						t.Errorf("%s: exit code %d, %q, want %s\n%s", way.name, r.Code, r.Stdout, sum, r.Stderr)
					}
				})
			}
			fault.during(w)
			going.Wait()
			for _, h := range w.Hosts() {
				h.Mend(t)
			}
		})
	}
}

// much writes a file of text on this machine and copies it to h2: into a container, an image and
// logs. It returns the file's checksum.
func (w *world) much(file string) (sum string) {
	t, h := w.t, w.Host(1)
	t.Helper()
	script := fmt.Sprintf(`set -e
base64 -w 999 /dev/urandom | head -c %d >$much
printf 'FROM busybox\nCOPY much /much\n' >$(dirname $much)/Dockerfile
$docker run -d --name holder --label ddocker.node=h2 -p 8088:80 -v /data busybox sh -c 'busybox httpd -h /data; sleep 100000' >/dev/null
$docker cp $much holder:/much
$docker exec holder busybox cp /much /data/much
$docker commit holder big >/dev/null
for name in source sink; do $docker run -d --name $name --label ddocker.node=h2 big busybox sleep 100000 >/dev/null; done
$docker run -d --name writer --label ddocker.node=h2 --volumes-from holder busybox sh -c 'busybox cat /data/much; sleep 100000' >/dev/null
md5sum <$much`, muchMB*1000*1000)
	r := h.Run("env", "much="+file, "docker=docker -H "+h.Agent(), "bash", "-c", script)
	if r.Code != 0 {
		t.Fatalf("%s%s", r.Stdout, r.Stderr)
	}
	sum, _, _ = strings.Cut(r.Stdout[strings.LastIndex(strings.TrimSpace(r.Stdout), "\n")+1:], " ")
	lab.Eventually(t, time.Minute, func() error {
		if r := h.Run("sh", "-c", "docker -H "+h.Agent()+" logs writer | wc -c"); strings.TrimSpace(r.Stdout) != fmt.Sprint(muchMB*1000*1000) {
			return fmt.Errorf("the logs have %s bytes", r.Stdout)
		}
		return nil
	})
	return sum
}

// TestAPartIsNeverTakenForTheWhole interrupts the input of programs. They must not mistake that
// for its end.
func TestAPartIsNeverTakenForTheWhole(t *testing.T) {
	const reads = "busybox cat >/part && busybox touch /whole"
	for _, fault := range []struct {
		name        string
		breaks, end func(w *world)
		run         bool // also with the main program of a container
	}{
		{"the agent that passes it on is killed", func(w *world) { w.Host(1).KillAgent(t) }, func(w *world) { w.Host(1).StartAgent(t) }, true},
		{"the agent that passes it on stops", func(w *world) { w.Host(1).StopAgent(t) }, func(w *world) { w.Host(1).StartAgent(t) }, true},
		{"the agent of the container's host stops", func(w *world) { w.Host(2).StopAgent(t) }, func(w *world) { w.Host(2).StartAgent(t) }, false},
		{"the cable is cut", func(w *world) { w.Host(2).Cut(t) }, func(w *world) { w.Host(2).Mend(t) }, true},
	} {
		t.Run(fault.name, func(t *testing.T) {
			w := raise(t)
			h := w.Host(1)
			docker := "docker -H " + h.Agent()
			if r := h.Run("sh", "-c", docker+" run -d --name told --label ddocker.node=h2 busybox busybox sleep 100000"); r.Code != 0 {
				t.Fatal(r.Stderr)
			}
			fed := []string{"exec -i told"}
			if fault.run {
				fed = append(fed, "run -i --name fed --label ddocker.node=h2 busybox")
			}
			var going sync.WaitGroup
			for _, how := range fed {
				going.Go(func() {
					r := h.Run("bash", "-c", "(echo a part; sleep 30) | timeout 60 "+docker+" "+how+" sh -c '"+reads+"'")
					if r.Code == 0 || r.Code == 124 {
						t.Errorf("docker %s: exit code %d: %s%s", how, r.Code, r.Stdout, r.Stderr)
					}
					t.Logf("docker %s: exit code %d: %s", how, r.Code, r.Stderr)
				})
			}
			on := w.Host(2)
			there := func(container, file string) bool {
				return on.Run("docker", "exec", container, "busybox", "test", "-s", file).Code == 0
			}
			lab.Eventually(t, onePatience, func() error {
				if !there("told", "/part") || fault.run && !there("fed", "/part") {
					return errors.New("no input has arrived yet")
				}
				return nil
			})
			fault.breaks(w)
			going.Wait()
			lab.Eventually(t, onePatience, func() error {
				if top := on.Docker(t, "top", "told"); strings.Contains(top, "cat") {
					return fmt.Errorf("the program still waits for the rest of its input:\n%s", top)
				}
				return nil
			})
			fault.end(w)
			for _, name := range []string{"told", "fed"} {
				if on.Run("docker", "exec", name, "busybox", "test", "-e", "/whole").Code == 0 {
					t.Errorf("the program in %s took a part of its input for the whole", name)
				}
			}
			if fault.run {
				if state := on.Docker(t, "inspect", "-f", "{{.State.Status}}", "fed"); strings.TrimSpace(state) != "running" {
					t.Errorf("the container is %s", state)
				}
			}
		})
	}
}
