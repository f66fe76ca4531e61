package agent

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/network"

	"ddocker/consensus/ledger"
	"ddocker/internal/crash"
	"ddocker/protocol"
)

const (
	// protectedWithin is how soon after its start a container has a standby with a copy.
	protectedWithin = time.Second
	// backWithin is how soon after a cut a service with the usual delay runs again. The first knock that counts
	// comes within 1.4 s.
	backWithin = 12 * time.Second
	// neverAfter is long enough for every failover of these tests.
	neverAfter = 45 * time.Second
)

// mortal is a cluster of three in which the machine doomed is going to fail. Requests go to entry, which stays.
type mortal struct {
	*world
	entry, doomed *member
}

// withMortal runs a test. The doomed machine leads the cluster, or does not.
func withMortal(t *testing.T, leads bool, test func(t *testing.T, o *mortal)) {
	inCluster(t, 3, func(t *testing.T, w *world) {
		o := &mortal{world: w}
		o.doomed = w.hosts[slices.IndexFunc(w.hosts, func(h *member) bool { return (h == w.leader()) == leads })]
		o.entry = o.others()[0]
		test(t, o)
	})
}

func (o *mortal) others() []*member {
	return slices.DeleteFunc(slices.Clone(o.hosts), func(h *member) bool { return h == o.doomed })
}

func (o *mortal) check(err error) {
	o.t.Helper()
	if err != nil {
		o.t.Fatal(err)
	}
}

// make creates a container with failover on the doomed machine.
func (o *mortal) make(want wanted) string {
	o.t.Helper()
	want.on, want.labels = "=~"+o.doomed.name, want.labels+"&"+protocol.LabelFailover+"=10s"
	id, err := o.entry.create(o.soon(), want)
	o.check(err)
	return id
}

// protect creates and starts such a container, and waits until it would fail over.
func (o *mortal) protect(want wanted) string {
	o.t.Helper()
	id := o.make(want)
	o.startProtected(want.name)
	return id
}

func (o *mortal) startProtected(name string) {
	o.t.Helper()
	o.check(o.entry.docker().ContainerStart(o.soon(), name, container.StartOptions{}))
	if o.wantBlocker(protectedWithin, name, ledger.FailoverBlockerNone); o.runsOn(name) != o.doomed.name {
		o.t.Fatalf("%s runs on %q", name, o.runsOn(name))
	}
}

func (o *mortal) protection(name string) (is ledger.Protection) {
	p := o.entry.placement(name)
	o.entry.inside().Log.View(func(l *ledger.Ledger) { is = l.ProtectionOf(p, time.Now()) })
	return is
}

func (o *mortal) wantBlocker(after time.Duration, name string, want ledger.FailoverBlocker) {
	o.t.Helper()
	if time.Sleep(after); o.protection(name).Blocker != want {
		o.t.Fatalf("after %v %s has %+v, want the blocker %q", after, name, o.protection(name), want)
	}
}

// standby returns the machine that would take a container over, and the third one.
func (o *mortal) standby(name string) (standby, third *member) {
	both := o.others()
	if both[0].inside().ID.NodeID() != o.protection(name).Standby {
		slices.Reverse(both)
	}
	return both[0], both[1]
}

// runsOn returns the names of the machines whose engines run a container of this name.
func (o *mortal) runsOn(name string) string {
	var on []string
	for _, h := range o.hosts {
		if in, err := h.engine().ContainerInspect(o.soon(), name); err == nil && in.State.Running {
			on = append(on, h.name)
		}
	}
	return strings.Join(on, " ")
}

// successor returns the other machine that runs a container, or nil.
func (o *mortal) successor(name string) (*member, container.InspectResponse) {
	for _, h := range o.others() {
		if in, err := h.engine().ContainerInspect(o.soon(), name); err == nil && in.State.Running {
			return h, in
		}
	}
	return nil, container.InspectResponse{}
}

func (o *mortal) wantSuccessor(after time.Duration, name string) (*member, container.InspectResponse) {
	o.t.Helper()
	time.Sleep(after)
	on, in := o.successor(name)
	if on == nil {
		o.t.Fatalf("after %v %s has not failed over: %+v of %+v", after, name, o.protection(name), o.entry.placement(name))
	}
	return on, in
}

