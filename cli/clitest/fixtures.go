package clitest

import (
	"encoding/json"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"ddocker/protocol"
)

// SweepCluster has ann's job lr with a member in each state, her ended jobs old and new, and bob's ended job his.
func SweepCluster(t *testing.T) *Agent {
	g, now := NewAgent(t), time.Now()
	began := now.Add(-20 * 24 * time.Hour)
	ended := func(name, user string, at time.Time, state protocol.JobState, code int) protocol.Job {
		return protocol.Job{Name: name, User: user, Created: began, Ended: at, Done: 1 - min(code, 1), Failed: min(code, 1), Members: []protocol.Member{{Name: name, State: state, ExitCode: &code}}}
	}
	all := []protocol.Job{{Name: "lr", User: "ann", Created: began, Waits: 1, Runs: 1, Done: 1, Failed: 1, Stopped: 1, Note: "lr-2: out of memory", Members: []protocol.Member{
		{Name: "lr-1", Index: 1, Host: "h1", Values: "lr=1\x1b", State: protocol.JobDone, ExitCode: new(0), Started: began, Ended: began.Add(90 * time.Second)},
		{Name: "lr-2", Index: 2, Host: "h2", Values: "lr=2", State: protocol.JobFailed, ExitCode: new(137), Why: "out of memory", Retried: 2, Started: began, Ended: began},
		{Name: "lr-3", Index: 3, Host: "h1", Values: "lr=3", State: protocol.JobRuns},
		{Name: "lr-4", Index: 4, Host: "h1", Values: "lr=4", State: protocol.JobWaits},
		{Name: "lr-5", Index: 5, Host: "h1", Values: "lr=5", State: protocol.JobStopped},
	}}, ended("old", "ann", began, protocol.JobDone, 0), ended("new", "ann", now, protocol.JobFailed, 3), ended("his", "bob", began, protocol.JobDone, 0)}
	answer := func(path string, value any) {
		text, _ := json.Marshal(value)
		g.Answers("GET "+path, http.StatusOK, string(text))
	}
	for _, job := range all {
		answer(protocol.PathJobs+"/"+job.Name, job)
	}
	g.ListsJobs(all)
	answer("/ddocker/now", protocol.Now{Time: now, User: "ann", Admin: true})
	g.Answers("GET /ddocker/jobs/{name}", http.StatusNotFound, `{"message":"No such job"}`)
	for _, route := range []string{"POST /containers/{name}/stop", "DELETE /containers/{name}", "POST /ddocker/queue/{name}/join"} {
		g.Answers(route, http.StatusNoContent, "")
	}
	return g
}

// SeedCluster answers the requests of create, with the types and images of seedTranscript.
func SeedCluster(t *testing.T) *Agent {
	g := NewAgent(t)
	g.Answers("GET /ddocker/settings", http.StatusOK, `{"Types":[{"Name":"12 CPUS, 64 GB"},{"Name":"12 CPUS, 64 GB, 1 TITAN XP"},
		{"Name":"24 CPUS, 128 GB, 1 TITAN XP"},{"Name":"24 CPUS, 128 GB, 2 TITAN XP"}]}`)
	g.Answers("GET /images/json", http.StatusOK, `[{"RepoTags":["ubuntu:latest"]},{"RepoTags":["<none>:<none>"]},
		{"RepoTags":["python3_cuda:latest"]},{"RepoTags":["nvidia/cuda:10.2-base","ubuntu:latest"]}]`)
	g.Answers("GET /images/{name}/json", http.StatusOK, `{"Config":{"Cmd":["sh"]}}`)
	g.Answers("GET /images/bare/json", http.StatusOK, `{"Config":{}}`)
	g.Answers("GET /images/gone/json", http.StatusNotFound, `{"message":"No such image: gone"}`)
	g.Answers("POST /containers/create", http.StatusCreated, `{"Id":"0123","Warnings":["mind the step"]}`)
	g.Answers("POST /containers/0123/start", http.StatusNoContent, "")
	g.Answers("DELETE /containers/0123", http.StatusNoContent, "")
	return g
}

