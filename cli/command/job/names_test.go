package job_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"ddocker/cli/clitest"
	"ddocker/protocol"
)

// namesCluster has the same sweep under four names. A container is called "both", and the ID of another begins with "ab".
func namesCluster(t *testing.T) *clitest.Agent {
	g := clitest.NewAgent(t)
	g.Answers("GET "+protocol.PathJobs, http.StatusOK, `[{"Name":"lr"}]`)
	g.Answers("GET /ddocker/jobs/{name}", http.StatusNotFound, `{"message":"No such job"}`)
	var looks atomic.Int32
	for _, name := range []string{"lr", "ab", "both", "list"} {
		g.HandleFunc("GET /ddocker/jobs/"+name, func(w http.ResponseWriter, r *http.Request) {
			job := protocol.Job{Name: name, Failed: 1, Runs: 1, Waits: 1, Members: []protocol.Member{
				{Name: "lr-1", ID: "1", Index: 1, State: protocol.JobFailed}, {Name: "lr-2", ID: "2", Index: 2, State: protocol.JobRuns}, {Name: "lr-3", ID: "3", Index: 3, State: protocol.JobWaits},
			}}
			if looks.Add(1) > 3 {
				job.Runs, job.Waits, job.Done, job.Members[1].State, job.Members[2].State = 0, 0, 2, protocol.JobDone, protocol.JobDone
			}
			fmt.Fprint(w, clitest.AsJSON(job))
		})
	}
	container := func(w http.ResponseWriter, r *http.Request) {
		name := r.PathValue("name")
		switch {
		case name == "lr":
			w.Header().Set("Content-Type", "application/json")
			w.WriteHeader(http.StatusNotFound)
			fmt.Fprint(w, `{"message":"No such container: lr"}`)
		case r.Method != http.MethodGet:
			w.WriteHeader(http.StatusNoContent)
		case r.PathValue("verb") == "json":
			fmt.Fprint(w, `{"Name":"/other","Config":{"Tty":true,"Labels":{"ddocker.job":"lr"}}}`)
		case r.PathValue("verb") == "":
			fmt.Fprint(w, clitest.AsJSON(protocol.Explanation{Name: name, Wants: "1 GPU", Says: "It is queued."}))
		case r.FormValue("since") == "":
			fmt.Fprintf(w, "2020-01-01T00:00:00Z this is %s\n", name)
		}
	}
	for _, route := range []string{"/containers/{name}/{verb}", "/containers/{name}", "/ddocker/why/{name}", "/ddocker/queue/{name}/join"} {
		g.HandleFunc(route, container)
	}
	return g
}

func TestTheNamesOfSweepsAndMembersLeadSomewhere(t *testing.T) {
	const logs = "lr-1 | this is lr-1\nlr-2 | this is lr-2\n"
	stops := []string{"POST /containers/3/stop", "POST /containers/2/stop"}
	for _, c := range []struct {
		line    string
		code    int
		says    string
		changes []string
	}{
		{"logs lr", 0, logs, nil},
		{"jobs logs lr", 0, logs, nil},
		{"logs -f lr", 0, logs + "lr-3 | this is lr-3\n", nil},
		{"logs -t lr", 0, "lr-1 | 2020-01-01T00:00:00Z this is lr-1\n", nil},
		{"jobs logs -f lr", 125, `use "ddocker logs [OPTIONS] NAME"`, nil},
		{"why lr", 0, "Job lr has 3 members: 1 queued, 1 running, 1 failed. \"ddocker jobs lr\" lists them.\nlr-3 wants 1 GPU.", nil},
		{"stop lr", 0, "lr\n", append([]string{"POST /containers/lr/stop"}, stops...)},
		{"stop ab", 0, "ab\n", stops},
		{"stop both", 0, "both\n", []string{"POST /containers/both/stop"}},
		{"jobs cancel lr", 0, "lr\n", stops},
		{"jobs cancel lr --mine", 125, "takes no options", nil},
		{"rm lr", 1, `nothing was removed: stop them first with "ddocker jobs stop lr"`, []string{"DELETE /containers/lr"}},
		{"kill lr", 1, `"ddocker jobs stop lr"`, []string{"POST /containers/lr/kill"}},
		{"cp lr:/x rm", 1, `"ddocker jobs lr" lists them`, nil},
		{"diff lr", 1, "lr is a job. Name one of its members, such as lr-1.", nil},
		{"jobs retry lr-1", 0, "Queued 1 member of job lr again.", []string{"POST /ddocker/queue/lr-1/join"}},
		{"jobs rm lr-1", 1, `remove it with "ddocker rm lr-1", or the whole job with "ddocker jobs rm lr"`, nil},
		{"jobs ls -q", 0, "lr\n", nil},
		{"jobs list -q", 0, "lr-1\nlr-2\nlr-3\n", nil},
		{"jobs list lr -q", 0, "lr-1\nlr-2\nlr-3\n", nil},
		{"jobs cancel", 1, "name a job: ddocker jobs cancel NAME", nil},
		{"jobs describe lr", 1, `"ddocker jobs lr"`, nil},
	} {
		g := namesCluster(t)
		got := g.Runs(t, "", strings.Fields(c.line)...)
		if got.Code != c.code || !strings.Contains(got.Stdout+got.Stderr, c.says) || !slices.Equal(g.Changes(), c.changes) {
			t.Errorf("%s did %q: %+v", c.line, g.Changes(), got)
		}
	}
}

func TestASweepWithOneMemberLeftIsStillAWholeJob(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("GET /ddocker/jobs/lr", http.StatusOK, `{"Name":"lr","Done":2,"Missing":1,"Members":[{"Name":"lr-2","Index":2,"State":"done"}]}`)
	g.Answers("POST "+protocol.FillPath(protocol.PathJobShare, "lr"), http.StatusOK, `{}`)

	if got := g.Runs(t, "", "jobs", "share", "lr"); got.Code != 0 {
		t.Errorf("got %+v", got)
	}
}

func TestAJobWhoseNameLooksLikeAnIDIsExplainedWithoutItsHost(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("GET /ddocker/jobs/add", http.StatusOK, `{"Name":"add","Waits":1,"Members":[{"Name":"add","State":"waits"}]}`)
	g.Answers("GET /containers/add/json", http.StatusServiceUnavailable, `{"message":"host h3 does not answer"}`)
	g.Answers("GET /ddocker/why/add", http.StatusOK, clitest.AsJSON(protocol.Explanation{Name: "add", Says: "It runs after dd."}))
	if r := g.Runs(t, "", "why", "add"); !strings.Contains(r.Stdout, "It runs after dd.") {
		t.Errorf("got %+v", r)
	}
}
