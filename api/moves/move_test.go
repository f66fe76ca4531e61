package moves_test

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/internal/crash"
	"ddocker/machine/engine/enginetest"
	"ddocker/protocol"
	"ddocker/settings"
)

const movePath = "/ddocker/containers/nb/move"

// withMoves plays in a cluster of three hosts that all know moves. H is the third.
func withMoves(t *testing.T, play func(w *apitest.World, h *apitest.Host)) {
	t.Helper()
	apitest.InWorld(t, 3, func(w *apitest.World) {
		play(w, w.Hosts[2])
	})
}

// onN1 returns the body of a create on n1 with these members of a HostConfig.
func onN1(host string) string {
	return `{"Image":"busybox","Labels":{"ddocker.node":"n1"},"HostConfig":{` + host + `}}`
}

func runNotebook(h *apitest.Host, host string) (id string) {
	id = h.Create("nb", onN1(host))
	h.Want(http.StatusNoContent, "", wire.Post, "/containers/nb/start", "")
	return id
}

func askMove(w *apitest.World, body string) protocol.MovePlan {
	w.Helper()
	return apitest.Read[protocol.MovePlan](w, w.Hosts[2].Want(http.StatusOK, "", wire.Post, movePath, body))
}

// finishMove returns the move when everything has settled.
func finishMove(w *apitest.World) protocol.Move {
	w.Helper()
	w.Settle()
	return apitest.Read[protocol.Move](w, w.Hosts[2].Want(http.StatusOK, "", wire.Get, movePath, ""))
}

func wantRefusal(w *apitest.World, kind protocol.Kind, body string, words ...string) {
	w.Helper()
	got := w.Hosts[2].Ask(wire.Post, movePath, body)
	if is := protocol.Kind(got.Header.Get(protocol.HeaderRefusal)); is != kind {
		w.Errorf("a refusal of the kind %q, want %q: %s", is, kind, got.Body)
	}
	w.WantWords(got.Body, words...)
}

func TestAContainerMovesWithItsFilesAndItsOwnVolumes(t *testing.T) {
	withMoves(t, func(w *apitest.World, h *apitest.Host) {
		old := h.Create("nb", `{"Image":"busybox","Labels":{"ddocker.node":"n1"},"Volumes":{"/tmp":{}},"HostConfig":{"Binds":["work:/data","/etc/localtime:/etc/localtime:ro"]}}`)
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/nb/start", "")
		w.CopyFile("nb", "/data")
		plan := askMove(w, `{"host":"n2","dryRun":true}`)
		if plan.ID != 0 || plan.To != "n2" || !plan.Running || plan.Bytes == 0 || len(plan.Volumes) != 2 || plan.Volumes[0] != "work" || w.Placement("nb").IsMigrating() {
			t.Errorf("the dry run: %+v", plan)
		}
		plan = askMove(w, `{"host":"n2"}`)
		if m := finishMove(w); m.ID != plan.ID || m.Stage != protocol.MoveDone || m.Host != "n2" || !m.Runs || m.By != "alice" {
			t.Fatalf("%+v", m)
		}
		dirs, err := w.Hosts[1].Disks.Directories(w.Context(), h.Inspect(old).ID, []string{"/data"})
		if _, missing := os.Stat(filepath.Join(dirs.Volumes["/data"], "mine")); err != nil || missing != nil {
			t.Error(err, missing)
		}
		apitest.WantList(t, "by the old ID", apitest.FormatContainers(h.Ps(`filters={"id":["`+old[:12]+`"]}`)), "nb on n2")
		if p, label := w.Placement("nb"), h.Inspect("nb").Config.Labels[protocol.LabelNode]; p.Request.Host != "" || label != "n2" {
			t.Errorf("it still asks for host %q, and its label says %q", p.Request.Host, label)
		}
		if !slices.ContainsFunc(h.AuditEntries(""), func(e protocol.AuditEntry) bool {
			return e.Route == protocol.PathMove && e.User == "alice" && e.Object == "nb" && e.Args == "from=n1&to=n2"
		}) {
			t.Errorf("the audit log lacks the move: %+v", h.AuditEntries(""))
		}
		if plan := askMove(w, `{"host":"n2"}`); !plan.Stays || plan.ID != 0 {
			t.Errorf("to its own host: %+v", plan)
		}
		h.Want(http.StatusConflict, "is not moving", wire.Del, movePath, "")
	})
}

