package job_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"ddocker/cli/clitest"
	"ddocker/protocol"
)

// sweepOf returns an agent with the job lr. Its members have results only if they are asked for.
func sweepOf(t *testing.T, members ...protocol.Member) *clitest.Agent {
	g := clitest.NewAgent(t)
	g.HandleFunc("/ddocker/jobs/lr", func(w http.ResponseWriter, r *http.Request) {
		job := protocol.Job{Name: "lr"}
		for i, m := range members {
			m.Name, m.Index, m.Host = protocol.MemberName("lr", i+1), i+1, "h1"
			if r.FormValue(protocol.QueryResults) == "" {
				m.Metrics, m.IsUnread, m.LastLine = nil, false, ""
			}
			if r.FormValue(protocol.QueryDetails) == "" {
				m.ReadOnlyData = ""
			}
			if job.Members = append(job.Members, m); m.State == protocol.JobFailed {
				job.Failed++
			} else {
				job.Done++
			}
		}
		fmt.Fprint(w, clitest.AsJSON(job))
	})
	return g
}

// doneWith returns a member that is done. Its metrics are written like its values.
func doneWith(values, metrics string) protocol.Member {
	m := protocol.Member{State: protocol.JobDone, Values: values, LastLine: "{...}"}
	for name, value := range protocol.ParseValues(metrics) {
		m.Metrics = append(m.Metrics, protocol.Metric{Name: name, Value: value})
	}
	return m
}

func mixedSweep(t *testing.T) *clitest.Agent {
	return sweepOf(t,
		doneWith("lr=0.1 opt=sgd", "loss=NaN acc=0.10"),
		doneWith("lr=1e-3 opt=Lion", "loss=10 acc=0.90"),
		protocol.Member{State: protocol.JobFailed, ExitCode: new(1), Values: "lr=auto opt=adam", LastLine: "KeyError: 'lr'"},
		doneWith("lr=0.01 opt=adam", "acc=0.9 loss=9e-1"),
	)
}

func TestASweepEndsInATable(t *testing.T) {
	g := mixedSweep(t)
	g.Runs(t, "", "jobs", "--results", "lr").Wants(t, 0, `NAME   lr     opt    STATE    loss   acc    LAST LINE
lr-1   0.1    sgd    done     NaN    0.10   -
lr-2   1e-3   Lion   done     10     0.90   -
lr-3   auto   adam   failed   -      -      KeyError: 'lr'
lr-4   0.01   adam   done     9e-1   0.9    -
`)
	g.Runs(t, "", "jobs", "--format", "csv", "--sort", "loss", "-f", "state=failed", "lr").Wants(t, 0, "NAME,lr,opt,STATE,loss,acc,LAST LINE\nlr-3,auto,adam,failed,,,KeyError: 'lr'\n")
	g.Runs(t, "", "jobs", "--results", "--format", "{{.Metrics.loss}};{{json .Metrics}}", "lr").Wants(t, 0,
		`NaN;{"acc":0.10,"loss":"NaN"}`+"\n"+`10;{"acc":0.90,"loss":10}`+"\n"+`;{"acc":null,"loss":null}`+"\n"+`9e-1;{"acc":0.9,"loss":9e-1}`+"\n")
	g.Runs(t, "", "jobs", "--results", "--format", `table {{.Name}}\t{{.SweptValues.lr}}\t{{.Metrics.acc}}`, "-f", "name=lr-2", "lr").Wants(t, 0, "NAME   lr     acc\nlr-2   1e-3   0.90\n")
	clitest.WantWords(t, g.Runs(t, "", "jobs", "--results", "--format", "json", "lr").Stdout, `{"Name":"lr-1",`, `"Metrics":{"acc":0.9,"loss":9e-1},"IsUnread":false}`)
}