func (o *mortal) wantNoSuccessor(after time.Duration, names ...string) {
	o.t.Helper()
	time.Sleep(after)
	for _, name := range names {
		if on, _ := o.successor(name); on != nil {
			o.t.Fatalf("after %v %s runs on %s", after, name, on.name)
		}
	}
}

// file returns the path of a file in a container's volume at /data, or in its layer.
func (o *mortal) file(h *member, id string, volumes ...string) string {
	o.t.Helper()
	dirs, err := h.disks.Directories(o.soon(), id, volumes)
	if o.check(err); len(volumes) > 0 {
		return filepath.Join(dirs.Volumes[volumes[0]], "file")
	}
	return filepath.Join(dirs.Layer, "file")
}

func TestAServiceFailsOverWithAllThatIsItsOwnAndNothingMovesBack(t *testing.T) {
	for _, leads := range []bool{false, true} {
		t.Run(fmt.Sprint("its host leads: ", leads), func(t *testing.T) {
			withMortal(t, leads, func(t *testing.T, o *mortal) {
				o.doomed.mustCreateNetwork("front", network.CreateOptions{})
				time.Sleep(atOnce) // until all replicas have it
				old := o.make(wanted{name: "new", ports: 1, env: "PASSWORD=sesame", network: "front"})
				o.startProtected("new")
				docker := o.entry.docker()
				o.check(docker.ContainerRename(o.soon(), "new", "web"))
				o.must(docker.ContainerUpdate(o.soon(), "web", container.UpdateConfig{RestartPolicy: container.RestartPolicy{Name: "always"}}))
				o.entry.mustCreateNetwork("back", network.CreateOptions{})
				o.check(docker.NetworkConnect(o.soon(), "back", "web", nil))
				o.wantBlocker(protectedWithin, "web", ledger.FailoverBlockerNone)
				was := o.entry.placement("web")
				if err := o.entry.ask(http.MethodGet, protocol.FillPath(protocol.PathRestoreContainer, "web"), nil); err == nil || strings.Contains(string(o.entry.save()), "sesame") {
					t.Errorf("the copy is offered as a backup, or the log has the secret: %v", err)
				}

				o.split(o.doomed)
				o.wantNoSuccessor(10*time.Second, "web")
				on, in := o.wantSuccessor(backWithin-10*time.Second, "web")
				is := o.entry.placement(old)
				if is.Container != in.ID || !slices.Equal(is.Grant.Ports, was.Grant.Ports) || fmt.Sprint(is.Endpoints) != fmt.Sprint(was.Endpoints) {
					t.Errorf("it is %+v, and was %+v", is, was)
				}
				front := in.NetworkSettings.Networks["front"]
				if !slices.Contains(in.Config.Env, "PASSWORD=sesame") || !in.HostConfig.RestartPolicy.IsAlways() || len(in.NetworkSettings.Networks) != 2 {
					t.Errorf("it has %q, %+v and %v", in.Config.Env, in.HostConfig.RestartPolicy, in.NetworkSettings.Networks)
				} else if front.IPAMConfig.IPv4Address != was.Endpoint("front").Addresses[0].String() || !slices.Contains(front.Aliases, "all") {
					t.Errorf("on its network it is %+v, and was %+v", front, was.Endpoints)
				}
				o.wantBlocker(protectedWithin, "web", ledger.FailoverBlockerNone)

				o.net.Heal()
				if time.Sleep(neverAfter); o.runsOn("web") != on.name || o.runsOn("web-on-"+o.doomed.name) != "" {
					t.Errorf("afterwards it runs on %q", o.runsOn("web"))
				}
			})
		})
	}
}

func TestOnlyAContainerThatShouldRunFailsOver(t *testing.T) {
	withMortal(t, false, func(t *testing.T, o *mortal) {
		never := []string{"stopped", "ended", "crashed", "stopped-by-root"}
		for _, name := range append(never, "halted") {
			o.protect(wanted{name: name})
		}
		o.make(wanted{name: "created"})
		o.check(o.entry.docker().ContainerStop(o.soon(), "stopped", container.StopOptions{}))
		o.check(o.doomed.engine().ContainerStop(o.soon(), "stopped-by-root", container.StopOptions{}))
		o.exit("ended", 0)
		o.exit("crashed", 1)
		time.Sleep(atOnce)

		// At a poweroff the engine closes its socket, and still answers the agent while it stops the containers.
		o.doomed.twin.RefuseWith(http.StatusServiceUnavailable, func(r *http.Request) string {
			return map[bool]string{true: "closed"}[r.Close]
		})
		o.check(o.doomed.engine().ContainerStop(o.soon(), "halted", container.StopOptions{}))
		time.Sleep(15 * time.Second)
		o.split(o.doomed)
		o.wantSuccessor(backWithin, "halted")
		o.wantNoSuccessor(neverAfter, append(never, "created")...)
		for _, h := range o.others() {
			if stages, err := h.inside().files.Stages(); len(stages) > 1 || err != nil {
				t.Errorf("%s has the copies %q: %v", h.name, stages, err)
			}
		}
	})
}

