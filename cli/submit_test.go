package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/moby/moby/api/types/container"

	"ddocker/protocol"
)

// jobCluster keeps the members that are made. Two of them run, and the others wait.
type jobCluster struct {
	*agent
	mu     sync.Mutex
	made   map[string]container.CreateRequest
	refuse string       // the name of a member
	owner  protocol.Job // User and Own of all jobs
	// warnings are those of each create.
	warnings []string
}

// newJobCluster also makes a directory "proj" with one file the current one.
func newJobCluster(t *testing.T) *jobCluster {
	dir := filepath.Join(t.TempDir(), "proj")
	os.Mkdir(dir, 0o777)
	t.Chdir(dir)
	os.WriteFile("train.py", []byte("one"), 0o666)
	g := &jobCluster{agent: newAgent(t), made: map[string]container.CreateRequest{}}
	handle := func(route string, answer func(w http.ResponseWriter, r *http.Request) any) {
		g.HandleFunc(route, func(w http.ResponseWriter, r *http.Request) {
			g.mu.Lock()
			defer g.mu.Unlock()
			w.Header().Set("Content-Type", "application/json")
			json.NewEncoder(w).Encode(answer(w, r))
		})
	}
	handle("GET "+protocol.PathCode, func(_ http.ResponseWriter, r *http.Request) any {
		return map[string]string{"Name": protocol.CodePrefix + "x:" + r.FormValue("digest")[7:19]}
	})
	handle("POST /containers/create", func(w http.ResponseWriter, r *http.Request) any {
		var body container.CreateRequest
		json.NewDecoder(r.Body).Decode(&body)
		name := r.FormValue("name")
		if _, taken := g.made[name]; taken || name == g.refuse {
			w.WriteHeader(http.StatusConflict)
			return map[string]string{"message": name + " is taken"}
		}
		g.made[name] = body
		w.Header().Set(protocol.HeaderWaits, fmt.Sprint(len(g.made) > 2))
		return container.CreateResponse{ID: "0123", Warnings: g.warnings}
	})
	handle("GET /images/img/json", func(http.ResponseWriter, *http.Request) any {
		return json.RawMessage(`{"Config":{"Entrypoint":["enter"],"Cmd":["train"]}}`)
	})
	handle(protocol.PathWhyNew, func(http.ResponseWriter, *http.Request) any { return protocol.Explanation{} })
	handle("GET /containers/{name}/json", func(_ http.ResponseWriter, r *http.Request) any {
		return map[string]any{"Config": g.made[r.PathValue("name")].Config}
	})
	handle("GET "+protocol.PathJobs, func(http.ResponseWriter, *http.Request) any { return slices.Collect(maps.Values(g.jobs())) })
	handle("GET "+protocol.PathJobs+"/{name}", func(_ http.ResponseWriter, r *http.Request) any { return g.jobs()[r.PathValue("name")] })
	return g
}

func (g *jobCluster) jobs() map[string]protocol.Job {
	all := map[string]protocol.Job{}
	for name, body := range g.made {
		job := all[body.Labels[protocol.LabelJob]]
		index, _ := strconv.Atoi(body.Labels[protocol.LabelJobIndex])
		job.Name, job.Waits, job.Members = body.Labels[protocol.LabelJob], job.Waits+1, append(job.Members, protocol.Member{Name: name, ID: "0123", Index: index})
		job.User, job.Own = g.owner.User, g.owner.Own
		all[job.Name] = job
	}
	return all
}

func (g *jobCluster) submits(t *testing.T, line string) result {
	return execute(t, unread{t}, map[string]string{"DDOCKER_HOST": g.socket, "KEY": "{lr}"}, strings.Fields("submit "+line)...)
}

// members returns the members so far, and sets the name that is refused from now on.
func (g *jobCluster) members(refuse string) map[string]container.CreateRequest {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.refuse = refuse
	return maps.Clone(g.made)
}

func TestSubmitSaysThatAJobWaitsForItsVolume(t *testing.T) {
	g := newJobCluster(t)
	g.warnings = []string{"volume data moves from host gpu1 to host gpu2"}
	g.HandleFunc("GET "+protocol.FillPath(protocol.PathMove, "fit"), func(w http.ResponseWriter, _ *http.Request) {
		json.NewEncoder(w).Encode(protocol.Move{Fetches: true})
	})
	g.submits(t, "--name fit --no-code -v data:/d img true").wants(t, 0, "fit\n", "Job fit starts when its volumes have arrived.\n")
	g.submits(t, "--name prep --no-code img true").wants(t, 0, "prep\n", "Job prep is running.\n")
}