func TestWhatTiesAContainerIsNamed(t *testing.T) {
	outside := func(body string) func(*apitest.World) {
		return func(w *apitest.World) {
			if status, reply, err := w.Hosts[0].Docker.Create(w.Context(), "side", "", []byte(body)); status != http.StatusCreated {
				w.Fatal(string(reply), err)
			}
		}
	}
	for _, c := range []struct {
		host, words string
		then        func(*apitest.World)
		resizes     bool // on its own host
	}{
		{`"Binds":["/scratch:/s"]`, "it mounts /scratch, whose files only that host has", nil, true},
		{`"Devices":[{"PathOnHost":"/dev/ttyUSB0","PathInContainer":"/dev/ttyUSB0","CgroupPermissions":"rwm"}]`, "device /dev/ttyUSB0", nil, true},
		{`"Binds":["work:/data"]`, "container side uses volume work, too, and is running", func(w *apitest.World) {
			outside(apitest.BodyWithVolume("work"))(w)
			w.Settle()
			w.Hosts[0].Want(http.StatusNoContent, "", wire.Post, "/containers/side/start", "")
		}, true},
		{`"PortBindings":{"53/udp":[{"HostIp":"127.0.0.1","HostPort":"5353"}]}`, "a port at address 127.0.0.1", nil, true},
		{`"AutoRemove":true`, "it runs with --rm", nil, false},
		{``, "container side shares a namespace", outside(`{"Image":"busybox","HostConfig":{"PidMode":"container:nb"}}`), false},
		{``, "container side shares a namespace", func(w *apitest.World) {
			w.Hosts[0].Create("side", `{"Image":"busybox","HostConfig":{"VolumesFrom":["nb"]}}`)
		}, false},
		{`"IpcMode":"container:first"`, "a link with container first", nil, true},
	} {
		withMoves(t, func(w *apitest.World, h *apitest.Host) {
			w.Hosts[0].Start("first", "n1")
			if runNotebook(w.Hosts[0], c.host); c.then != nil {
				c.then(w)
			}
			wantRefusal(w, protocol.KindTied, `{}`, c.words)
			wantRefusal(w, protocol.KindTied, `{"host":"n2","memory":1073741824}`, c.words)
			if !c.resizes {
				wantRefusal(w, protocol.KindTied, `{"memory":1073741824}`, c.words)
			} else if plan := askMove(w, `{"memory":1073741824,"dryRun":true}`); plan.To != "n1" {
				t.Errorf("%s: another size: %+v", c.host, plan)
			}
		})
	}
	withMoves(t, func(w *apitest.World, _ *apitest.Host) {
		w.Hosts[0].CreateOutside("nb")
		wantRefusal(w, protocol.KindTied, `{}`, "is not managed by the cluster")
	})
}

func TestAMoveKeepsToTheHostsWithItsNetworkFileSystem(t *testing.T) {
	sets, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	withMoves(t, func(w *apitest.World, h *apitest.Host) {
		w.Hosts[0].Machine.Mount(ledger.Mount{Path: sets, Source: "nas:/sets"})
		h.Machine.Mount(ledger.Mount{Path: sets, Source: "nas:/sets"})
		time.Sleep(3 * time.Minute) // until the hosts have reported their mounts
		w.Hosts[0].Create("nb", onN1(`"Binds":["`+sets+`:/sets"]`))
		wantRefusal(w, protocol.KindUnfit, `{"host":"n2"}`, "n2 does not meet the mount of nas:/sets")
		if plan := askMove(w, `{"dryRun":true}`); plan.To != "n3" {
			t.Errorf("%+v", plan)
		}
	})
}

func TestVolumesThatEveryHostHasDoNotTravel(t *testing.T) {
	withMoves(t, func(w *apitest.World, h *apitest.Host) {
		s := settings.Default()
		s.Caches = []string{"pip"}
		w.Configure(s)
		h.Want(http.StatusCreated, "", wire.Post, "/volumes/create", `{"Name":"sets","DriverOpts":{"type":"nfs","device":":/sets","o":"addr=nas"}}`)
		h.Create("nb", onN1(`"Binds":["pip:/pip","sets:/sets"]`))
		if plan := askMove(w, `{}`); len(plan.Volumes) > 0 || finishMove(w).Stage != protocol.MoveDone {
			t.Errorf("%+v, %+v", plan, finishMove(w))
		}
	})
}

func TestHostsThatCannotTakeAContainerSayWhy(t *testing.T) {
	withMoves(t, func(w *apitest.World, h *apitest.Host) {
		h.Create("nb", `{"Image":"busybox","Env":["constraint:node==n1","constraint:node!=n3"],"HostConfig":{"NanoCpus":2000000000}}`)
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/nb/start", "")
		w.Hosts[1].Disks.SetFull(true)
		wantRefusal(w, protocol.KindUnfit, `{}`, "n3 does not meet constraint:node!=n3", "n2: not enough disk space")
		w.Hosts[1].Disks.SetFull(false)
		w.CreatePinned("busy", "n2", 3)
		wantRefusal(w, protocol.KindFull, `{"host":"n2"}`, "n2 has 1 core free", "only n2 will do")
		wantRefusal(w, protocol.KindUnknown, `{"host":"n9"}`, "No such node: n9")
		for _, wrong := range []string{`{"memory":5}`, `{"nanoCpus":-1}`, `{"type":"none"}`, `{"cores":2}`, `{"wait":true,"host":"n2"}`, `{"gpus":[{"devices":["x y"]}]}`} {
			wantRefusal(w, protocol.KindInvalid, wrong)
		}
		w.Hosts[0].FailAndSettle()
		h.Want(http.StatusServiceUnavailable, "host n1, which has its files, does not answer", wire.Post, movePath, `{}`)
	})
}