func TestNothingFailsOverWhileTheMachineAnswersOrWithoutAQuorum(t *testing.T) {
	withMortal(t, false, func(t *testing.T, o *mortal) {
		o.protect(wanted{name: "web"})
		standby, third := o.standby("web")
		o.net.Cut(standby.ip, o.doomed.ip)
		o.net.Cut(o.doomed.ip, standby.ip)
		o.wantNoSuccessor(neverAfter, "web")
		o.net.Heal()
		o.whole()

		o.doomed.stop()
		kernel := o.net.Boot(o.doomed.ip)
		o.wantNoSuccessor(neverAfter, "web")
		o.net.Kill(kernel)
		o.doomed.start()
		o.whole()

		o.split(o.doomed)
		o.split(third)
		o.wantNoSuccessor(neverAfter, "web")
		o.net.Heal() // the switch is back, but for one port
		o.split(o.doomed)
		o.wantNoSuccessor(9*time.Second, "web")
		o.wantSuccessor(neverAfter, "web")
	})
}

// fillStandby takes the GPU of a container's standby, and returns the machine that still has one.
func (o *mortal) fillStandby(name string) *member {
	standby, third := o.standby(name)
	o.entry.mustRun(wanted{name: "other", on: standby.name, gpus: 1})
	return third
}

func TestAJobFailsOverToAHostWithCapacityAndNeverSeemsToEnd(t *testing.T) {
	withMortal(t, false, func(t *testing.T, o *mortal) {
		o.make(wanted{name: "train", gpus: 1, labels: protocol.LabelJob + "=train&" + protocol.LabelJob + ".retries=1"})
		o.wantBlocker(protectedWithin, "train", ledger.FailoverBlockerNone)
		o.entry.submit("report", 0, "after=train")
		free := o.fillStandby("train")

		o.split(o.doomed)
		for end := time.Now().Add(backWithin); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
			var job protocol.Job
			if o.check(o.entry.ask(http.MethodGet, protocol.PathJobs+"/train", &job)); job.Members[0].State != protocol.JobRuns && job.Members[0].State != protocol.JobWaits {
				t.Fatalf("the job is %+v", job.Members[0])
			}
		}
		if on, _ := o.wantSuccessor(0, "train"); on != free || o.entry.placement("train").Job.Retried != 0 || o.runsOn("report") != "" {
			t.Errorf("the job is %+v on %s", o.entry.placement("train"), on.name)
		}
		free.twin.Exit("train", 0)
		o.wantSuccessor(2*time.Second, "report")
	})
}

func TestAContainerFailsOverWithTheFilesThatWereCopiedIn(t *testing.T) {
	withMortal(t, false, func(t *testing.T, o *mortal) {
		id := o.make(wanted{name: "web", gpus: 1})
		o.entry.docker().CopyToContainer(o.soon(), id, "/", strings.NewReader(""), container.CopyToContainerOptions{}) // this engine stores no files
		o.check(os.WriteFile(o.file(o.doomed, id), []byte("config"), 0o600))
		o.startProtected("web")
		free := o.fillStandby("web")

		o.split(o.doomed)
		on, in := o.wantSuccessor(backWithin, "web")
		if text, err := os.ReadFile(o.file(on, in.ID)); on != free || string(text) != "config" {
			t.Errorf("web has %q on %s: %v", text, on.name, err)
		}
	})
}

