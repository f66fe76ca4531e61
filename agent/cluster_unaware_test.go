package agent

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"

	"ddocker/consensus/ledger"
	"ddocker/internal/crash"
	"ddocker/protocol"
)

// warningOf sends a request that must succeed, and returns its warning.
func (o *mortal) warningOf(by *member, path string) string {
	o.t.Helper()
	answer, err := o.web.RoundTrip(must(http.NewRequestWithContext(o.soon(), http.MethodPost, "http://"+by.ip+":"+socketPort+path, nil)))
	o.check(err)
	if answer.Body.Close(); answer.StatusCode != http.StatusNoContent {
		o.t.Fatalf("%s is answered with %s", path, answer.Status)
	}
	return must(url.PathUnescape(answer.Header.Get(protocol.HeaderWarning)))
}

func TestAHostWithoutALeaderWarnsOfChangesAndRefusesThoseThatAFailoverWouldUndo(t *testing.T) {
	withMortal(t, false, func(t *testing.T, o *mortal) {
		o.protect(wanted{name: "web"})
		o.entry.mustRun(wanted{name: "plain", on: o.doomed.name})
		if warning := o.warningOf(o.doomed, "/containers/plain/restart"); warning != "" {
			t.Errorf("with a leader it warns: %s", warning)
		}
		o.split(o.doomed)
		o.awaitSuspicion(o.doomed)
		for _, verb := range []string{"stop", "start", "restart", "kill"} {
			if warning := o.warningOf(o.doomed, "/containers/plain/"+verb); !strings.Contains(warning, "reaches no leader") {
				t.Errorf("%s warns: %q", verb, warning)
			}
		}
		docker := o.doomed.docker()
		_, update := docker.ContainerUpdate(o.soon(), "web", container.UpdateConfig{RestartPolicy: container.RestartPolicy{Name: "always"}})
		for _, err := range []error{update, docker.ContainerPause(o.soon(), "web")} {
			if err == nil || !strings.Contains(err.Error(), "web was not changed") {
				t.Errorf("a change of web says: %v", err)
			}
		}
	})
}

func TestAStartThatIsUnderWayWhenItsHostReturnsDoesNotStartWhatWasGivenUp(t *testing.T) {
	for _, reboots := range []bool{false, true} { // then the start waits for the ledger, and otherwise to take the stop back
		t.Run(fmt.Sprint("it reboots: ", reboots), func(t *testing.T) {
			withMortal(t, false, func(t *testing.T, o *mortal) {
				old := o.entry.mustRun(wanted{name: "web", on: o.doomed.name})
				o.check(o.entry.docker().ContainerStop(o.soon(), "web", container.StopOptions{}))
				o.alike()
				o.split(o.doomed)
				if reboots {
					o.doomed.stop()
					o.doomed.start()
				}
				time.Sleep(backWithin)
				o.check(o.entry.docker().ContainerRemove(o.soon(), "web", container.RemoveOptions{Force: true}))
				time.AfterFunc(time.Second/10, o.net.Heal)
				err := o.doomed.docker().ContainerStart(o.soon(), "web", container.StartOptions{})
				if err == nil || !strings.Contains(err.Error(), "removed or") || o.runsOn(old) != "" {
					t.Errorf("web runs on %q, and the start says: %v", o.runsOn(old), err)
				}
			})
		})
	}
}

func TestAHostThatIsBehindChangesNoOldContainerInPlaceOfItsSuccessor(t *testing.T) {
	inCluster(t, 5, func(t *testing.T, w *world) {
		o, behind := &mortal{world: w, entry: w.hosts[0], doomed: w.hosts[3]}, w.hosts[4]
		for _, h := range w.hosts[3:] { // a reader passes the log on to no other
			w.propose(ledger.Command{Vote: &ledger.Vote{Node: w.idOf(h), Want: ledger.Never}})
			w.eventually(h.name+" is a reader", func() bool { return h.inside().Log.Status().State == "Reader" })
		}
		old := o.entry.mustRun(wanted{name: "web", on: o.doomed.name})
		o.alike()
		o.split(o.doomed, behind)
		time.Sleep(backWithin)
		o.check(o.entry.docker().ContainerRemove(o.soon(), "web", container.RemoveOptions{Force: true}))
		o.entry.mustRun(wanted{name: "web", on: o.entry.name})
		o.net.Heal()
		for _, h := range w.hosts[:3] {
			o.net.Cut(h.ip, behind.ip)
			o.net.Cut(behind.ip, h.ip)
		}
		time.Sleep(backWithin)
		for _, verb := range []string{"start", "restart", "stop"} {
			if err := behind.ask(http.MethodPost, "/containers/web/"+verb, nil); err == nil || !strings.Contains(err.Error(), "was removed or replaced") {
				t.Errorf("%s says: %v", verb, err)
			}
		}
		if o.runsOn(old) != "" {
			t.Error("the old container runs beside its successor")
		}
		o.check(o.entry.docker().ContainerStart(o.soon(), "web-on-"+o.doomed.name, container.StartOptions{}))
	})
}

func TestTheNameOfWhatWasGivenUpIsFreeBeforeItsHostHasRenamedIt(t *testing.T) {
	withMortal(t, false, func(t *testing.T, o *mortal) {
		o.entry.mustRun(wanted{name: "web", on: o.doomed.name})
		o.split(o.doomed)
		time.Sleep(backWithin)
		o.check(o.entry.docker().ContainerRemove(o.soon(), "web", container.RemoveOptions{Force: true}))
		o.doomed.twin.SetLatency("rename", time.Minute)
		o.net.Heal()
		time.Sleep(5 * time.Second)
		if err := o.entry.ask(http.MethodPost, "/containers/web/start", nil); err == nil || !strings.Contains(err.Error(), "No such container") {
			t.Errorf("the start says: %v", err)
		}
		o.entry.mustRun(wanted{name: "web", on: o.entry.name})
	})
}

func TestAContainerThatItsEngineRestartsGetsItsGPUBeforeThoseThatWereDispatchedToIt(t *testing.T) {
	withMortal(t, false, func(t *testing.T, o *mortal) {
		o.entry.mustRun(wanted{name: "notebook", on: o.doomed.name, gpus: 1})
		o.must(o.entry.docker().ContainerUpdate(o.soon(), "notebook", container.UpdateConfig{RestartPolicy: container.RestartPolicy{Name: "always"}}))
		for _, name := range []string{"first", "second"} {
			o.must(o.entry.create(o.soon(), wanted{name: name, on: o.doomed.name, gpus: 1, wait: true}))
		}
		dead := o.doomed.crashAt(crash.RestFreed, 1)
		o.entry.docker().ContainerStop(o.soon(), "notebook", container.StopOptions{}) // the agent dies before its answer
		<-dead
		o.eventually("the first is called", func() bool { return o.entry.placement("first").Dispatched() })
		o.doomed.twin.Reboot()
		o.doomed.start()
		time.Sleep(backWithin)
		if o.runsOn("notebook") == "" || o.entry.placement("notebook").Rests() || !o.entry.placement("first").Waits() {
			t.Fatalf("notebook is %+v, and first is %+v", o.entry.placement("notebook"), o.entry.placement("first"))
		}
		o.check(o.entry.docker().ContainerStop(o.soon(), "notebook", container.StopOptions{}))
		o.eventually("the first runs", func() bool { return o.runsOn("first") != "" })
	})
}
