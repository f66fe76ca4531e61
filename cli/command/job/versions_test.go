package job_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/container"

	"ddocker/cli/clitest"
	"ddocker/protocol"
)

// choosingCluster chooses version 1 of the dataset that a create mounts, and warns of a later one.
func choosingCluster(t *testing.T) *clitest.Agent {
	jobs := clitest.NewStartCluster(t)
	g := clitest.NewAgent(t)
	g.Handle("/", &jobs.ServeMux)
	choose := func(w http.ResponseWriter, r *http.Request) {
		var body container.CreateRequest
		_ = json.NewDecoder(r.Body).Decode(&body) // an empty result fails the test
		name, target, _ := strings.Cut(body.Labels[protocol.LabelData], ":")
		warning := "dataset " + name + "@1 is not the latest"

		w.Header().Set(protocol.HeaderChosenData, url.PathEscape(name+"@1:"+target))
		w.Header().Set(protocol.HeaderDataWarning, url.PathEscape(warning))
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(container.CreateResponse{ID: "0123", Warnings: []string{warning}}) // the client judges the answer
	}
	g.HandleFunc("POST /containers/create", choose)
	g.HandleFunc("POST "+protocol.PathWhyNew, choose)
	return g
}

func TestEachCommandThatChoosesAVersionPrintsItOnce(t *testing.T) {
	g := choosingCluster(t)
	for _, line := range []string{
		"run -d --data model:/m img",
		"create -d --cpus 1 --ports 0 --name abc --data model:/m img",
		"submit --name fit --data model:/m img",
		"submit --name fit --dry-run --data model:/m img",
		"submit --name fit --each set=other,model --each seed=1..3 --data {set}:/m img train {seed}",
	} {
		for flag, lines := range map[string]int{" ": 1, " -q ": 0} {
			r := g.Types(t, strings.Replace(line, " ", flag, 1))
			isWarned := strings.Count(r.Stderr, "WARNING: dataset model@1 is not the latest\n") == 1
			if r.Code != 0 || !isWarned || strings.Count(r.Stderr, "Using dataset model@1 at /m.\n") != lines {
				t.Errorf("%s, with %q: %+v", line, flag, r)
			}
		}
	}
}

func TestASweepOverManyDatasetsNamesOnlyTheFirst(t *testing.T) {
	r := choosingCluster(t).Types(t, "submit --name fit --each n=1..50 --data set{n}:/m img")
	r.Wants(t, 0, "fit\n", "Using further datasets", "further datasets are not the latest")
	if lines := strings.Count(r.Stderr, "Using "); lines != protocol.MaxDataMounts+1 {
		t.Errorf("%d lines:\n%s", lines, r.Stderr)
	}
}

// clusterWithOldData has a job whose failed member mounts an old version of "set", and whose done member one of "other".
func clusterWithOldData(t *testing.T) *clitest.Agent {
	g := clitest.NewAgent(t)
	g.Answers("GET /ddocker/jobs/lr", http.StatusOK, `{"Name":"lr","Done":1,"Failed":1,"Members":[
		{"Name":"lr-1","State":"done","Datasets":[{"Dataset":"other@1","Newer":"other@2"},{"Dataset":"labels@4"}]},
		{"Name":"lr-2","State":"failed","Datasets":[{"Dataset":"set@1","Newer":"set@2"},{"Dataset":"labels@4"}]}]}`)
	g.Answers("POST /ddocker/queue/{name}/join", http.StatusNoContent, "")
	return g
}

func TestAJobShowsItsVersionsAndARetryNamesANewerOne(t *testing.T) {
	g := clusterWithOldData(t)
	clitest.WantWords(t, g.Types(t, "jobs lr").Stderr, "Job lr reads other@1 (other@2 is newer), labels@4, set@1 (set@2 is newer).")

	r := g.Types(t, "jobs retry lr")
	r.Wants(t, 0, "lr\n", `lr-2 keeps dataset set@1, although set@2 is newer. "ddocker jobs update --data set@2 lr-2"`)
	clitest.WantRealCommands(t, clitest.WholeTree(), r.Stderr)
	if strings.Count(r.Stderr, "WARNING") != 1 {
		t.Errorf("it warns of more:\n%s", r.Stderr)
	}
}

func TestAnUpdateOfAJobsDatasetsNamesEachOutcome(t *testing.T) {
	g := clusterWithOldData(t)
	g.HandleFunc("POST /ddocker/jobs/lr/update", func(w http.ResponseWriter, r *http.Request) {
		if r.FormValue(protocol.QueryData) == "other" {
			fmt.Fprint(w, `{"Data":{"Ended":["lr-1"]}}`)
			return
		}
		fmt.Fprint(w, `{"Data":{"Mounts":"set@2:/d","Switched":["lr-2"],"Started":["lr-3"],"Ended":["lr-1"]}}`)
	})

	g.Types(t, "jobs update --data set --data labels@4:/l --parallel 2 lr").Wants(t, 0, "lr\n",
		"Using dataset set@2 at /d.\nThat holds for lr-2", "Already started, and keeping their datasets: lr-3", "Done or lost, and keeping their datasets: lr-1", `"ddocker jobs retry lr"`)
	if !g.Received("POST /ddocker/jobs/lr/update?data=set&data=labels%404%3A%2Fl&parallel=2") {
		t.Errorf("it did %q", g.Changes())
	}
	g.Types(t, "jobs update --data other lr").Wants(t, 1, "", "the datasets of lr were not changed")
	g.Types(t, "jobs update --data= lr").Wants(t, 125, "", "--data is empty")
	g.Types(t, "jobs update --data set:d lr").Wants(t, 125, "", "absolute path")
}

func TestAnUpdateOfAContainerTakesDataAloneOrWithDockersFlags(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("POST /ddocker/containers/nb/data", http.StatusOK, `{"Data":{"Mounts":"set@2:/d","Switched":["nb"]}}`)
	g.Answers("POST /ddocker/containers/web/data", http.StatusOK, `{"Data":{"Started":["web"]}}`)
	g.Answers("POST /ddocker/containers/old/data", http.StatusNotFound, `{"message":"No such container: old"}`)
	g.Answers("POST /containers/{name}/update", http.StatusOK, `{}`)

	g.Types(t, "update --data set nb").Wants(t, 0, "nb\n", "Using dataset set@2 at /d.")
	g.Types(t, "container update --data set --cpus 2 web nb").Wants(t, 1, "nb\n", `"ddocker stop web"`)
	g.Types(t, "update --data set --cpus 2 old").Wants(t, 1, "", "No such container")
	g.Types(t, "update --cpus 2 plain").Wants(t, 0, "plain\n")

	want := "POST /ddocker/containers/nb/data?data=set POST /ddocker/containers/web/data?data=set POST /ddocker/containers/nb/data?data=set " +
		"POST /containers/nb/update POST /ddocker/containers/old/data?data=set POST /containers/plain/update"
	if got := strings.Join(g.Changes(), " "); got != want {
		t.Errorf("it did %s", got)
	}
}