func TestSubmitMakesAMemberForEachCombination(t *testing.T) {
	g := newJobCluster(t)
	g.submits(t, "--name prep --no-code img true").wants(t, 0, "prep\n", "Job prep is running.\n")
	g.submits(t, "--name lr --after prep --retries 2 --parallel 3 --gpus 1 --secret KEY -e LR={lr} -w src --each lr=a,b --each seed=1..250 img train {seed}").
		wants(t, 0, "lr\n", "Sent 1 file, 3 B.\nJob lr has 500 members: 1 running, 499 queued.\n")
	all := g.members("")
	got := all[protocol.MemberName("lr", 252)]
	delete(got.Labels, protocol.LabelSubmit)
	if got.Labels[protocol.LabelJobDirHash] == "" {
		t.Error("the directory has no hash")
	}
	delete(got.Labels, protocol.LabelJobDirHash)
	want := container.Config{
		Image: got.Image, Cmd: []string{"train", "2"}, Env: []string{"KEY={lr}", "LR=b", "PYTHONUNBUFFERED=1"}, WorkingDir: "/workspace/src", Volumes: got.Volumes,
		Labels: map[string]string{protocol.LabelJob: "lr", protocol.LabelJobIndex: "252", protocol.LabelJobValues: "lr=b seed=2", protocol.LabelJobAfter: "prep",
			protocol.LabelJobDir: "proj", protocol.LabelJobRetries: "2", protocol.LabelJobParallel: "3", protocol.LabelWait: "", protocol.LabelPorts: "0", protocol.LabelSecrets: "KEY"},
	}
	if len(all) != 1+protocol.MaxMembers || !reflect.DeepEqual(*got.Config, want) || !isCodeImage(got.Image) || len(got.HostConfig.DeviceRequests) != 1 {
		t.Errorf("%d members; one has\n%+v, want\n%+v", len(all), *got.Config, want)
	}
	if prep := all["prep"]; prep.Image != "img" || prep.WorkingDir != "" {
		t.Errorf("without code: %+v", prep.Config)
	}
	if changes := g.changes(); len(changes) != len(all) {
		t.Errorf("%d requests for %d members", len(changes), len(all))
	}
}

func TestASecondSubmitAddsOnlyWhatIsMissing(t *testing.T) {
	const line = "--name lr --each n=1..30 img train {n}"
	g := newJobCluster(t)
	g.members("lr-5")
	g.submits(t, line).wants(t, 125, "", "of its 30 members. To add the others, repeat the command with --name lr", "Error: lr-5 is taken")
	g.members("")
	for _, other := range []string{line + " more", strings.Replace(line, "30", "31", 1), "-e A=1 " + line} {
		g.submits(t, other).wants(t, 125, "", "Error: job lr exists, with another command, other flags or other values")
	}
	os.WriteFile("train.py", []byte("two"), 0o666)
	g.submits(t, line).wants(t, 0, "lr\n", "get the same files as the others", "of its 30 members")
	if all := g.members(""); len(all) != 30 || all["lr-5"].Image != all["lr-1"].Image {
		t.Errorf("%d members, with the images %s and %s", len(all), all["lr-1"].Image, all["lr-5"].Image)
	}
	g.submits(t, line).wants(t, 125, "", "Error: job lr exists, with other files")
	os.WriteFile("train.py", []byte("one"), 0o666)
	g.submits(t, line).wants(t, 0, "lr\n", "nothing was added")
}

func TestAJobWithoutANameIsNewUnlessItWasInterrupted(t *testing.T) {
	const line = "--each n=1..3 img train {n}"
	g := newJobCluster(t)
	name := strings.TrimSpace(g.submits(t, line).stdout)
	g.members(name + ".2-2")
	g.submits(t, line).wants(t, 125, "", "--name "+name+".2. To stop")
	g.members("")
	g.submits(t, line).wants(t, 0, name+".2\n", "had")
	os.WriteFile("train.py", []byte("two"), 0o666)
	if other := g.submits(t, line).stdout; !strings.HasPrefix(name, "proj_") || strings.HasPrefix(other, name) || len(g.members("")) != 9 {
		t.Errorf("the names are %q and %q", name, other)
	}
}