func TestResultsAreSortedByAnyColumn(t *testing.T) {
	g := mixedSweep(t)
	for column, want := range map[string]string{
		"loss": "4213", "-LOSS": "2413", "acc": "1243", "-acc": "2413", "lr": "2413", "-lr": "1423", "opt": "3421", "-state": "3124", "-name": "4321", "last line": "3124",
	} {
		got := g.Runs(t, "", "jobs", "-q", "--sort", column, "lr")
		if order := strings.NewReplacer("lr-", "", "\n", "").Replace(got.Stdout); order != want || got.Stderr != "" {
			t.Errorf("by %s: %+v, want %s", column, got, want)
		}
	}
	g.Runs(t, "", "jobs", "--sort", "-los", "lr").Wants(t, 1, "", `no column "los"`, "NAME, lr, opt, STATE, loss, acc, LAST LINE")
	g.Runs(t, "", "jobs", "--sort", "", "lr").Wants(t, 125, "", "name a column")

	g = sweepOf(t, append(make([]protocol.Member, 8), doneWith("", "-logp=2 a=1 A=2"), doneWith("", "-logp=1 a=2 A=1"))...)
	for column, want := range map[string]string{"name": "lr-1\nlr-2\n", "-logp": "lr-10\n", "--logp": "lr-9\n", "a": "lr-9\n", "A": "lr-10\n"} {
		if got := g.Runs(t, "", "jobs", "-q", "--sort", column, "lr"); !strings.HasPrefix(got.Stdout, want) {
			t.Errorf("by %s: %+v", column, got)
		}
	}
}

// trials returns an agent with two runs of the caller, and a shared and a private one of a colleague.
func trials(t *testing.T) *clitest.Agent {
	g := clitest.NewAgent(t)
	var jobs []protocol.Job
	for i, name := range []string{"trial.1", "trial", "trial-shared", "trial-private"} {
		m := doneWith("", fmt.Sprint("loss=", 4-i))
		m.Name, m.ID = name, name
		job := protocol.Job{Name: name, Own: new(i < 2), Shared: i == 2, Done: 1, Members: []protocol.Member{m}}
		jobs = append(jobs, job)

		g.HandleFunc("/ddocker/jobs/"+name, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, clitest.AsJSON(job)) })
		g.HandleFunc("/containers/"+name+"/json", func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprint(w, clitest.AsJSON(map[string]protocol.MemberConfig{"Config": {
				Cmd: []string{"train", "--seed", fmt.Sprint(i), "--wd", fmt.Sprint(i / 2), "--key", "hf_" + name},
				Env: []string{"KEY=hf_" + name, new(protocol.Submission).Variable()}, Labels: map[string]string{protocol.LabelSecrets: "KEY"},
			}}))
		})
	}
	g.HandleFunc("/ddocker/jobs", func(w http.ResponseWriter, r *http.Request) {
		q, _ := protocol.ParseJobQuery(r.URL.Query()) // it has only names
		fmt.Fprint(w, clitest.AsJSON(slices.DeleteFunc(slices.Clone(jobs), func(j protocol.Job) bool { return !q.SelectsName(j.Name) })))
	})
	return g
}

func TestOneTableCoversTheJobsOfAPattern(t *testing.T) {
	g := trials(t)
	const csv = "NAME,seed,wd,STATE,loss,LAST LINE\ntrial-shared,2,1,done,2,\ntrial,1,0,done,3,\ntrial.1,0,0,done,4,\n"
	g.Runs(t, "", "jobs", "--sort", "loss", "--format", "csv", "trial*").Wants(t, 0, csv)
	g.Runs(t, "", "jobs", "ls", "--sort", "loss", "--format", "csv", "trial", "trial.?", "trial*", "trial").Wants(t, 0, csv)
	g.Runs(t, "", "jobs", "--sort", "-wd", "--format", "table {{.Name}}\t{{.Settings.wd}}", "trial", "trial-s*").Wants(t, 0, "NAME           wd\ntrial-shared   1\ntrial          0\n")
	g.Runs(t, "", "jobs", "-q", "trial*").Wants(t, 0, "trial.1\ntrial\ntrial-shared\n")
	g.Runs(t, "", "jobs", "-q", "--sort", "loss", "trial-p*", "trial").Wants(t, 1, "trial\n", `no job that is yours or shared matches "trial-p*"`)
}