func TestAContainerWithABackupFailsOverOnlyToCapacity(t *testing.T) {
	withMortal(t, false, func(t *testing.T, o *mortal) {
		labels := map[string]string{protocol.LabelNode: "=~" + o.doomed.name, protocol.LabelFailover: "10s", protocol.LabelBackup: "1h"}
		hc := &container.HostConfig{Binds: []string{"data:/data"}}
		hc.DeviceRequests = []container.DeviceRequest{{Count: 1, Capabilities: [][]string{{"gpu"}}}}
		made, err := o.entry.docker().ContainerCreate(o.soon(), &container.Config{Image: busybox, Labels: labels}, hc, nil, nil, "db")
		o.check(err)
		time.Sleep(5 * time.Second) // the copy from before its start does not count
		o.check(os.WriteFile(o.file(o.doomed, made.ID, "/data"), []byte("rows"), 0o600))
		o.startProtected("db")
		standby, _ := o.standby("db")
		o.entry.mustRun(wanted{name: "other", on: standby.name, gpus: 1})

		o.split(o.doomed)
		o.wantNoSuccessor(neverAfter, "db")
		o.wantBlocker(0, "db", ledger.FailoverBlockerNoCapacity)
		o.check(o.entry.docker().ContainerRemove(o.soon(), "other", container.RemoveOptions{Force: true}))
		on, in := o.wantSuccessor(3*time.Second, "db")
		if text, err := os.ReadFile(o.file(on, in.ID, "/data")); on != standby || string(text) != "rows" {
			t.Errorf("db has %q on %s: %v", text, on.name, err)
		}
		o.wantBlocker(2*time.Second, "db", ledger.FailoverBlockerNone)
		o.check(o.entry.ask(http.MethodDelete, protocol.FillPath(protocol.PathBackup, "db"), nil))
		o.wantBlocker(2*time.Second, "db", ledger.FailoverBlockerVolume)
	})
}

func TestAStandbyIsReplacedSoonAndTakesOverFromARemovedHost(t *testing.T) {
	withMortal(t, false, func(t *testing.T, o *mortal) {
		o.make(wanted{name: "web", labels: protocol.LabelJob + "=web"})
		o.wantBlocker(protectedWithin, "web", ledger.FailoverBlockerNone)
		first, second := o.standby("web")
		wantStandby := func(after time.Duration, want *member) {
			t.Helper()
			if o.wantBlocker(after, "web", ledger.FailoverBlockerNone); o.protection("web").Standby != want.inside().ID.NodeID() {
				t.Fatalf("after %v it is %+v, want %s", after, o.protection("web"), want.name)
			}
		}
		o.entry = second
		o.split(first)
		wantStandby(20*time.Second, second)
		o.net.Heal()
		o.whole()
		o.check(o.entry.ask(http.MethodPost, "/ddocker/nodes/"+second.name+"/drain", nil))
		wantStandby(3*time.Second, first)

		o.entry = first
		o.split(o.doomed)
		o.eventually("the host is removed", func() bool { return o.entry.ask(http.MethodDelete, "/ddocker/nodes/"+o.doomed.name, nil) == nil })
		var job protocol.Job
		if o.check(o.entry.ask(http.MethodGet, protocol.PathJobs+"/web", &job)); job.Members[0].State != protocol.JobWaits {
			t.Errorf("before its start the job is %+v", job.Members[0])
		}
		o.wantSuccessor(time.Second, "web")
	})
}

func TestAFailoverThatCannotCreateOrStartItsContainerDoesNotLoop(t *testing.T) {
	for op, attempts := range map[string]int{"create": ledger.MaxFailovers, "start": 1} {
		t.Run(op, func(t *testing.T) {
			withMortal(t, false, func(t *testing.T, o *mortal) {
				o.protect(wanted{name: "web"})
				tries := 0
				standby, _ := o.standby("web")
				standby.twin.RefuseIf(func(r *http.Request) string {
					isWeb := r.URL.Query().Get("name") == "web" || strings.Contains(r.URL.Path, "/"+o.entry.placement("web").Container+"/")
					if !isWeb || !strings.HasSuffix(r.URL.Path, "/"+op) {
						return ""
					}
					tries++
					return "it is broken"
				})
				o.split(o.doomed)
				o.wantNoSuccessor(2*time.Minute, "web")
				standby.twin.RefuseIf(nil)
				if p := o.entry.placement("web"); tries != attempts || !strings.Contains(p.Why+p.LastFailover().Why, "it is broken") {
					t.Errorf("after %d tries it is %+v", tries, p)
				}
			})
		})
	}
}

