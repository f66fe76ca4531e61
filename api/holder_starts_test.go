package api_test

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/internal/crash"
	"ddocker/machine/engine/enginetest"
	"ddocker/node/nodetest"
	"ddocker/protocol"
	"ddocker/settings"
)

// scene has two hosts with shared homes. Bob's containers need a word of "allow", mount his directory, and are named box….
type scene struct {
	*apitest.World
	n1, n2 *apitest.Host
	root   string
}

func inScene(t *testing.T, play func(s *scene)) {
	root := home(t)
	apitest.InWorld(t, 2, func(w *apitest.World) {
		s := &scene{World: w, n1: w.Hosts[0], n2: w.Hosts[1], root: root}
		for _, h := range w.Hosts {
			h.Machine.Mount(ledger.Mount{Path: root, Source: "nas:/home"})
			h.API.Local.AskServer = func(string) {}
		}
		w.Accounts = []string{"bob", "carol"}
		w.Led.Store(true)
		w.SetLimits(settings.Limit{GPUs: new(1.0), Grace: time.Second})
		s.edit(func(s *settings.Settings) {
			s.Allow, s.BindRoots = []string{"cap-add=SYS_NICE", settings.AllowHostNetwork}, []string{root + "/{user}"}
		})
		time.Sleep(time.Minute)

		w.As("bob", ledger.Member)
		play(s)
	})
}

func (s *scene) edit(change func(*settings.Settings)) {
	now := ledger.See(s.n1.Replica, (*ledger.Ledger).Settings)
	change(&now)
	s.Configure(now)
}

func (s *scene) swapLink() { point(s.T, s.root+"/bob/work", "../alice") }

// needs returns the members of a HostConfig that depend on bob's rights, after a comma.
func (s *scene) needs() string {
	return `,"CapAdd":["SYS_NICE"],"Binds":["` + s.root + `/bob/work:/w"]`
}

// body returns bob's create. Labels and host begin with a comma.
func (s *scene) body(labels, host string) string {
	return `{"Image":"busybox","Labels":{"ddocker.node":"n2"` + labels + `},"HostConfig":{"Init":true` + s.needs() + host + `}}`
}

func (s *scene) run(labels, host string) { s.RunAs("bob", "box", s.body(labels, host)) }

func (s *scene) post(path, body string) {
	got := s.n1.Ask(wire.Post, protocol.FillPath(path, "box"), body)
	s.Logf("%s: %d %s", path, got.Status, got.Body)
}

func (s *scene) chown(to, kind, name string) {
	s.Helper()
	s.As("alice", ledger.Admin)
	s.n1.Want(http.StatusOK, "", wire.Post, protocol.PathChown+"?to="+to+"&kind="+kind+"&names="+name, "")
	time.Sleep(time.Second)
}

// adopt creates box with plain docker, and gives it to bob.
func (s *scene) adopt(binds ...string) {
	s.Helper()
	body := `{"Image":"busybox","HostConfig":{"RestartPolicy":{"Name":"always"},"Binds":` + string(wire.Raw(binds)) + `}}`
	if status, reply, err := s.n2.Docker.Create(s.Context(), "box", "", []byte(body)); status != http.StatusCreated {
		s.Fatalf("%d %s %v", status, reply, err)
	}
	s.Settle()
	s.chown("bob", "container", "box")
}

func (s *scene) restartByEngine() {
	if err := nodetest.Post(s.Context(), s.n2.Docker, "/containers/box/restart"); err != nil {
		s.Fatal(err)
	}
}

// startStory brings about a start. Before is played by bob, and then by an administrator after bob's rules have changed.
type startStory struct {
	name         string
	before, then func(s *scene)
	// staysUp says that a refusal must leave the container running. IsAdopted says that chown has granted its privileges.
	staysUp, isAdopted bool
}

