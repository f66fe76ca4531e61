package job_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/container"

	"ddocker/cli/clitest"
	"ddocker/cli/command/image"
	"ddocker/cli/command/job"
	"ddocker/protocol"
	"ddocker/test/require"
)

func TestSubmitSaysThatAJobWaitsForItsVolume(t *testing.T) {
	g := clitest.NewJobCluster(t)
	g.Warnings = []string{"volume data moves from host gpu1 to host gpu2"}
	g.HandleFunc("GET "+protocol.FillPath(protocol.PathMove, "fit"), func(w http.ResponseWriter, _ *http.Request) {
		json.NewEncoder(w).Encode(protocol.Move{Fetches: true})
	})
	g.Submits(t, "--name fit --no-code -v data:/d img true").Wants(t, 0, "fit\n", "Job fit starts when its volumes have arrived.\n")
	g.Submits(t, "--name prep --no-code img true").Wants(t, 0, "prep\n", "Job prep is running.\n")
}

func TestSubmitMakesAMemberForEachCombination(t *testing.T) {
	g := clitest.NewJobCluster(t)
	g.Submits(t, "--name prep --no-code img true").Wants(t, 0, "prep\n", "Job prep is running.\n")
	g.Submits(t, "--name lr --after prep --retries 2 --parallel 3 --gpus 1 --secret KEY -e LR={lr} -w src --each lr=a,b --each seed=1..250 img train {seed}").
		Wants(t, 0, "lr\n", "Sent 1 file, 3 B.\nJob lr has 500 members: 1 running, 499 queued.\n")
	all := g.Members("")
	got := all[protocol.MemberName("lr", 252)]
	delete(got.Labels, protocol.LabelSubmit)
	if got.Labels[protocol.LabelJobDirHash] == "" {
		t.Error("the directory has no hash")
	}
	delete(got.Labels, protocol.LabelJobDirHash)
	const submission = `DDOCKER_SUBMISSION={"Flags":[{"Name":"after","Value":"prep"},{"Name":"retries","Value":"2"},{"Name":"parallel","Value":"3"},` +
		`{"Name":"gpus","Value":"1"},{"Name":"workdir","Value":"src"},{"Name":"secret","Value":"KEY"},{"Name":"each","Value":"lr=a,b"},` +
		`{"Name":"each","Value":"seed=1..250"},{"Name":"env","Value":"LR={lr}"}],"Command":["train","{seed}"]}`
	want := container.Config{
		Image: got.Image, Cmd: []string{"train", "2"}, Env: []string{"KEY={lr}", "LR=b", "PYTHONUNBUFFERED=1",
			"SLURM_ARRAY_TASK_ID=252", "SLURM_ARRAY_TASK_COUNT=500", "SLURM_ARRAY_TASK_MIN=1", "SLURM_ARRAY_TASK_MAX=500", "SLURM_ARRAY_TASK_STEP=1", submission},
		WorkingDir: "/workspace/src", Volumes: got.Volumes,
		Labels: map[string]string{protocol.LabelJob: "lr", protocol.LabelJobIndex: "252", protocol.LabelSweepSize: "500", protocol.LabelJobValues: "lr=b seed=2", protocol.LabelJobAfter: "prep",
			protocol.LabelJobDir: "proj", protocol.LabelJobRetries: "2", protocol.LabelJobParallel: "3", protocol.LabelWait: "", protocol.LabelPorts: "0", protocol.LabelSecrets: "KEY",
			protocol.LabelCodeBase: "img", protocol.LabelCodeBaseID: ""},
	}
	if len(all) != 1+protocol.MaxMembers || !reflect.DeepEqual(*got.Config, want) || !image.IsCodeImage(got.Image) || len(got.HostConfig.DeviceRequests) != 1 {
		t.Errorf("%d members; one has\n%+v, want\n%+v", len(all), *got.Config, want)
	}
	if prep := all["prep"]; prep.Image != "img" || prep.WorkingDir != "" {
		t.Errorf("without code: %+v", prep.Config)
	}
	if changes := g.Changes(); len(changes) != len(all) {
		t.Errorf("%d requests for %d members", len(changes), len(all))
	}
}