func TestAnAffinityFollowsItsContainerAndEndsWithIt(t *testing.T) {
	withMoves(t, func(w *apitest.World, h *apitest.Host) {
		first := h.Create("db", onN1(""))
		h.Create("nb", `{"Image":"busybox","Env":["affinity:container==`+first+`"]}`)
		h.Want(http.StatusOK, "", wire.Post, "/ddocker/containers/db/move", `{"host":"n2"}`)
		w.Settle()
		wantRefusal(w, protocol.KindUnfit, `{"host":"n3"}`, "n3 does not meet affinity:container==")
		h.Want(http.StatusNoContent, "", wire.Del, "/containers/db", "")
		w.Settle()
		askMove(w, `{"host":"n3"}`)
		if m := finishMove(w); m.Host != "n3" {
			t.Errorf("%+v", m)
		}
	})
}

func TestARemovalTakesTheAnonymousVolumesOfAResizedContainer(t *testing.T) {
	withMoves(t, func(w *apitest.World, h *apitest.Host) {
		named := strings.Repeat("a", 64)
		h.Create("nb", `{"Image":"busybox","Labels":{"ddocker.node":"n1"},"Volumes":{"/tmp":{},"/data":{}},"HostConfig":{"Binds":["`+named+`:/data"]}}`)
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/nb/start", "")
		for _, body := range []string{`{"memory":1073741824}`, `{"host":"n2"}`} {
			askMove(w, body)
			finishMove(w)
		}
		if has := w.Hosts[1].Volumes(); len(has) != 2 {
			t.Fatalf("n2 has the volumes %v", has)
		}
		h.Want(http.StatusNoContent, "", wire.Del, "/containers/nb?v=1&force=1", "")
		w.Settle()
		apitest.WantList(t, "the volumes of n2", w.Hosts[1].Volumes(), named)
	})
}

func TestACopyStartsAlthoughARuleNamesOnlyTheDeadHost(t *testing.T) {
	withMoves(t, func(w *apitest.World, h *apitest.Host) {
		h.Create("db", onN1(""))
		h.Create("nb", `{"Image":"busybox","Labels":{"ddocker.backup":"24h"},"Env":["affinity:container==db"]}`)
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/nb/start", "")
		time.Sleep(time.Minute)
		w.Hosts[0].FailAndSettle()
		h.Want(http.StatusServiceUnavailable, "ddocker start --from-backup nb", wire.Post, movePath, `{}`)
		path := protocol.FillPath(protocol.PathRestoreContainer, "nb")
		offer := apitest.Read[protocol.RestoreOffer](w, h.Want(http.StatusOK, "", wire.Get, path, ""))
		h.Want(http.StatusOK, "", wire.Post, fmt.Sprint(path, "?copy=", offer.Copy), "")
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/nb/start", "")
	})
}

func TestANotebookGetsAGPUAndGivesItBack(t *testing.T) {
	withMoves(t, func(w *apitest.World, h *apitest.Host) {
		w.PlugGPUs()
		w.InstallRuntimes()
		h.Create("nb", `{"Image":"busybox","Labels":{"ddocker.node":"n1","ddocker.ports":"0"},"HostConfig":{"Memory":1073741824}}`)
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/nb/start", "")
		for _, step := range []struct {
			body, want string
		}{
			{`{"gpus":[{"count":1}]}`, "n1 [{0 TITAN Xp 0}] 1024 512"},
			{`{"gpus":[{"count":1,"options":{"model":"A100"}}],"memory":4294967296}`, "n2 [{0 NVIDIA A100-SXM4-80GB 0}] 4096 2048"},
			{`{"gpus":[{}]}`, "n2 [] 4096 2048"},
		} {
			askMove(w, step.body)
			m, has := finishMove(w), h.Inspect("nb").HostConfig
			if got := fmt.Sprint(m.Host, " ", m.GPUs, " ", has.Memory>>20, has.ShmSize>>20); got != step.want || !m.Runs {
				t.Errorf("%s: %s, want %s: %+v", step.body, got, step.want, m)
			}
			if plan := askMove(w, step.body); !plan.Stays {
				t.Errorf("%s again: %+v", step.body, plan)
			}
		}
	})
}

func TestAMoveNamesNothingOfOtherUsers(t *testing.T) {
	withMoves(t, func(w *apitest.World, h *apitest.Host) {
		w.Allow(settings.AllowPrivileged)
		w.As("bob", ledger.Member)
		runNotebook(h, `"Binds":["work:/data"],"Privileged":true`)
		w.As("alice", ledger.Admin)
		h.Create("diary", apitest.BodyWithVolume(w.Placement("nb").Volumes[0]))
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/diary/start", "")
		w.As("carol", ledger.Member)
		h.Want(http.StatusForbidden, "belongs to bob", wire.Post, movePath, `{}`)
		h.Want(http.StatusForbidden, "belongs to bob", wire.Del, movePath, "")
		w.SetVisibility("own")
		h.Want(http.StatusNotFound, "No such container", wire.Get, movePath, "")
		w.As("bob", ledger.Member)
		wantRefusal(w, protocol.KindTied, `{}`, ledger.HiddenContainer+" uses volume work, too")
		w.Allow()
		w.As("alice", ledger.Admin)
		h.Want(http.StatusNoContent, "", wire.Del, "/containers/diary?force=1", "")
		wantRefusal(w, protocol.KindTied, `{}`, "which is not in the setting")
		w.Allow(settings.AllowPrivileged)
		w.SetVisibility("own")
		askMove(w, `{}`)
		w.As("bob", ledger.Member)
		if m := finishMove(w); m.Stage != protocol.MoveDone || m.By != "" {
			t.Errorf("%+v", m)
		}
	})
}

