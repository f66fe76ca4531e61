package container_test

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"ddocker/cli"
	"ddocker/cli/clitest"
	"ddocker/cli/command"
	"ddocker/cli/command/container/moves"
	"ddocker/protocol"
)

const nbMove = "/ddocker/containers/nb/move"

var (
	nbPlan    = protocol.MovePlan{ID: 7, Name: "nb", From: "gpu2", To: "gpu3", Running: true, Bytes: 1200e6, Volumes: []string{"work"}}
	nbCopying = protocol.Move{ID: 7, Stage: protocol.MoveCopying, From: "gpu2", To: "gpu3", Host: "gpu2", Received: 812e6}
	nbArrived = protocol.Move{ID: 7, Stage: protocol.MoveDone, From: "gpu2", To: "gpu3", Host: "gpu3", Runs: true, GPUs: []protocol.NamedGPU{{Index: "1", Model: "A100"}}}
	nbBack    = protocol.Move{ID: 7, Stage: protocol.MoveFailed, From: "gpu2", To: "gpu3", Host: "gpu2", Runs: true, Why: "it was cancelled"}
)

// showsMoves answers the looks at nb's move with these, one after the other, and then with the last again.
func showsMoves(g *clitest.Agent, all ...protocol.Move) {
	var mu sync.Mutex
	g.HandleFunc("GET "+nbMove, func(w http.ResponseWriter, _ *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		if io.WriteString(w, clitest.AsJSON(all[0])); len(all) > 1 {
			all = all[1:]
		}
	})
}

func plansMoves(g *clitest.Agent) {
	g.Answers(protocol.PathPlan, http.StatusOK, `{"Effects":[{"Change":"moved","Kind":"container","Name":"nb"}]}`)
	g.HandleFunc("POST "+nbMove, func(w http.ResponseWriter, r *http.Request) {
		var asked protocol.MoveRequest
		plan := nbPlan
		if json.NewDecoder(r.Body).Decode(&asked); asked.DryRun || asked.Wait {
			plan.ID = 0
		}
		plan.Running = !asked.Start
		io.WriteString(w, clitest.AsJSON(plan))
	})
}

func TestMoveSaysWhatTravelsAndWhereItRuns(t *testing.T) {
	g := clitest.NewAgent(t)
	plansMoves(g)
	showsMoves(g, protocol.Move{}, nbCopying, protocol.Move{ID: 7, Stage: protocol.MoveSwitching}, nbArrived)
	got := g.Runs(t, "", "move", "--gpus", "1:A100", "--cpus", "1.5", "-m", "0", "nb", "gpu3")
	clitest.WantWords(t, got.Stdout, "nb moves from gpu2 to gpu3: 1.2GB of files (with volume work)\n", "only in memory is lost", "nb runs on gpu3 with GPU 1 (A100), after a pause of ")
	if got.Code != 0 || !strings.HasSuffix(got.Stderr, "nb: stopping to copy the last changes\n") {
		t.Errorf("%+v", got)
	}
	for line, want := range map[string]string{
		"--gpus 1:A100 --cpus 1.5 -m 0 nb gpu3": `{"host":"gpu3","nanoCpus":1500000000,"memory":0,"gpus":[{"count":1,"options":{"model":"A100"}}],"dryRun":true}`,
		"--gpus none nb":                        `{"gpus":[{}],"dryRun":true}`,
		"--type 2 nb":                           `{"type":"2","dryRun":true}`,
	} {
		clitest.WantWords(t, g.Runs(t, "", strings.Fields("move --dry-run "+line)...).Stdout, "nb would move from")
		var body json.RawMessage
		if g.Body(t, "POST "+nbMove, &body); string(body) != want {
			t.Errorf("%s: %s", line, body)
		}
	}
}

func TestMoveFailsIfTheContainerDoesNotRunOnItsTarget(t *testing.T) {
	unstarted := nbArrived
	unstarted.Runs, unstarted.Unstarted = false, "no such device"
	for want, end := range map[string]protocol.Move{
		"nb was not moved: it was cancelled. nb runs on gpu2":                        nbBack,
		"nb has arrived on gpu3 with its files, but did not start: no such device. ": unstarted,
	} {
		g := clitest.NewAgent(t)
		showsMoves(g, nbCopying, end)
		g.Runs(t, "", "move", "nb").Wants(t, 1, "nb is moving from gpu2 to gpu3. Ctrl-C cancels the move.\n", want)
		if len(g.Changes()) > 0 {
			t.Errorf("typed again, it asks for %q", g.Changes())
		}
	}
}