func TestASecondSubmitAddsOnlyWhatIsMissing(t *testing.T) {
	const line = "--name lr --each n=1..30 img train {n}"
	g := clitest.NewJobCluster(t)
	g.Members("lr-5")
	g.Submits(t, line).Wants(t, 125, "", "of its 30 members. To add the others, repeat the command with --name lr", "Error: lr-5 is taken")
	g.Members("")
	for _, other := range []string{line + " more", strings.Replace(line, "30", "31", 1), "-e A=1 " + line} {
		g.Submits(t, other).Wants(t, 125, "", "Error: job lr exists, with another command, other flags or other values")
	}
	os.WriteFile("train.py", []byte("two"), 0o666)
	g.Submits(t, line).Wants(t, 125, "", "Error: job lr exists, with other files")
	require.NoError(t, os.WriteFile("train.py", []byte("one"), 0o666))
	g.Submits(t, line).Wants(t, 0, "lr\n", "of its 30 members")
	if all := g.Members(""); len(all) != 30 || all["lr-5"].Image != all["lr-1"].Image {
		t.Errorf("%d members, with the images %s and %s", len(all), all["lr-1"].Image, all["lr-5"].Image)
	}
	g.Submits(t, line).Wants(t, 0, "lr\n", "no more were added")
	require.NoError(t, os.WriteFile("train.py", []byte("two"), 0o666))
	g.Submits(t, line).Wants(t, 125, "", "Error: job lr exists, with other files")
}

func TestAJobWithoutANameIsNewUnlessItWasInterrupted(t *testing.T) {
	const line = "--each n=1..3 img train {n}"
	g := clitest.NewJobCluster(t)
	name := strings.TrimSpace(g.Submits(t, line).Stdout)
	g.Members(name + ".2-2")
	g.Submits(t, line).Wants(t, 125, "", "--name "+name+".2. To stop")
	g.Members("")
	g.Submits(t, line).Wants(t, 0, name+".2\n", "had")
	os.WriteFile("train.py", []byte("two"), 0o666)
	if other := g.Submits(t, line).Stdout; !strings.HasPrefix(name, "proj_") || strings.HasPrefix(other, name) || len(g.Members("")) != 9 {
		t.Errorf("the names are %q and %q", name, other)
	}
}

func TestSubmitNeverTakesTheJobOfAnotherUser(t *testing.T) {
	g := clitest.NewJobCluster(t)
	lines := []string{"--name one img train", "--name lr --each n=1..3 img train {n}"}
	for _, line := range lines {
		g.Submits(t, line)
	}
	const unnamed = "--each n=1..2 img train {n}"
	first := strings.TrimSpace(g.Submits(t, unnamed).Stdout)
	g.Mu.Lock()
	g.Owner = protocol.Job{User: "ann", Own: new(false)}
	delete(g.Made, "lr-3")
	delete(g.Made, first+"-2")
	g.Mu.Unlock()
	for _, line := range append(lines, "--after one img report") {
		g.Submits(t, line).Wants(t, 125, "", "belongs to ann")
	}
	g.Submits(t, unnamed).Wants(t, 0, first+".2\n", "has 2 members")
	if got := g.Runs(t, "", "jobs").Stdout; !strings.Contains(got, "ann") {
		t.Errorf("jobs prints %s", got)
	}
}

func TestSubmitRefusesBeforeItSendsAnything(t *testing.T) {
	g := clitest.NewJobCluster(t)
	for flags, want := range map[string]string{
		"--each n=0..500": "at most 500 members", "--after none": `there is no job "none"`, "--name a/b": "invalid --name", "--name retry": "is a command",
		"--retries 101": "at most 100", "--retries -1": "invalid argument", "--rm": "cannot have --rm", "--restart always": "--retries N", "--cidfile id": "cannot have --cidfile",
		"--code nowhere": "find the directory", "--dry-run -m 32": "add a unit", "--each model=a,b -e TAG={modle}": "would not reach the program",
		"--time-limit +6h": "without the +", "--time +1h": "without the +",
	} {
		g.Submits(t, flags+" img:1 true").Wants(t, 125, "", want)
	}
	g.Agent.Mu.Lock()
	asked := slices.DeleteFunc(slices.Clone(g.Asked), func(request string) bool { return request == "GET "+protocol.PathSettings })
	if !slices.Equal(asked, []string{"GET /ddocker/jobs?by-name=1&name=&name=none"}) {
		t.Errorf("it asked %q", g.Asked)
	}
	g.Agent.Mu.Unlock()
	g.Submits(t, "--dry-run --name lr --each lr=1,2 --each seed=7 img train --lr={lr}").Wants(t, 0, `NAME   VALUES        COMMAND
lr-1   lr=1 seed=7   train --lr=1
lr-2   lr=2 seed=7   train --lr=2

It would send 1 file, 3 B:
       3 B  train.py
`, "WARNING: {seed} does not appear")
	if made := g.Members(""); len(made) > 0 {
		t.Errorf("the dry run has made %v", made)
	}
}

func TestCreateSendsADirectoryOnlyIfItIsNamed(t *testing.T) {
	g := clitest.NewJobCluster(t)
	g.Answers("POST /containers/0123/start", http.StatusNoContent, "")
	g.Runs(t, "", "create", "--cpus", "1", "--name", "abc", "--code", ".", "img", "sh").Wants(t, 0, "abc\n", "Sent 1 file")
	if got := g.Members("")["abc"]; !image.IsCodeImage(got.Image) || got.WorkingDir != "/workspace" {
		t.Errorf("it made %+v", got.Config)
	}
}