func listStartStories() map[ledger.Occasion][]startStory {
	const job = `,"ddocker.job":"box","ddocker.wait":""`
	created := func(s *scene) { s.n1.Create("box", s.body("", "")) }
	running := func(s *scene) { s.run("", "") }
	adopted := func(s *scene) { s.adopt(s.root + "/bob/work:/w") }
	posts := func(path, body string) func(*scene) { return func(s *scene) { s.post(path, body) } }
	endOther := func(s *scene) { s.n1.Twin.Exit("other", 0) }
	submitOther := func(s *scene) {
		s.n1.Create("other", `{"Image":"busybox","Labels":{"ddocker.node":"n1","ddocker.job":"other","ddocker.wait":""}}`)
	}
	debug := func(s *scene) {
		s.post(protocol.PathDebug+"?name=box-copy", "{}")
		s.post("/containers/box-copy/start", "")
	}

	return map[ledger.Occasion][]startStory{
		ledger.OnStart: {
			{name: "created", before: created, then: posts("/containers/box/start", "")},
			{name: "adopted", before: adopted, then: posts("/containers/box/start", ""), isAdopted: true},
		},
		ledger.OnRestart: {{name: "running", before: running, then: posts("/containers/box/restart", ""), staysUp: true}},
		ledger.OnPolicy: {
			{name: "reboot", before: func(s *scene) { s.run("", `,"RestartPolicy":{"Name":"always"}`) }, then: func(s *scene) { s.n2.Twin.Reboot() }},
			{name: "adopted", before: adopted, then: (*scene).restartByEngine, isAdopted: true},
		},
		ledger.OnQueue: {{name: "job", then: endOther, before: func(s *scene) {
			s.RunAs("bob", "other", apitest.BodyWithGPUs(2, "", ""))
			s.n1.Create("box", apitest.BodyWithGPUs(1, job, s.needs()))
		}}},
		ledger.OnRetry: {{
			name:   "job",
			before: func(s *scene) { s.n1.Create("box", s.body(job+`,"ddocker.job.retries":"1"`, "")) },
			then:   func(s *scene) { s.n2.Twin.Exit("box", 1) },
		}},
		ledger.OnDependency: {{name: "job", then: endOther, before: func(s *scene) {
			submitOther(s)
			s.n1.Create("box", s.body(job+`,"ddocker.job.after":"other"`, ""))
		}}},
		ledger.OnGang: {{name: "two hosts", then: endOther, before: func(s *scene) {
			submitOther(s)
			for rank := range 2 {
				labels := fmt.Sprintf(`"ddocker.job.after":"other","ddocker.job.nodes":"2","ddocker.job.index":"%d"%s`, rank+1, job)
				s.n1.Create(protocol.RankName("box", rank), `{"Image":"busybox","Labels":{`+labels+`},"HostConfig":{"NetworkMode":"host"`+s.needs()+`}}`)
			}
		}}},
		ledger.OnPreemption: {{
			name:   "job",
			before: func(s *scene) { s.n1.Create("box", apitest.BodyWithGPUs(2, job, s.needs())) },
			then: func(s *scene) {
				s.n1.Create("other", apitest.BodyWithGPUs(1, `,"ddocker.job":"other","ddocker.wait":""`, ""))
				time.Sleep(time.Minute)
				endOther(s)
			},
		}},
		ledger.OnMove: {
			{name: "running", before: running, then: posts(protocol.PathMove, `{"host":"n1"}`), staysUp: true},
			{name: "stopped", before: created, then: posts(protocol.PathMove, `{"host":"n1","start":true}`)},
			{name: "resize", before: running, then: posts(protocol.PathMove, `{"memory":1073741824}`), staysUp: true},
			{name: "drain", then: posts(protocol.FillPath(protocol.PathEvacuation, "n2")+"?by=2000-01-01T00:00:00Z", ""), staysUp: true, before: (*scene).runUnbound},
		},
		ledger.OnRemount: {{
			name: "volume", staysUp: true,
			before: func(s *scene) {
				s.run(`,"ddocker.backup":"24h"`, `,"Mounts":[{"Type":"volume","Source":"data","Target":"/d"}]`)
			},
			then: func(s *scene) {
				path := protocol.PathVolumeRestores + "?name=data&at=latest"
				s.post(path+"&plan="+apitest.Read[protocol.VolumeRestore](s.World, s.n1.Ask(wire.Get, path, "")).Plan, "")
			},
		}},
		ledger.OnRestore: {{name: "dead host", before: func(s *scene) { s.run(`,"ddocker.backup":"24h"`, "") }, then: func(s *scene) {
			s.n2.FailAndSettle()
			offer := apitest.Read[protocol.RestoreOffer](s.World, s.n1.Ask(wire.Get, protocol.FillPath(protocol.PathRestoreContainer, "box"), ""))
			s.post(fmt.Sprint(protocol.PathRestoreContainer, "?copy=", offer.Copy), "")
			s.post("/containers/box/start", "")
		}}},
		ledger.OnFailover: {{name: "dead host", before: func(s *scene) { s.run(`,"ddocker.failover":"10s"`, "") }, then: func(s *scene) { s.n2.Fail() }}},
		ledger.OnDebug: {
			{name: "created", before: created, then: debug},
			{name: "adopted", before: adopted, then: debug, isAdopted: true},
		},
	}
}