// moveSteps are the steps of a move from n1 to n2, with the index of the host that takes them.
var moveSteps = []struct {
	step   crash.Step
	host   int
	frozen bool
}{
	{crash.MigrateCopied, 1, false}, {crash.MigrateAside, 0, true}, {crash.MigrateSwitched, 1, true}, {crash.MigrateMade, 1, true}, {crash.MigrateArrived, 1, true},
}

// atEachStep plays with a running container whose move is held at a step.
func atEachStep(t *testing.T, play func(w *apitest.World, h *apitest.Host, frozen bool, resume func())) {
	for _, at := range moveSteps {
		t.Run(string(at.step), func(t *testing.T) {
			withMoves(t, func(w *apitest.World, h *apitest.Host) {
				runNotebook(h, `"Binds":["work:/data"],"NanoCpus":1000000000`)
				resume := w.Hosts[at.host].PauseAt(at.step)
				askMove(w, `{"host":"n2"}`)
				w.Settle()
				play(w, h, at.frozen, resume)
			})
		})
	}
}

func TestAMovingContainerIsOneAndCannotBeChanged(t *testing.T) {
	atEachStep(t, func(w *apitest.World, h *apitest.Host, frozen bool, resume func()) {
		for _, query := range []string{"", "all=1", `all=1&filters={"name":["/nb"]}`} {
			rows := h.Ps(query)
			if len(rows) != 1 || rows[0].Names[0] != "/nb" || rows[0].Ddocker.MovesTo != "n2" || rows[0].Ddocker.Owner != "alice" || !strings.Contains(rows[0].Status, "oving to n2") {
				w.Errorf("ps %s: %+v", query, rows)
			}
		}
		apitest.WantList(w.T, "exited", apitest.FormatContainers(h.Ps(`filters={"status":["exited","created"]}`)))
		apitest.WantList(w.T, "by a code", apitest.FormatContainers(h.Ps(`all=1&filters={"exited":["0","137","143"]}`)))
		apitest.WantList(w.T, "volumes", h.Volumes(), "work")
		w.WantWords(h.Want(http.StatusOK, `"Name":"/nb"`, wire.Get, "/containers/nb/json", "").Body, `"Running":true`)
		h.Want(http.StatusOK, "It is moving from host n1 to host n2", wire.Get, "/ddocker/why/nb", "")
		refused := [][3]string{
			{wire.Post, "/containers/nb/rename?name=other"}, {wire.Post, "/containers/nb/pause"}, {wire.Post, "/containers/nb/update", `{"PidsLimit":9}`},
			{wire.Post, "/networks/bridge/disconnect", `{"Container":"nb"}`}, {wire.Post, movePath, `{}`},
		}
		if frozen {
			refused = append(refused, [][3]string{
				{wire.Del, "/containers/nb?force=1"}, {wire.Put, "/containers/nb/archive?path=/", string(apitest.TarOf(w.T, "late", "x"))},
				{wire.Post, "/containers/nb/exec", `{"Cmd":["true"]}`}, {wire.Post, "/containers/nb/start"},
			}...)
		}
		for _, r := range refused {
			h.Want(http.StatusConflict, "container nb is moving to host n2", r[0], r[1], r[2])
		}
		for _, kind := range []string{"containers", "volumes", "networks"} {
			if got := h.Want(http.StatusOK, "", wire.Post, "/v1.41/"+kind+"/prune", ""); strings.Contains(got.Body, `["`) {
				w.Errorf("pruned: %s", got.Body)
			}
		}
		resume()
		if m := finishMove(w); m.Stage != protocol.MoveDone || !m.Runs {
			w.Errorf("%+v", m)
		}
	})
}

func TestTheSourceRefusesChangesThatAnotherNodeLetsThrough(t *testing.T) {
	withMoves(t, func(w *apitest.World, h *apitest.Host) {
		id := runNotebook(h, "")
		w.Hosts[1].PauseAt(crash.MigrateComplete)
		askMove(w, `{"host":"n2"}`)
		w.Settle()
		for _, r := range [][2]string{{wire.Del, ""}, {wire.Put, "/archive"}, {wire.Post, "/rename"}, {wire.Post, "/update"}, {wire.Post, "/start"}} {
			if got, err := h.API.Request(w.Context(), r[0], "id-n1", "/containers/"+id+r[1], nil, nil); err != nil || got.Status != http.StatusConflict {
				t.Errorf("%s: %+v, %v", r, got, err)
			}
		}
	})
}

func TestAStopForAFormerContainerIsRefusedAndHasNoEffect(t *testing.T) {
	withMoves(t, func(w *apitest.World, h *apitest.Host) {
		former := runNotebook(h, "")
		askMove(w, `{"host":"n2"}`)
		finishMove(w)
		resume := w.Hosts[0].PauseAt(crash.MigrateComplete)
		askMove(w, `{"host":"n1"}`)
		w.Settle()
		got, err := h.API.Request(w.Context(), wire.Post, "id-n1", "/containers/"+former+"/stop", nil, nil) // as a node that is behind
		resume()
		if m := finishMove(w); err != nil || got.Status != http.StatusConflict || !m.Runs {
			t.Errorf("%+v, %v, %+v", got, err, m)
		}
	})
}