func TestMeansAreTheSameInEachFormat(t *testing.T) {
	g := trials(t)
	mean := func(format string) clitest.Result {
		return g.Runs(t, "", "jobs", "--mean", "seed", "--sort", "-loss", "--format", format, "trial*")
	}
	mean("table").Wants(t, 0, `NAME            wd   STATE   N   loss   loss.std
trial.1,trial   0    done    2   3.5    0.707107
trial-shared    1    done    1   2      -
`)
	mean("csv").Wants(t, 0, "NAME,wd,STATE,N,loss,loss.std\n\"trial.1,trial\",0,done,2,3.5,0.707107\ntrial-shared,1,done,1,2,\n")
	clitest.WantWords(t, mean("json").Stdout, `"Members":["trial.1","trial"],"N":2,"IsPartial":false,"Settings":{"wd":"0"},"Metrics":{"loss":3.5},"Spreads":{"loss":0.707107}}`)
	g.Runs(t, "", "jobs", "--mean", "seed,wd", "--format", "{{.N}} {{.Metrics.loss}}", "trial*").Wants(t, 0, "3 3\n")
	g.Runs(t, "", "jobs", "--mean", "sed", "trial*").Wants(t, 1, "", "differ in seed, wd")
}

func TestColumnsOfOneNameAllSurvive(t *testing.T) {
	g := sweepOf(t, doneWith("lr=1 name=a", "lr=4 state=5 metric.lr=6"), doneWith("lr=2 name=b", "lr=3"))
	g.Runs(t, "", "jobs", "--format", "csv", "--sort", "metric.lr", "lr").Wants(t, 0,
		"NAME,lr,value.name,STATE,metric.lr,metric.state,metric.metric.lr,LAST LINE\nlr-2,2,b,done,3,,,\nlr-1,1,a,done,4,5,6,\n")
}

func TestASpreadsheetTakesNoResultForAFormula(t *testing.T) {
	g := sweepOf(t, doneWith("x=-1e-3", "@a=-2"), protocol.Member{State: protocol.JobDone, Values: "x=-1+1", LastLine: `=A1, "b"`})
	g.Runs(t, "", "jobs", "--format", "csv", "lr").Wants(t, 0, "NAME,x,STATE,'@a,LAST LINE\nlr-1,-1e-3,done,-2,\nlr-2,'-1+1,done,,\"'=A1, \"\"b\"\"\"\n")
}

func TestResultsAreNeverMissingInSilence(t *testing.T) {
	g := sweepOf(t, protocol.Member{State: protocol.JobDone, IsUnread: true}, doneWith("", "loss=1"))
	g.Runs(t, "", "jobs", "-q", "--sort", "loss", "lr").Wants(t, 1, "lr-2\nlr-1\n", "the results of lr-1 are missing", "on h1")
	g.Runs(t, "", "jobs", "--results").Wants(t, 125, "", "need the name of a job")
}