func TestFollowShowsEachLineOnceAndEndsWithTheJobsCode(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("GET /ddocker/jobs", http.StatusOK, `[]`)
	g.Answers("POST /containers/create", http.StatusCreated, `{"Id":"0123"}`)
	g.Answers("GET /containers/once/json", http.StatusOK, `{"Config":{}}`)
	const failed = `"Failed":1,"Note":"once: exit code 7","Members":[{"State":"failed","ExitCode":7`
	states := make(chan string, 5)
	for _, state := range []string{`"Waits":1,"Members":[{"State":"waits"`, `"Runs":1,"Members":[{"State":"runs"`, "", // the agent restarts
		failed, failed} { // the last answer is for the details of the failure
		states <- state
	}
	g.HandleFunc("GET /ddocker/jobs/once", func(w http.ResponseWriter, _ *http.Request) {
		if state := <-states; state == "" {
			w.WriteHeader(http.StatusBadGateway)
		} else {
			io.WriteString(w, `{"Name":"once",`+state+`,"Name":"once","ID":"0123"}]}`)
		}
	})
	g.HandleFunc("GET /containers/once/logs", func(w http.ResponseWriter, r *http.Request) {
		stream, entry := 1, "1970-01-01T00:00:05.000000000Z first run\n"
		if r.FormValue("since") == "5.000000001" {
			stream, entry = 2, "1970-01-01T00:00:09.000000000Z second run\n"
		}
		fmt.Fprintf(w, "%c\x00\x00\x00\x00\x00\x00%c%s", stream, len(entry), entry)
	})
	g.Runs(t, "", "submit", "--no-code", "--follow", "--name", "once", "img").Wants(t, 7, "first run\n", "second run\nonce: 1 failed (once: exit code 7)\n")
}

func TestADryRunGivesItsPlanAsData(t *testing.T) {
	g := clitest.NewJobCluster(t)
	r := g.Submits(t, "--dry-run --format json --name lr --each lr=1,2 img train {lr}")
	var plan job.JobPlan
	if err := json.Unmarshal([]byte(r.Stdout), &plan); err != nil {
		t.Fatal(err, r)
	}
	want := job.PlannedMember{Name: "lr-2", Values: map[string]string{"lr": "2"}, Command: []string{"train", "2"}}
	if len(plan.Members) != 2 || !reflect.DeepEqual(plan.Members[1], want) || !reflect.DeepEqual(plan.Files, []job.PlannedFile{{Path: "train.py", Bytes: 3}}) {
		t.Errorf("the plan is %s", r.Stdout)
	}
	g.Submits(t, "--format json img").Wants(t, 125, "", "--format needs --dry-run")
}

func TestSubmitSaysWhoReadsTheOutput(t *testing.T) {
	g := clitest.NewJobCluster(t)
	g.Answers("GET "+protocol.PathDatasets, http.StatusOK, `[{"name":"model","owner":"ann","readers":"owner"}]`)
	g.Submits(t, "--name fit --no-code --output model:out --private-output img true").Wants(t, 0, "fit\n", "readable only by ann")
	if labels := g.Members("")["fit"].Labels; labels[protocol.LabelJobPrivateOutput] != "true" {
		t.Errorf("the job has the labels %v", labels)
	}

	g.Submits(t, "--private-output img true").Wants(t, 125, "", "needs --output")
}

func TestSubmitAsksForAnOutputWithoutCredentials(t *testing.T) {
	g := clitest.NewJobCluster(t)
	g.Answers("GET "+protocol.PathDatasets, http.StatusOK, "[]")
	g.Submits(t, "--name plain --no-code --output m:out img true").Wants(t, 0, "plain\n", "Job plain")
	g.Submits(t, "--name kept --no-code --output m:.ssh img true").Wants(t, 125, "", "add --keep-credentials")
	g.Submits(t, "--name kept --no-code --output m:.ssh --keep-credentials img true").Wants(t, 0, "kept\n", "Job kept")
	g.Submits(t, "--keep-credentials img true").Wants(t, 125, "", "needs --output")
	for name, want := range map[string]string{"plain": "false", "kept": "true"} {
		if got := g.Members("")[name].Labels[protocol.LabelJobKeepCredentials]; got != want {
			t.Errorf("%s has the label %q", name, got)
		}
	}
}

func TestAJobNamesTheCredentialsThatItsOutputLacks(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("GET /ddocker/jobs/fit", http.StatusOK, `{"Name":"fit","Done":1,"Output":{"Dataset":"m@1","State":"ready","Omitted":{"count":1,"paths":[".env"]}}}`)
	g.Types(t, "jobs wait fit").Wants(t, 0, "", "m@1 leaves out", `".env"`, "--keep-credentials")
}