func TestTheAskedNodeKeepsAPausedContainerWhoseHostIsBehind(t *testing.T) {
	withMoves(t, func(w *apitest.World, h *apitest.Host) {
		runNotebook(h, "")
		w.Hosts[0].PauseAt(crash.MigrateStopped)
		askMove(w, `{"host":"n2"}`)
		w.Settle()
		w.Hosts[0].Replica.Lag()
		w.Hosts[0].Replica.Cut(true)
		h.Want(http.StatusNoContent, "", wire.Del, movePath, "")
		h.Want(http.StatusConflict, "is restarting after a move", wire.Del, "/containers/nb", "")
		if err := ledger.See(h.Replica, func(l *ledger.Ledger) error { return l.CheckUnpaused("nb") }); err == nil {
			t.Error("it has left the queue")
		}
	})
}

// askLater sends a request, and returns a function that returns its answer, or false if that has not ended.
func askLater(h *apitest.Host, method, path string) func() (apitest.Answer, bool) {
	answers := make(chan apitest.Answer, 1)
	go func() { answers <- h.Ask(method, path, "") }()
	synctest.Wait()
	return func() (got apitest.Answer, ended bool) {
		synctest.Wait()
		select {
		case got, ended = <-answers:
		default:
		}
		return got, ended
	}
}

func TestAContainerThatIsStoppedWhileItMovesStaysStopped(t *testing.T) {
	atEachStep(t, func(w *apitest.World, h *apitest.Host, _ bool, resume func()) {
		stop := askLater(h, wire.Post, "/containers/nb/stop?t=0")
		resume()
		m := finishMove(w)
		if got, _ := stop(); got.Status != http.StatusNoContent || m.Stage != protocol.MoveDone || m.Runs || m.Unstarted != "" {
			w.Errorf("%+v, %+v", got, m)
		}
	})
}

// lateStops delays each stop by a minute.
type lateStops struct{ rest http.RoundTripper }

func (l lateStops) RoundTrip(r *http.Request) (*http.Response, error) {
	if strings.HasSuffix(r.URL.Path, "/stop") {
		time.Sleep(time.Minute)
	}
	return l.rest.RoundTrip(r)
}

func TestAStopThatReachesTheSourceAfterTheMoveFollowsTheContainer(t *testing.T) {
	for name, c := range map[string]struct {
		ref, meanwhile string // the latter is a POST after the move
		recorded       bool   // the stop finds the move begun
		want           int
	}{
		"recorded":  {ref: "nb", recorded: true, want: http.StatusNotModified},
		"overtaken": {ref: "nb", want: http.StatusNoContent},
		"with host": {ref: "n1%2Fnb", want: http.StatusNoContent},
		"renamed":   {ref: "nb", meanwhile: "/containers/nb/rename?name=other", want: http.StatusNoContent},
	} {
		t.Run(name, func(t *testing.T) {
			withMoves(t, func(w *apitest.World, h *apitest.Host) {
				id, source := runNotebook(h, ""), w.Hosts[0].API.Local
				source.Proxy = wire.Forward(lateStops{source.Proxy.Transport}, "the Docker Engine", h.API.Log, new(wire.Buffers))
				resume := w.Hosts[1].PauseAt(crash.MigrateBegun)
				if c.recorded {
					askMove(w, `{"host":"n2"}`)
				}
				stop := askLater(h, wire.Post, "/containers/"+c.ref+"/stop")
				if !c.recorded {
					askMove(w, `{"host":"n2"}`)
				}
				if resume(); finishMove(w).Stage != protocol.MoveDone {
					t.Fatal("it has not moved")
				}
				if c.meanwhile != "" {
					h.Want(http.StatusNoContent, "", wire.Post, c.meanwhile, "")
				}
				time.Sleep(time.Minute)
				if got, _ := stop(); got.Status != c.want {
					t.Errorf("%+v, want %d", got, c.want)
				}
				h.Want(http.StatusOK, `"Running":false`, wire.Get, "/containers/"+id+"/json", "")
			})
		})
	}
}

func TestASignalFollowsAMoveAndIsNoStop(t *testing.T) {
	atEachStep(t, func(w *apitest.World, h *apitest.Host, _ bool, resume func()) {
		signal := askLater(h, wire.Post, "/containers/nb/kill?signal=HUP")
		resume()
		m := finishMove(w)
		if got, _ := signal(); got.Status != http.StatusNoContent || m.Stage != protocol.MoveDone || !m.Runs {
			w.Errorf("%+v, %+v", got, m)
		}
	})
}