func TestATerminalShowsTheResultsThatFit(t *testing.T) {
	var metrics string
	for i := range 12 {
		metrics += fmt.Sprintf("metric%d=0.12345678901234 ", i)
	}
	g := sweepOf(t, doneWith("lr=0.123456789", "step=1234567 "+metrics), protocol.Member{State: protocol.JobFailed, Values: "lr=2", LastLine: "RuntimeError: CUDA error: device-side assert triggered"})
	const want = `NAME  lr           STATE   step     metric0  metric1  metric11  LAST LINE
lr-1  0.123456789  done    1234567  0.12346  0.12346  0.12346
lr-2  2            failed  -        -        -        -
    RuntimeError: CUDA error: device-side assert triggered
Too narrow for metric2, metric3, metric4, metric5, metric6 and 4 more: add --no-trunc or --format csv.
`
	if got := g.ShowsOnTerminal(t, "jobs", "--sort", "metric11", "lr"); strings.Join(strings.Fields(got), " ") != strings.Join(strings.Fields(want), " ") || strings.Count(got, "\n") != 5 {
		t.Errorf("got\n%s", got)
	}
	clitest.WantWords(t, g.ShowsOnTerminal(t, "jobs", "--results", "--no-trunc", "lr"), "metric7", "0.12345678901234")

	g = sweepOf(t, doneWith("lr=1", "loss=0.12345678901234"), doneWith("lr=2", "loss=1"))
	if got := g.ShowsOnTerminal(t, "jobs", "--results", "lr"); got != "NAME   lr   STATE   loss\nlr-1   1    done    0.12345678901234\nlr-2   2    done    1\n" {
		t.Errorf("got\n%s", got)
	}
	clitest.WantWords(t, g.ShowsOnTerminal(t, "jobs", "lr"), "VALUES", `"ddocker jobs --results lr"`)
}

func TestAFailureOnReadOnlyDataNamesTheWayOut(t *testing.T) {
	failedOn := func(data string) protocol.Member {
		return protocol.Member{State: protocol.JobFailed, ExitCode: new(1), ReadOnlyData: data}
	}
	for want, g := range map[string]*clitest.Agent{
		"  ddocker jobs update --data pets@2:/data:scratch --data 'db@1:/my db:scratch' lr\n  ddocker jobs retry lr\n": sweepOf(t, failedOn("pets@2:/data,db@1:/my db"), failedOn("pets@2:/data,db@1:/my db")),
		"  ddocker jobs update --data cats@1:/data:scratch lr-1\n  ddocker jobs retry lr-1\n":                          sweepOf(t, failedOn("cats@1:/data"), failedOn("dogs@1:/data")),
	} {
		for _, line := range []string{"jobs lr", "jobs --results lr", "jobs wait lr"} {
			if got := g.Types(t, line); !strings.Contains(got.Stderr, want) || strings.Count(got.Stderr, "thrown away") != 1 {
				t.Errorf("%s: %+v", line, got)
			}
		}
		g.Runs(t, "", "jobs", "-q", "lr").Wants(t, 0, "lr-1\nlr-2\n")
	}
}

func TestAFollowedSubmitNamesReadOnlyData(t *testing.T) {
	g := clitest.NewJobCluster(t)
	g.HandleFunc("GET /ddocker/jobs/fit", func(w http.ResponseWriter, r *http.Request) {
		if len(g.Members("")) == 0 {
			w.WriteHeader(http.StatusNotFound)
			return
		}
		m := protocol.Member{Name: "fit", State: protocol.JobFailed, ExitCode: new(3)}
		if r.FormValue(protocol.QueryDetails) != "" {
			m.ReadOnlyData = "pets@1:/data"
		}
		fmt.Fprint(w, clitest.AsJSON(protocol.Job{Name: "fit", Failed: 1, Members: []protocol.Member{m}}))
	})
	if got := g.Submits(t, "--follow --name fit img"); got.Code != 3 || !strings.Contains(got.Stderr, "ddocker jobs update --data pets@1:/data:scratch fit\n") {
		t.Errorf("%+v", got)
	}
}

func TestATerminalKeepsTheSortedMeanWithItsSpread(t *testing.T) {
	var members []protocol.Member
	for seed := range 30 {
		members = append(members, doneWith(fmt.Sprint("seed=", seed), fmt.Sprintf("a=%[1]d b=%[1]d c=%[1]d d=%[1]d loss=%[1]d", seed)))
		members[seed].ID = "c"
	}
	g := sweepOf(t, members...)
	g.HandleFunc("/containers/{name}/json", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, `{"Config":{"Cmd":["train"]}}`) })
	got := g.ShowsOnTerminal(t, "jobs", "--mean", "seed", "--sort", "loss", "lr")
	clitest.WantWords(t, strings.Join(strings.Fields(got), " "), "loss loss.std", "done 30 14.5 8.8034", "Too narrow for")
}