func TestMoveFailsIfAnotherOneFollowsItsFailure(t *testing.T) {
	g := clitest.NewAgent(t)
	showsMoves(g, nbCopying, protocol.Move{ID: 9, Stage: protocol.MoveCopying, From: "gpu2", To: "gpu4", Host: "gpu2"})
	g.Runs(t, "", "move", "nb", "gpu3").Wants(t, 1, "nb is moving from gpu2 to gpu3. Ctrl-C cancels the move.\n", "nb was not moved to gpu3")
}

func TestMoveStartsAfterTheMoveThatItFollows(t *testing.T) {
	g := clitest.NewAgent(t)
	early := nbCopying
	early.Early = true
	showsMoves(g, early, protocol.Move{ID: 7, Stage: protocol.MoveDone, Host: "gpu3"}, nbArrived)
	g.Answers("POST /containers/nb/start", http.StatusNoContent, "")
	got := g.Runs(t, "", "move", "--start", "nb")
	if clitest.WantWords(t, got.Stdout, "keeps running until the drain's deadline", "nb runs on gpu3"); got.Code != 0 || !g.Received("POST /containers/nb/start") {
		t.Errorf("%+v, %q", got, g.Changes())
	}
}

func TestAMoveNamesTheHostsThatItWaitsFor(t *testing.T) {
	var lines bytes.Buffer
	bar, waiting := moves.NewProgress(&lines, false, "nb", 0, true), nbCopying
	waiting.Silent = []string{"gpu2", "gpu3"}
	bar.Show(&waiting, clitest.LongAgo)
	if lines.String() != "nb: waiting for gpu2 and gpu3, which do not answer\n" || bar.IsStalled(clitest.LongAgo.Add(time.Second)) || !bar.IsStalled(clitest.LongAgo.Add(time.Hour)) {
		t.Errorf("%q", &lines)
	}
	if bar.Show(&nbCopying, clitest.LongAgo); bar.IsStalled(clitest.LongAgo.Add(time.Hour)) {
		t.Error("it gives up although the hosts are back")
	}
	g := clitest.NewAgent(t)
	showsMoves(g, protocol.Move{ID: 7, Stage: protocol.MoveSwitching, Silent: []string{"gpu3"}})
	g.Refuses("DELETE "+nbMove, protocol.KindConflict, "it has arrived")
	g.Runs(t, "", "move", "--cancel", "nb").Wants(t, 1, "", "Too late to cancel", "waiting for gpu3, which does not answer")
}

func TestAnInterruptCancelsAMove(t *testing.T) {
	for want, end := range map[string]protocol.Move{"The move is cancelled: nb runs on gpu2\n": nbBack, "Too late to cancel, the move is complete: nb runs on gpu3": nbArrived} {
		g := clitest.NewAgent(t)
		ctx, interrupt := context.WithCancel(t.Context())
		g.HandleFunc("GET "+nbMove, func(w http.ResponseWriter, r *http.Request) {
			now := nbCopying
			if g.Received("DELETE " + nbMove) {
				now = end
			} else if r.URL.Query().Has("stage") {
				interrupt()
			}
			io.WriteString(w, clitest.AsJSON(now))
		})
		g.Answers("DELETE "+nbMove, http.StatusNoContent, "")
		var out bytes.Buffer
		code := cli.Execute(ctx, command.Env{Args: []string{"-H", g.Socket, "move", "nb"}, Stdin: strings.NewReader(""), Stdout: &out, Stderr: &out, Getenv: func(string) string { return "" }})
		if clitest.WantWords(t, out.String(), want); code != 130 {
			t.Errorf("exit code %d", code)
		}
		interrupt()
	}
}