func TestASignalReachesTheProgramThatAMoveIsStopping(t *testing.T) {
	for signal, runsAfterwards := range map[string]bool{"HUP": true, "TERM": false} {
		withMoves(t, func(w *apitest.World, h *apitest.Host) {
			id := runNotebook(h, "")
			w.Hosts[0].Twin.HandleTerm(func(enginetest.Term) {})
			askMove(w, `{"host":"n2"}`)
			time.Sleep(3 * time.Second)
			if stage := w.Placement("nb").Migration.Stage; stage != ledger.MigrationStopping {
				t.Fatalf("the move is at the stage %v", stage)
			}
			if got, took := h.AskTimed(wire.Post, "/containers/nb/kill?signal="+signal); got.Status != http.StatusNoContent || took > 0 {
				t.Errorf("%s: %+v after %v", signal, got, took)
			}
			w.Hosts[0].Twin.Exit(id, 0)
			if m := finishMove(w); m.Stage != protocol.MoveDone || m.Runs != runsAfterwards {
				t.Errorf("%s: %+v", signal, m)
			}
		})
	}
}

func TestAKillThatKeepsAMoveFromStartingTheContainerSucceeds(t *testing.T) {
	withMoves(t, func(w *apitest.World, h *apitest.Host) {
		runNotebook(h, "")
		resume := w.Hosts[1].PauseAt(crash.MigrateComplete)
		h.Replica.Lag() // it does not know of the move
		w.Hosts[1].Want(http.StatusOK, "", wire.Post, movePath, `{"host":"n2"}`)
		w.Settle()
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/nb/kill", "")
		resume()
		w.Settle()
		w.Hosts[1].Want(http.StatusOK, `"Running":false`, wire.Get, "/containers/nb/json", "")
	})
}

func TestAContainerReturnsIfItsTargetDiesAfterTheArrival(t *testing.T) {
	withMoves(t, func(w *apitest.World, h *apitest.Host) {
		runNotebook(h, "")
		w.Hosts[1].PauseAt(crash.MigrateArrived)
		askMove(w, `{"host":"n2"}`)
		w.Settle()
		w.Hosts[1].Fail()
		time.Sleep(time.Minute)
		if m := finishMove(w); m.Stage != protocol.MoveFailed || m.Host != "n1" || !m.Runs {
			w.Errorf("%+v", m)
		}
	})
}

func TestAMoveIsCancelledUntilItHasArrived(t *testing.T) {
	atEachStep(t, func(w *apitest.World, h *apitest.Host, _ bool, resume func()) {
		status, stage, host := http.StatusNoContent, protocol.MoveFailed, "n1"
		if w.Placement("nb").HasReached(ledger.MigrationArrived) {
			status, stage, host = http.StatusConflict, protocol.MoveDone, "n2"
		}
		h.Want(status, "", wire.Del, movePath, "")
		if rows := h.Ps("all=1"); len(rows) != 1 || rows[0].Names[0] != "/nb" {
			w.Errorf("%+v", rows)
		}
		resume()
		if m := finishMove(w); m.Stage != stage || m.Host != host || !m.Runs {
			w.Errorf("%+v", m)
		}
	})
}

func TestAMoveEndsAlthoughItsSourceIsDeadAndCannotStartTheContainer(t *testing.T) {
	withMoves(t, func(w *apitest.World, h *apitest.Host) {
		runNotebook(h, "")
		w.Hosts[0].PauseAt(crash.MigrateAside)
		askMove(w, `{"host":"n2"}`)
		w.Settle()
		w.Hosts[0].Fail()
		time.Sleep(2 * time.Minute)
		if m := finishMove(w); m.Stage != protocol.MoveFailed || m.Host != "n1" || !strings.Contains(m.Unstarted, "will start the container when it is back") {
			w.Errorf("%+v", m)
		}
	})
}

func TestAMoveWhoseHostsAreBothDeadSaysWhatItWaitsFor(t *testing.T) {
	withMoves(t, func(w *apitest.World, h *apitest.Host) {
		h.Create("nb", `{"Image":"busybox","Labels":{"ddocker.node":"n1","ddocker.backup":"24h"}}`)
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/nb/start", "")
		w.Hosts[1].PauseAt(crash.MigrateSwitched)
		askMove(w, `{"host":"n2"}`)
		w.Settle()
		w.Hosts[0].Fail()
		if m := finishMove(w); len(m.Silent) > 0 {
			t.Errorf("after the switch it needs no source: %+v", m)
		}
		w.Hosts[1].Fail()
		apitest.WantList(t, "silent", finishMove(w).Silent, "n1", "n2")
		w.Hosts[1].StopAgent()
		stop := h.Want(http.StatusNoContent, "", wire.Post, "/containers/nb/stop", "")
		if !strings.Contains(stop.Header.Get(protocol.HeaderWarning), "n2") || w.Placement("nb").ShouldRun() {
			t.Errorf("the stop is answered with %v, and leaves %+v", stop.Header, w.Placement("nb"))
		}
		w.Hosts[1].Fail()
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/nb/stop", "")
		h.Want(http.StatusConflict, "will be backed up after the move", wire.Post, "/ddocker/containers/nb/backup?now=1", "")
	})
}

func TestAContainerWithRmGetsNoBackupLater(t *testing.T) {
	withMoves(t, func(_ *apitest.World, h *apitest.Host) {
		runNotebook(h, `"AutoRemove":true`)
		h.Want(http.StatusConflict, "runs with --rm", wire.Post, "/ddocker/containers/nb/backup?every=24h", "")
	})
}