// runUnbound runs box on n2 without naming that host, so that a drain may move it.
func (s *scene) runUnbound() {
	s.As("alice", ledger.Admin)
	s.post("/ddocker/nodes/n1/drain", "")
	s.RunAs("bob", "box", `{"Image":"busybox","HostConfig":{"Init":true`+s.needs()+`}}`)
	s.As("alice", ledger.Admin)
	s.post("/ddocker/nodes/n1/activate", "")
}

func TestEveryStartObeysItsOwnersRules(t *testing.T) {
	changes := map[string]func(s *scene){
		"nothing": func(*scene) {},
		// The route would also empty the queue, and so hide whether the start is checked.
		"removed owner":   func(s *scene) { s.Propose(ledger.Command{RemoveUser: &ledger.RemoveUser{Name: "bob"}}) },
		"withdrawn right": func(s *scene) { s.edit(func(s *settings.Settings) { s.Allow = nil }) },
		"swapped link":    (*scene).swapLink,
	}

	stories := listStartStories()
	for _, cause := range ledger.StartCauses() {
		if len(stories[cause]) == 0 {
			t.Errorf("no story has the cause %q", cause)
		}
		for _, story := range stories[cause] {
			for name, change := range changes {
				mayRun := name == "nothing" || name == "withdrawn right" && story.isAdopted
				t.Run(fmt.Sprintf("%s/%s/%s", cause, story.name, name), func(t *testing.T) {
					inScene(t, func(s *scene) { s.playStart(cause, story, change, mayRun) })
				})
			}
		}
	}
}

func (s *scene) playStart(cause ledger.Occasion, story startStory, change func(*scene), mayRun bool) {
	story.before(s)
	time.Sleep(time.Minute)
	change(s)
	s.Settle()

	var hasStarted, hasEnded, runs atomic.Bool
	for _, h := range s.Hosts {
		h.Twin.Watch(func(t enginetest.Transition) {
			isReplaced := cause == ledger.OnFailover || cause == ledger.OnRestore
			isOldOne := isReplaced && h == s.n2 // it may be retired after the new one has started
			if !strings.Contains(t.Name, "box") || isOldOne {
				return
			}
			runs.Store(t.Running)
			if t.Running {
				hasStarted.Store(true)
			} else {
				hasEnded.Store(true)
			}
		})
	}
	s.As("alice", ledger.Admin)
	story.then(s)
	time.Sleep(time.Minute)

	switch {
	case runs.Load() != mayRun:
		s.Errorf("a new run is under way: %v; %s", runs.Load(), s.n1.Ask(wire.Get, protocol.FillPath(protocol.PathWhy, "box"), "").Body)
	case mayRun:
	case hasStarted.Load() && cause != ledger.OnPolicy: // the engine does not ask
		s.Error("the container has run for a moment")
	case hasEnded.Load() && story.staysUp:
		s.Error("the container was stopped before the refusal")
	}
}

func TestAMoveDoesNotRestartAContainerWhoseOwnerIsRemovedDuringTheCopy(t *testing.T) {
	inScene(t, func(s *scene) {
		s.run("", "")
		before := s.Placement("box")
		resume := s.n1.PauseAt(crash.MigrateCopied)
		s.n1.Want(http.StatusOK, "", wire.Post, protocol.FillPath(protocol.PathMove, "box"), `{"host":"n1"}`)
		s.Settle()

		s.n2.Twin.Watch(func(enginetest.Transition) { t.Error("the container was stopped") })
		s.Propose(ledger.Command{RemoveUser: &ledger.RemoveUser{Name: "bob"}})
		resume()
		time.Sleep(time.Minute)

		if now := s.Placement("box"); now.Container != before.Container || now.IsMigrating() {
			t.Errorf("the move has gone on: %+v", now)
		}
	})
}