// Unread is a standard input that must not be read.
type Unread struct{ T *testing.T }

// Read fails the test.
func (u Unread) Read([]byte) (int, error) {
	u.T.Error("standard input was read")
	return 0, io.EOF
}

// Watcher calls found as soon as text has been written to it.
type Watcher struct {
	Text  string
	Found func()
	Seen  strings.Builder
}

// Write implements [io.Writer].
func (w *Watcher) Write(p []byte) (int, error) {
	w.Seen.Write(p)
	if strings.Contains(w.Seen.String(), w.Text) {
		w.Found()
	}
	return len(p), nil
}

// FourGPUs returns four GPUs: one that is held, one that is busy, one that is idle, and one of a
// host that does not answer.
func FourGPUs() string {
	since := time.Now().Add(-3 * time.Hour).Format(time.RFC3339Nano)
	return `[
	 {"Host":"h1","Index":"0","UUID":"GPU-1","Model":"TITAN Xp","Memory":12884901888,"Used":3221225472,"Utilization":87,"Temperature":65,"Power":181000,"NUMA":null,"State":"held",
	  "Container":{"ID":"0123","Name":"web","Owner":"alice"},"Idle":null,"Processes":[{"PID":7,"User":"root","Command":"python","Memory":2147483648,"Container":"0123","Name":"web","Owner":"alice"}]},
	 {"Host":"h1","Index":"1","UUID":"GPU-2","Model":"TITAN Xp","Memory":12884901888,"Used":1073741824,"Utilization":12,"Temperature":null,"Power":null,"NUMA":0,"State":"busy","Reason":"used by python",
	  "Container":null,"Idle":null,"Processes":[{"PID":312,"User":"bob","Command":"python","Memory":1073741824},{"PID":9,"User":"root","Command":"x","Memory":null,"Container":"4567","Name":"db","Owner":"bob"}]},
	 {"Host":"h2","Index":"0:1","UUID":"MIG-3","Model":"NVIDIA A100-SXM4-80GB MIG 3g.40gb","Profile":"3g.40gb","Memory":42949672960,"Used":0,"Utilization":null,"Temperature":31,"Power":90500,"State":"free","Container":null,"Idle":"` + since + `","Processes":[]},
	 {"Host":"h3","Index":"0","UUID":"GPU-4","Model":"H100","Memory":85899345920,"Used":null,"Utilization":null,"State":"unknown","Reason":"host h3 does not answer","Container":{"ID":"89ab","Name":"far","Owner":"carol"},"Idle":null,"Processes":[]}]`
}

// LayersArrive is the output of a pull whose layer comes from another host.
const LayersArrive = `{"status":"Pulling from library/python","id":"3"}
{"status":"Pulling fs layer","progressDetail":{},"id":"0123456789ab"}
{"status":"Downloading","progressDetail":{"current":5,"total":10},"id":"0123456789ab"}
{"status":"Pull complete","progressDetail":{},"id":"0123456789ab"}
{"status":"Status: Downloaded newer image for python:3"}
`

// Lacking returns a cluster whose selected host gets the image only by a pull.
func Lacking(t *testing.T, pull http.HandlerFunc) *Agent {
	g := NewAgent(t)
	var pulled atomic.Bool
	g.HandleFunc("POST /images/create", func(w http.ResponseWriter, r *http.Request) {
		pulled.Store(true)
		pull(w, r)
	})
	missing := func(w http.ResponseWriter) {
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(http.StatusNotFound)
		io.WriteString(w, `{"message":"No such image: python:3"}`)
	}
	g.HandleFunc("POST /containers/create", func(w http.ResponseWriter, r *http.Request) {
		if !pulled.Load() {
			missing(w)
			return
		}
		w.WriteHeader(http.StatusCreated)
		io.WriteString(w, `{"Id":"0123"}`)
	})
	g.HandleFunc("GET /images/{name}/json", func(w http.ResponseWriter, r *http.Request) {
		if !pulled.Load() {
			missing(w)
			return
		}
		io.WriteString(w, `{"Config":{}}`)
	})
	g.Answers("POST /containers/0123/start", http.StatusNoContent, "")
	return g
}