func TestARefusalNamesTheContainerThatHasThePort(t *testing.T) {
	withMoves(t, func(w *apitest.World, h *apitest.Host) {
		const port = `"PortBindings":{"80/tcp":[{"HostPort":"8888"}]}`
		w.As("bob", ledger.Member)
		h.Create("nb", `{"Image":"busybox","Labels":{"ddocker.node":"n1","ddocker.backup":"24h"},"HostConfig":{`+port+`}}`)
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/nb/start", "")
		time.Sleep(time.Minute)
		w.Hosts[0].FailAndSettle()
		path := protocol.FillPath(protocol.PathRestoreContainer, "nb")
		offer := apitest.Read[protocol.RestoreOffer](w, h.Want(http.StatusOK, "", wire.Get, path, ""))
		h.Want(http.StatusOK, "", wire.Post, fmt.Sprint(path, "?copy=", offer.Copy), "")
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/nb/start", "")
		w.Mu.Lock()
		clear(w.Down)
		w.Mu.Unlock()
		time.Sleep(2 * time.Minute)
		w.SetVisibility("own")
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/nb-on-n1/start", "")
		wantRefusal(w, protocol.KindFull, `{"host":"n1"}`, "container nb-on-n1 has port 8888/tcp of n1")
		h.Want(http.StatusNoContent, "", wire.Del, "/containers/nb-on-n1?force=1", "")
		w.Settle()
		w.As("carol", ledger.Member)
		h.Create("diary", onN1(port))
		w.As("bob", ledger.Member)
		wantRefusal(w, protocol.KindFull, `{"host":"n1"}`, ledger.HiddenContainer+" has port 8888/tcp of n1")
	})
}

func TestAMountedImageTravelsBeforeThePause(t *testing.T) {
	apitest.InWorldOf(t, 3, map[string][2]string{"n1": {"1.24", "1.51"}, "n2": {"1.24", "1.51"}}, func(w *apitest.World) {
		w.Hosts[0].Twin.AddLayered("model:1", []byte("weights"))
		w.Settle()
		h, id := w.Hosts[0], w.Hosts[0].ImageID("model:1")
		runNotebook(h, `"Mounts":[{"Type":"image","Source":"model:1","Target":"/m"}]`)
		wantRefusal(w, protocol.KindUnfit, `{"host":"n3"}`, "n3 does not meet the mount of image model:1")
		resume := w.Hosts[1].PauseAt(crash.MigrateCopied)
		askMove(w, `{}`)
		w.Settle()
		apitest.WantList(t, "hosts with the image", w.HostsWithImage(id), "n1", "n2")
		resume()
		if m := finishMove(w); m.Host != "n2" || !m.Runs {
			t.Errorf("%+v", m)
		}
		h.Want(http.StatusOK, "", wire.Del, "/images/model:1?force=1", "")
		w.Settle()
		wantRefusal(w, protocol.KindTied, `{}`, "a version of image model:1 that no host has")
	})
}

func TestARemovalEndsAMoveThatOnlyCopies(t *testing.T) {
	withMoves(t, func(w *apitest.World, h *apitest.Host) {
		runNotebook(h, "")
		resume := w.Hosts[1].PauseAt(crash.MigrateCopied)
		askMove(w, `{"host":"n2"}`)
		w.Settle()
		h.Want(http.StatusNoContent, "", wire.Del, "/containers/nb?force=1", "")
		resume()
		w.Settle()
		apitest.WantList(t, "containers", slices.Concat(w.Hosts[0].ContainerNames(), w.Hosts[1].ContainerNames()))
	})
}

func TestWaitsLogsAndEventsOutlastAMove(t *testing.T) {
	withMoves(t, func(w *apitest.World, h *apitest.Host) {
		runNotebook(h, `"NanoCpus":1000000000`)
		events := h.Watch("")
		paths := []string{"wait", "wait?condition=next-exit", "logs?stdout=1&follow=1", "wait?condition=removed"}
		var answers []func() (apitest.Answer, bool)
		for _, path := range paths {
			method := map[bool]string{true: wire.Get, false: wire.Post}[strings.HasPrefix(path, "logs")]
			answers = append(answers, askLater(h, method, "/containers/nb/"+path))
		}
		for _, host := range []string{"n2", "n3"} {
			askMove(w, `{"host":"`+host+`"}`)
			finishMove(w)
		}
		for i, answer := range answers {
			if got, ended := answer(); ended {
				t.Fatalf("%s has ended with a move: %+v", paths[i], got)
			}
		}
		for _, e := range events.NewEvents() {
			if words := strings.Fields(e); words[1] != "nb" || words[0] == "destroy" || words[0] == "rename" {
				t.Errorf("event %q", e)
			}
		}
		h.Twin.Exit("nb", 7)
		for i, answer := range answers[:3] {
			if got, ended := answer(); !ended || i < 2 && !strings.Contains(got.Body, `"StatusCode":7`) {
				t.Errorf("%s: %+v", paths[i], got)
			}
		}
		askMove(w, `{"host":"n1"}`)
		finishMove(w)
		if rows := h.Ps(`filters={"status":["exited"]}`); len(rows) != 1 || !strings.HasPrefix(rows[0].Status, "Exited (7)") || rows[0].Ddocker.Node != "n1" {
			t.Errorf("after it has moved without running: %+v", rows)
		}
		h.Create("fresh", onN1(""))
		for query, want := range map[string][]string{
			`all=1&filters={"exited":["1","7"]}`: {"nb on n1"}, `limit=1&filters={"status":["exited"]}`: {"nb on n1"}, `filters={"status":["exited","created"],"exited":["7"]}`: {"nb on n1"},
			`all=1&filters={"exited":["0"]}`: nil, `filters={"exited":["7"]}`: nil, `all=1&filters={"exited":["7"],"name":["fresh"]}`: nil, `filters={"status":["created"]}`: {"fresh on n1"},
		} {
			apitest.WantList(t, query, apitest.FormatContainers(h.Ps(query)), want...)
		}
		h.Want(http.StatusOK, `"ExitCode":7`, wire.Get, "/containers/nb/json", "")
		h.Want(http.StatusOK, `"StatusCode":7`, wire.Post, "/containers/nb/wait", "")
		if got, ended := answers[3](); ended {
			t.Fatalf("it counts as removed: %+v", got)
		}
		h.Want(http.StatusNoContent, "", wire.Del, "/containers/nb", "")
		if _, ended := answers[3](); !ended {
			t.Error("it does not count as removed")
		}
	})
}