func TestSubmitNeverTakesTheJobOfAnotherUser(t *testing.T) {
	for name, own := range map[string]*bool{"a new agent": new(false), "an older agent": nil} {
		t.Run(name, func(t *testing.T) {
			g := newJobCluster(t)
			g.answers("GET "+protocol.PathNow, http.StatusOK, `{"User":"bob","Admin":true}`)
			lines := []string{"--name one img train", "--name lr --each n=1..3 img train {n}"}
			for _, line := range lines {
				g.submits(t, line)
			}
			const unnamed = "--each n=1..2 img train {n}"
			first := strings.TrimSpace(g.submits(t, unnamed).stdout)
			g.mu.Lock()
			g.owner = protocol.Job{User: "ann", Own: own}
			delete(g.made, "lr-3")
			delete(g.made, first+"-2")
			g.mu.Unlock()
			for _, line := range append(lines, "--after one img report") {
				g.submits(t, line).wants(t, 125, "", "belongs to ann")
			}
			g.submits(t, unnamed).wants(t, 0, first+".2\n", "has 2 members")
			if got := g.runs(t, "", "jobs").stdout; own != nil && !strings.Contains(got, "ann") {
				t.Errorf("jobs prints %s", got)
			}
		})
	}
}

func TestSubmitRefusesBeforeItSendsAnything(t *testing.T) {
	g := newJobCluster(t)
	for flags, want := range map[string]string{
		"--each n=0..500": "at most 500 members", "--after none": `there is no job "none"`, "--name a/b": "invalid --name", "--name retry": "is a command",
		"--retries 101": "at most 100", "--retries -1": "invalid argument", "--rm": "cannot have --rm", "--restart always": "--retries N", "--cidfile id": "cannot have --cidfile",
		"--code nowhere": "find the directory", "--dry-run -m 32": "add a unit",
	} {
		g.submits(t, flags+" img true").wants(t, 125, "", want)
	}
	g.agent.mu.Lock()
	if !slices.Equal(g.asked, []string{"GET /ddocker/jobs"}) {
		t.Errorf("it asked %q", g.asked)
	}
	g.agent.mu.Unlock()
	g.submits(t, "--dry-run --name lr --each lr=1,2 --each seed=7 img train --lr={lr}").wants(t, 0, `NAME   VALUES        COMMAND
lr-1   lr=1 seed=7   train --lr=1
lr-2   lr=2 seed=7   train --lr=2

It would send 1 file, 3 B:
       3 B  train.py
`, "WARNING: {seed} does not appear")
	if made := g.members(""); len(made) > 0 {
		t.Errorf("the dry run has made %v", made)
	}
	old := newAgent(t)
	old.answers("/", http.StatusNotFound, `{"message":"page not found"}`)
	old.runs(t, "", "submit", "img").wants(t, 125, "", "too old for jobs")
}

func TestCreateSendsADirectoryOnlyIfItIsNamed(t *testing.T) {
	g := newJobCluster(t)
	g.answers("POST /containers/0123/start", http.StatusNoContent, "")
	g.runs(t, "", "create", "--cpus", "1", "--name", "abc", "--code", ".", "img", "sh").wants(t, 0, "abc\n", "Sent 1 file")
	if got := g.members("")["abc"]; !isCodeImage(got.Image) || got.WorkingDir != "/workspace" {
		t.Errorf("it made %+v", got.Config)
	}
}

func TestFollowShowsEachLineOnceAndEndsWithTheJobsCode(t *testing.T) {
	g := newAgent(t)
	g.answers("GET /ddocker/jobs", http.StatusOK, `[]`)
	g.answers("POST /containers/create", http.StatusCreated, `{"Id":"0123"}`)
	g.answers("GET /containers/once/json", http.StatusOK, `{"Config":{}}`)
	states := make(chan string, 5)
	for _, state := range []string{`"Waits":1,"Members":[{"State":"waits"`, `"Runs":1,"Members":[{"State":"runs"`, "", // the agent restarts
		`"Failed":1,"Note":"once: exit code 7","Members":[{"State":"failed","ExitCode":7`} {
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
	g.runs(t, "", "submit", "--no-code", "--follow", "--name", "once", "img").wants(t, 7, "first run\n", "second run\nonce: 1 failed (once: exit code 7)\n")
}