func TestAFailoverOutlivesACrashOfItsStandby(t *testing.T) {
	for _, step := range []crash.Step{crash.MigrateMade, crash.MigrateArrived} {
		t.Run(string(step), func(t *testing.T) {
			withMortal(t, false, func(t *testing.T, o *mortal) {
				o.protect(wanted{name: "web"})
				standby, third := o.standby("web")
				o.entry = third
				dead := standby.crashAt(step, 1)
				o.split(o.doomed)
				(<-dead).start()
				o.wantSuccessor(neverAfter, "web")
			})
		})
	}
}

func TestAStopOrRemovalWinsAtAnyMomentOfAFailover(t *testing.T) {
	withMortal(t, false, func(t *testing.T, o *mortal) {
		var names []string
		for i := range 24 {
			names = append(names, fmt.Sprint("web", i))
			o.make(wanted{name: names[i]})
			o.check(o.entry.docker().ContainerStart(o.soon(), names[i], container.StartOptions{}))
		}
		o.wantBlocker(protectedWithin, names[23], ledger.FailoverBlockerNone)
		for _, h := range o.others() {
			h.twin.SetLatency("create", time.Second/2)
		}
		o.split(o.doomed)
		failures := make(chan error, len(names))
		for i, name := range names {
			time.AfterFunc(9*time.Second+time.Duration(i)*170*time.Millisecond, func() {
				if i%2 == 0 {
					failures <- o.entry.docker().ContainerStop(o.soon(), name, container.StopOptions{})
				} else {
					failures <- o.entry.docker().ContainerRemove(o.soon(), name, container.RemoveOptions{Force: true})
				}
			})
		}
		for range names {
			if err := <-failures; err != nil {
				t.Error(err)
			}
		}
		o.wantNoSuccessor(neverAfter, names...)
	})
}

func TestAHostThatIsCutOffAcknowledgesNoStopOrRemovalOfAContainerThatFailsOver(t *testing.T) {
	withMortal(t, false, func(t *testing.T, o *mortal) {
		o.protect(wanted{name: "stopped"})
		o.protect(wanted{name: "removed"})
		o.split(o.doomed)
		for _, err := range []error{
			o.doomed.docker().ContainerRemove(o.soon(), "removed", container.RemoveOptions{Force: true}),
			o.doomed.docker().ContainerStop(o.soon(), "stopped", container.StopOptions{}),
			o.doomed.docker().ContainerRemove(o.soon(), "stopped", container.RemoveOptions{}),
		} {
			if err == nil || !strings.Contains(err.Error(), "may start it again") {
				t.Errorf("the host that is cut off says: %v", err)
			}
		}
		if on, _ := o.wantSuccessor(backWithin, "stopped"); o.runsOn("stopped") != on.name {
			t.Errorf("the stop has not ended the old container: it runs on %s", o.runsOn("stopped"))
		}
	})
}

func TestAHostThatWasCutOffDoesNotTakeAContainerForItsRemovedNamesake(t *testing.T) {
	withMortal(t, false, func(t *testing.T, o *mortal) {
		want := wanted{name: "web", on: o.entry.name}
		o.entry.mustRun(want)
		o.alike()
		o.split(o.doomed)
		o.check(o.entry.docker().ContainerRemove(o.soon(), "web", container.RemoveOptions{Force: true}))
		o.entry.mustRun(want)
		time.Sleep(10 * time.Second)
		time.AfterFunc(time.Second/2, o.net.Heal)
		removal := make(chan error)
		go func() {
			removal <- o.doomed.docker().ContainerRemove(o.soon(), "web", container.RemoveOptions{Force: true})
		}()
		for _, err := range []error{o.doomed.docker().ContainerStop(o.soon(), "web", container.StopOptions{}), <-removal} {
			if err == nil || !strings.Contains(err.Error(), "was removed meanwhile") {
				t.Errorf("web runs on %q, and the answer is: %v", o.runsOn("web"), err)
			}
		}
	})
}

func TestAContainerIsNotGivenUpOnAMachineThatHasJustComeBack(t *testing.T) {
	withMortal(t, false, func(t *testing.T, o *mortal) {
		id := o.entry.mustRun(wanted{name: "web", on: o.doomed.name})
		o.split(o.doomed)
		time.Sleep(20 * time.Second)
		o.net.Heal()
		o.entry.docker().ContainerRemove(o.soon(), "web", container.RemoveOptions{Force: true}) // it may be refused until gossip has the host
		if ledger.See(o.entry.inside().Log, func(l *ledger.Ledger) bool { return l.IsDisplaced(id) }) {
			t.Error("web was given up, although its machine answers")
		}
	})
}