func TestAFailedStartOnTheTargetIsTold(t *testing.T) {
	withMoves(t, func(w *apitest.World, h *apitest.Host) {
		runNotebook(h, "")
		w.Hosts[1].Twin.Break(enginetest.Start, "no such device")
		askMove(w, `{"host":"n2"}`)
		if m := finishMove(w); m.Stage != protocol.MoveDone || m.Runs || !strings.Contains(m.Unstarted, "no such device") {
			t.Errorf("%+v", m)
		}
	})
}

func TestAStoppedContainerWaitsForAnyHost(t *testing.T) {
	withMoves(t, func(w *apitest.World, h *apitest.Host) {
		s := settings.Default()
		s.Stopped = settings.StoppedRests
		w.Configure(s)
		runNotebook(h, `"NanoCpus":2000000000`)
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/nb/stop?t=0", "")
		for _, host := range []string{"n1", "n2", "n3"} {
			w.CreatePinned("busy-"+host, host, 3)
		}
		wantRefusal(w, protocol.KindFull, `{"start":true}`)
		askMove(w, `{"wait":true,"start":true}`)
		start := askLater(h, wire.Post, "/containers/nb/start?ddocker.wait=&joined=1")
		h.Want(http.StatusOK, "n2 has 1 core free", wire.Get, protocol.PathQueue, "")
		h.Want(http.StatusOK, "moves with its files to the first host that has free resources", wire.Get, protocol.PathQueue, "")
		if why := h.Want(http.StatusOK, "It can run on any host", wire.Get, "/ddocker/why/nb", ""); strings.Contains(why.Body, `"Never"`) {
			t.Error(why.Body)
		}
		h.Want(http.StatusNoContent, "", wire.Del, "/containers/busy-n2", "")
		w.Propose(ledger.Command{Dispatch: &ledger.Dispatch{Placement: w.Placement("nb").ID, Candidates: []string{"id-n2"}}})
		m := finishMove(w)
		if got, _ := start(); got.Status != http.StatusNoContent || m.Host != "n2" || !m.Runs {
			t.Errorf("%+v, %+v", got, m)
		}
	})
}

func TestAMoveWarnsOfALogThatItCannotCopy(t *testing.T) {
	withMoves(t, func(w *apitest.World, h *apitest.Host) {
		runNotebook(h, `"LogConfig":{"Type":"journald"}`)
		for _, move := range []string{`"host":"n2"`, `"nanoCpus":1000000000`} {
			w.WantWords(strings.Join(askMove(w, `{"dryRun":true,`+move+`}`).Warnings, "\n"), "the log of nb is not copied", "journald")
		}
	})
}

func TestOnlyAnAdminMovesRightsThatAnAdminHasGiven(t *testing.T) {
	withMoves(t, func(w *apitest.World, h *apitest.Host) {
		w.As("bob", ledger.Member)
		h.Create("own", apitest.Busybox)
		w.As("alice", ledger.Admin)
		runNotebook(h, `"Privileged":true`)
		h.Want(http.StatusOK, "", wire.Post, protocol.PathChown+"?to=bob&kind=container&names=nb", "")
		w.As("bob", ledger.Member)
		wantRefusal(w, protocol.KindTied, `{}`, "only an admin can move it, because Privileged is not allowed for ordinary users")
		w.As("alice", ledger.Admin)
		if askMove(w, `{}`); !finishMove(w).Runs {
			t.Error("the container does not run after its move")
		}
	})
}

func TestAMoveToAnotherModelOfGPUNamesTheFlag(t *testing.T) {
	withMoves(t, func(w *apitest.World, h *apitest.Host) {
		w.PlugGPUs()
		h.Create("nb", onN1(`"DeviceRequests":[{"Count":1,"Capabilities":[["gpu"]],"Options":{"model":"TITAN"}}]`))

		wantRefusal(w, protocol.KindUnfit, `{"host":"n2"}`, "to take another model of GPU, add --gpus 1")
	})
}
