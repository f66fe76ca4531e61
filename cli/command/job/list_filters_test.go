package job_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"ddocker/cli/clitest"
	"ddocker/protocol"
)

func TestJobsAndMembersAreFiltered(t *testing.T) {
	g := clitest.SweepCluster(t)
	for flags, want := range map[string]string{
		"-f status=running": "lr", "-f state=failed": "lr new", "-f state=done": "old his", "-f state=ended -u ann": "old new",
		"-f state=queued -f state=done": "lr old his", "-f name=l": "lr old", "-f name=l*": "lr", "--since 1d": "lr new",
		"-f state=failed lr": "lr-2", "-f name=-3 lr": "lr-3",
	} {
		g.Types(t, "jobs -q "+flags).Wants(t, 0, strings.ReplaceAll(want, " ", "\n")+"\n")
	}
	for flags, want := range map[string]string{"-f state=fine": "use queued", "-f name=": "part of a name", "-f size=1": "by state=, name=", "--since 3": "12h"} {
		g.Types(t, "jobs "+flags).Wants(t, 125, "", want)
	}
}

func TestOnlyATerminalLeavesOutOlderJobs(t *testing.T) {
	var jobs []protocol.Job
	for i := range 40 {
		jobs = append(jobs, protocol.Job{Name: fmt.Sprint("fit", i), Done: 1, Own: new(i < 8), Ended: clitest.LongAgo.Add(time.Duration(i) * time.Hour)})
	}
	text, _ := json.Marshal(jobs)
	g := clitest.NewAgent(t)
	g.Answers("GET "+protocol.PathJobs, http.StatusOK, string(text))

	if got := g.ShowsOnTerminal(t, "jobs"); strings.Count(got, "fit") != 25 || !strings.Contains(got, "fit7 ") || !strings.Contains(got, `15 older jobs. "ddocker jobs -a"`) {
		t.Errorf("a terminal shows\n%s", got)
	}
	for _, got := range []string{g.Types(t, "jobs").Stdout, g.ShowsOnTerminal(t, "jobs", "-a"), g.ShowsOnTerminal(t, "jobs", "-q"), g.ShowsOnTerminal(t, "jobs", "--since", "2020-01")} {
		if strings.Count(got, "fit") != 40 || strings.Contains(got, "older") {
			t.Errorf("a complete list is\n%s", got)
		}
	}
}

func TestATerminalFoldsWhatSubmitsLeave(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("GET /images/json", http.StatusOK, `[{"RepoTags":["code.ddocker/ann:1"]},{"RepoTags":["code.ddocker/ann:2","ann/best:1"]}]`)
	g.Answers("GET "+protocol.PathDatasets, http.StatusOK, `[{"name":"ann1","version":1,"digest":"a"},{"name":"ann1","version":2,"digest":"b"},{"name":"ann1","version":3}]`)
	for line, rows := range map[string]int{"images": 1, "images -a": 3, "images code.ddocker/ann": 3, "dataset ls": 2, "dataset ls -a": 3, "dataset ls ann1": 3} {
		got, hint, _ := strings.Cut(g.ShowsOnTerminal(t, strings.Fields(line)...), `"ddocker dataset ls ann1:/"`)
		if (hint != "") != (line == "dataset ls ann1") {
			t.Errorf("%s advises %q", line, hint)
		}
		if strings.Count(got, "ann") != rows || strings.Contains(got, fmt.Sprint("Not shown: ", 3-rows)) != (rows < 3) {
			t.Errorf("%s shows\n%s", line, got)
		}
		if piped := g.Types(t, line); strings.Count(piped.Stdout, "ann") != 3 || piped.Stderr != "" {
			t.Errorf("%s prints %+v", line, piped)
		}
	}
}