// Arrives answers a pull with success.
func Arrives(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, LayersArrive) }

// Starts are the commands that make a container, each with the flags that keep it from asking or attaching.
var Starts = []string{"run -d --name abc", "create -d --cpus 1 --name abc", "submit --name abc"}

// NewStartCluster has three hosts, and only the images "own.py" and "bash".
func NewStartCluster(t *testing.T) *JobCluster {
	g := NewJobCluster(t)
	g.Answers("GET "+protocol.PathNodes, http.StatusOK, `[{"Name":"h1"},{"Name":"h2"},{"Name":"h3.lab"}]`)
	g.Answers("GET /images/{name...}", http.StatusNotFound, `{"message":"No such image"}`)
	g.Answers("GET /images/own.py/json", http.StatusOK, `{"Config":{}}`)
	g.Answers("GET /images/bash/json", http.StatusOK, `{"Config":{}}`)
	g.Answers("POST /containers/0123/start", http.StatusNoContent, "")
	g.Answers("POST /containers/0123/wait", http.StatusOK, `{}`)
	return g
}

// ThreeContainers is a response to GET /containers/json.
const ThreeContainers = `[
 {"Id":"0123456789abcdef0123456789abcdef","Names":["/abc"],"Image":"python3_cuda:latest","Created":1590766539,
  "State":"running","Status":"Up 2 hours","Labels":{"ddocker.node":"jsik-serv","team":"vision"},"Command":"/bin/bash",
  "Ddocker":{"Node":"jsik-serv","Type":"12 cpus,64g mem","Ports":["0.0.0.0:25000->25000/tcp"],"Owner":"alice"}},
 {"Id":"1123456789abcdef0123456789abcdef","Names":["/other/link","/def"],"Image":"ubuntu:latest","Created":1590766539,
  "State":"exited","Labels":{"ddocker.node":"h2"},"Ports":[{"IP":"0.0.0.0","PrivatePort":80,"PublicPort":8080,"Type":"tcp"}]},
 {"Id":"2123456789abcdef0123456789abcdef","Names":["/ghi"],"Image":"ubuntu:latest","Created":1590766539,
  "State":"running","Ddocker":{"Node":"h3","Type":"12 cpus,64g mem","Unreachable":true}}]`

// HomeWithSecrets returns the environment of a user with one secret in a variable and two in the file.
func HomeWithSecrets(t *testing.T, g *Agent) map[string]string {
	home := t.TempDir()
	file := filepath.Join(home, ".ddocker", "secrets.env")
	if err := os.Mkdir(filepath.Dir(file), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, []byte("A=not this one\nB=from the file\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return map[string]string{"DDOCKER_HOST": g.Socket, "HOME": home, "A": "from the shell"}
}

// WriteCode returns a directory with files of these sizes, which take no space.
func WriteCode(t *testing.T, sizes map[string]int64) string {
	dir := t.TempDir()
	for name, size := range sizes {
		file := filepath.Join(dir, name)
		os.MkdirAll(filepath.Dir(file), 0o755)
		os.WriteFile(file, nil, 0o644)
		if err := os.Truncate(file, size); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// NewAgentWithNotice returns an agent that has an unseen notice for the user.
func NewAgentWithNotice(t *testing.T) *Agent {
	g := NewAgent(t)
	g.Answers("GET /ddocker/nodes", http.StatusOK, `[{"Name":"h1"}]`)
	g.Answers("GET "+protocol.PathUnseen, http.StatusOK, `[{"ID":"a","Text":"job x\u001b[2J\n is done"}]`)
	g.Answers("POST "+protocol.PathUnseen, http.StatusNoContent, "")
	return g
}

// LongAgo and FarAhead are written with their dates on any day.
var (
	LongAgo  = time.Date(2020, 3, 4, 12, 0, 0, 0, time.Local)
	FarAhead = time.Date(2120, 3, 4, 14, 20, 0, 0, time.Local)
)