func TestTheProgressOfAMove(t *testing.T) {
	var screen, lines bytes.Buffer
	bar, plain := moves.NewProgress(&screen, true, "nb", 1200e6, true), moves.NewProgress(&lines, false, "nb", 1200e6, true)
	for seconds := range 12 {
		plain.Show(&nbCopying, clitest.LongAgo.Add(time.Duration(seconds)*time.Second))
	}
	bar.Show(&nbCopying, clitest.LongAgo)
	if screen.String() != "\r[====================>         ]  812MB/1.2GB\033[K" || lines.String() != "nb: 812MB/1.2GB\n" {
		t.Errorf("%q, %q", &screen, &lines)
	}
}

func TestStartGivesOneReasonOnce(t *testing.T) {
	const overQuota = "kim would have 4 GPUs"
	g := clitest.NewAgent(t)
	g.Refuses("POST /containers/nb/start", protocol.KindFull, overQuota)
	g.Refuses("POST "+nbMove, protocol.KindFull, overQuota)
	if got := g.Runs(t, "", "start", "--move", "nb"); got.Code != 1 || strings.Count(got.Stderr, overQuota) != 1 {
		t.Errorf("%+v", got)
	}
}

func TestStartAdvisesAMoveOnce(t *testing.T) {
	g := clitest.NewAgent(t)
	g.HandleFunc("POST /containers/nb/start", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set(protocol.HeaderRefusal, string(protocol.KindUnfit))
		http.Error(w, `volume work is in use: "ddocker start --move nb" starts the container on host gpu3`, http.StatusConflict)
	})
	plansMoves(g)
	if got := g.Runs(t, "", "start", "nb"); got.Code != 1 || strings.Count(got.Stderr, "--move") != 1 {
		t.Errorf("%+v", got)
	}
}

func TestStartOffersAHostWithCapacity(t *testing.T) {
	const full = "container nb cannot start on host gpu2"
	g := clitest.NewAgent(t)
	g.Refuses("POST /containers/nb/start", protocol.KindFull, full)
	plansMoves(g)
	showsMoves(g, nbArrived)
	g.Runs(t, "", "start", "nb").Wants(t, 1, "", full+`. gpu3 has enough free resources: "ddocker start --move nb" moves the container there (1.2GB). Add --wait to join the queue`)
	g.Runs(t, "", "start", "--move", "nb").Wants(t, 0, "nb\n", "nb moves from gpu2 to gpu3", "nb runs on gpu3")
	u := g.SitsDown(t, "start", "nb")
	u.WaitsFor("gpu3 has enough free resources. Move the container there (1.2GB)? (default: yes): ")
	u.Types("\n")
	u.WaitsFor("nb runs on gpu3")
	u.LeavesWith(0)
	var asked protocol.MoveRequest
	if g.Body(t, "POST "+nbMove, &asked); asked.Host != "gpu3" || !asked.Start || asked.DryRun {
		t.Errorf("%+v", asked)
	}
}

func TestStartOnADrainedHostAsksOnlyAPerson(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("POST /containers/nb/start", http.StatusNoContent, "")
	plansMoves(g)
	showsMoves(g, protocol.Move{Host: "gpu2", Drained: true})
	if g.Runs(t, "", "start", "nb").Wants(t, 0, "nb\n"); !slices.Equal(g.Changes(), []string{"POST /containers/nb/start"}) {
		t.Errorf("a script has asked for %q", g.Changes())
	}
	u := g.SitsDown(t, "start", "nb")
	u.WaitsFor("nb is on gpu2, which is drained.")
	u.WaitsFor("(default: yes): ")
	u.Types("no\n")
	u.LeavesWith(0)
	g.Runs(t, "", "start", "--wait", "--move", "nb").Wants(t, 0, "nb\n", "nb is queued for any host")
	if got := g.Changes()[1:]; !slices.Equal(got, []string{"POST " + nbMove, "POST /containers/nb/start", "POST " + nbMove + "?ddocker.wait=", "POST /containers/nb/start?ddocker.wait=&joined=1"}) {
		t.Errorf("%q", got)
	}
}

func TestMoveFailsIfTheContainerExitsWhileItIsWatched(t *testing.T) {
	watched, dead := nbArrived, nbArrived
	watched.Watched = true
	dead.Runs, dead.Unstarted = false, "it exited with code 3"
	g := clitest.NewAgent(t)
	showsMoves(g, nbCopying, watched, dead)
	g.Runs(t, "", "move", "nb").Wants(t, 1, "nb is moving from gpu2 to gpu3. Ctrl-C cancels the move.\n", "it exited with code 3")
}