func TestATerminalFoldsOutputsWithNamesOfTheirOwn(t *testing.T) {
	ready := protocol.DatasetContent{Digest: "a"}
	list := []protocol.Dataset{
		{Name: "uploaded", Version: 1, DatasetContent: ready},
		{Name: "rerun", Version: 1, Job: "first", DatasetContent: ready},
		{Name: "rerun", Version: 2, Job: "second"},
		{Name: "weights", Version: 1, Job: "download", DatasetContent: ready, Used: time.Now()},
		{Name: "mine", Version: 1, Job: "mine", Owner: "ann", DatasetContent: ready},
	}
	for i := range 30 {
		list = append(list, protocol.Dataset{Name: fmt.Sprint("fit", i), Version: 1, Job: "fit", DatasetContent: ready})
	}
	for i := range list {
		list[i].Created = clitest.LongAgo.Add(time.Duration(i) * time.Hour)
	}
	g := clitest.NewAgent(t)
	g.Answers("GET "+protocol.PathDatasets, http.StatusOK, clitest.AsJSON(list))
	g.Answers("GET "+protocol.PathAccount, http.StatusOK, `{"User":"ann"}`)

	got := g.ShowsOnTerminal(t, "dataset", "ls")
	for text, want := range map[string]int{"uploaded": 1, "rerun": 2, "weights": 1, "mine": 1, "fit10 ": 0, "fit11 ": 1, "fit29 ": 1, "Not shown: 11 ": 1} {
		if strings.Count(got, text) != want {
			t.Errorf("want %q %d times in\n%s", text, want, got)
		}
	}
	if piped := g.Types(t, "dataset ls").Stdout; strings.Count(piped, "fit") != 30 {
		t.Errorf("a pipe gets\n%s", piped)
	}
}

func TestOnlyCompleteListsAskForArchivedCode(t *testing.T) {
	g := clitest.NewAgent(t)
	g.HandleFunc("GET /images/json", func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, `[{"RepoTags":["asked-%t:1"]}]`, r.URL.Query().Has(protocol.QueryArchivedCode))
	})

	if got := g.ShowsOnTerminal(t, "images"); !strings.Contains(got, "asked-false") {
		t.Errorf("a terminal shows\n%s", got)
	}
	for _, got := range []string{g.Types(t, "images").Stdout, g.ShowsOnTerminal(t, "images", "-a"), g.ShowsOnTerminal(t, "images", "--format", "json")} {
		if !strings.Contains(got, "asked-true") {
			t.Errorf("a complete list is\n%s", got)
		}
	}
}

func TestAListOfJobsMayExceed64MiB(t *testing.T) {
	g := clitest.NewAgent(t)
	g.HandleFunc("GET "+protocol.PathJobs, func(w http.ResponseWriter, _ *http.Request) {
		padding := strings.Repeat(" ", 1<<20)
		fmt.Fprint(w, "[")
		for range 65 {
			fmt.Fprint(w, `{"Name":"fit"`, padding, "},")
		}
		fmt.Fprint(w, `{"Name":"last"}]`)
	})
	g.Types(t, "jobs -q").Wants(t, 0, strings.Repeat("fit\n", 65)+"last\n")
}

func TestAListOfJobsThatBreaksOffIsAnError(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("GET "+protocol.PathJobs, http.StatusOK, `[{"Name":"fit"}`)
	g.Types(t, "jobs -q").Wants(t, 1, "", "read the list of jobs")
}

func TestTabFindsAnOldMemberWithoutListingAllContainers(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("GET "+protocol.PathNow, http.StatusOK, `{"Admin":true,"OlderJobs":9,"Hosts":[{"Containers":[{"Name":"lr-notes"}]}]}`)
	g.ListsJobs([]protocol.Job{{Name: "lr", Members: []protocol.Member{{Name: "lr-1"}}}, {Name: "fit", Members: []protocol.Member{{Name: "fit"}}}})
	g.Types(t, "__completeNoDesc logs lr-").Wants(t, 0, "lr-notes\nlr-1\n:4\n", "")
}
