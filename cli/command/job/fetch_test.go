package job_test

import (
	"archive/tar"
	"encoding/json"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"strings"
	"testing"

	"ddocker/cli/clitest"
	"ddocker/cli/command/job/batch"
	"ddocker/protocol"
)

// resultsCluster has the sweep lr. lr-1 is done, lr-2 has failed without results, lr-3 is queued again, and lr-4 has never run.
// Like an older agent, it ignores patterns. It also has the job ddp on two hosts, and the job far on a host that is down.
func resultsCluster(t *testing.T) *clitest.Agent {
	g := clitest.NewAgent(t)
	all := []protocol.Job{
		{Name: "lr", Own: new(true), Done: 1, Failed: 1, Waits: 2, Members: []protocol.Member{
			{Name: "lr-1", Index: 1, State: protocol.JobDone},
			{Name: "lr-2", Index: 2, State: protocol.JobFailed, HasRun: true, ExitCode: new(3), Values: `lr=2 name="a b"`},
			{Name: "lr-3", Index: 3, State: protocol.JobWaits, HasRun: true},
			{Name: "lr-4", Index: 4, State: protocol.JobWaits},
		}},
		{Name: "lr.2", Own: new(false), Done: 1, Members: []protocol.Member{{Name: "lr.2", State: protocol.JobDone}}},
		{Name: "ddp", Nodes: 2, Done: 2, Members: []protocol.Member{{Name: "ddp-0", State: protocol.JobDone}, {Name: "ddp-1", State: protocol.JobDone}}},
		{Name: "far", Done: 2, Members: []protocol.Member{{Name: "far-1", State: protocol.JobDone}, {Name: "lr-1", State: protocol.JobDone}}},
	}
	g.Answers("GET "+protocol.PathJobs, http.StatusOK, clitest.AsJSON(all))
	for _, job := range all {
		g.Answers("GET "+protocol.PathJobs+"/"+job.Name, http.StatusOK, clitest.AsJSON(job))
	}
	g.Answers("GET /ddocker/jobs/{name}", http.StatusNotFound, `{"message":"No such job"}`)
	g.Answers("GET /containers/far-1/json", http.StatusServiceUnavailable, `{"message":"host h2 does not answer"}`)
	g.Answers("GET /containers/{name}/json", http.StatusOK, `{"Config":{"WorkingDir":"/w","Tty":true,"Labels":{"ddocker.job":"lr"},
		"Env":["DDOCKER_JOB_ATTEMPT=2","DDOCKER_GIT_COMMIT=abc","DDOCKER_GIT_DIRTY=1"]}}`)
	g.Answers("GET /containers/{name}/logs", http.StatusOK, "loss 1\n")
	files := map[string][]string{"lr-1": {"a.json", "[a].json", "w"}, "lr-3": {"w", "lr-3.json"}, "ddp-0": {"w"}}
	g.HandleFunc("GET /containers/{name}/archive", func(w http.ResponseWriter, r *http.Request) {
		asked := path.Clean(r.FormValue("path"))
		var entries []string
		for _, name := range files[r.PathValue("name")] {
			if asked == "/w/out" {
				entries = append(entries, "out/"+name)
			} else if asked == "/w/out/"+name {
				entries = append(entries, name)
			}
		}
		if entries == nil {
			w.WriteHeader(http.StatusNotFound)
			return
		}
		w.Header().Set("X-Docker-Container-Path-Stat", "e30=") // {}
		archive := tar.NewWriter(w)
		defer archive.Close()
		if asked == "/w/out" {
			archive.WriteHeader(&tar.Header{Typeflag: tar.TypeDir, Name: "out/"})
		}
		for _, name := range entries {
			archive.WriteHeader(&tar.Header{Name: name, Size: 1})
			io.WriteString(archive, "x")
		}
	})
	return g
}

func TestFetch(t *testing.T) {
	g := resultsCluster(t)
	for _, c := range []struct {
		name, path    string
		code          int
		printed, kept string // the members on standard output, and all files except the logs
		stderr        []string
	}{
		{"lr", "out/", 0, "lr-1 lr-3", "lr-1/[a].json lr-1/a.json lr-1/w lr-1.json lr-2.json lr-3/lr-3.json lr-3/w lr-3.json",
			[]string{"0 still running, 1 not started, 1 queued again", `"out/" is missing in 1 member: lr-2`}},
		{"lr-3", "/w/out/w", 0, "lr-3", "lr-3/w lr-3.json", []string{"1 queued again"}},
		{"lr-[12]", "out/*.json", 0, "lr-1", "lr-1/[a].json lr-1/a.json lr-1.json lr-2.json", []string{"missing in 1 member"}},
		{"l*1", "out/[a].json", 0, "lr-1", "lr-1/[a].json lr-1.json", nil},
		{"lr*", "out/lr*", 1, "lr-3", "lr-1.json lr-2.json lr-3/lr-3.json lr-3.json", []string{`Error: fetch from lr-1: it has succeeded, but has no "out/lr*"`}},
		{"lr-2", "out", 1, "", "lr-2.json", []string{`no member of lr-2 has "out"`}},
		{"lr-4", "out", 1, "", "", []string{"has started"}},
		{"lr.?", "out", 1, "", "", []string{"no member of your jobs matches"}},
		{"ddp", "out/w", 0, "ddp-0", "ddp-0/w ddp-0.json ddp-1.json", []string{"missing in 1 member: ddp-1"}},
		{"far", "out/w", 1, "lr-1", "lr-1/w lr-1.json", []string{"Error: fetch from far-1: host h2 does not answer"}},
	} {
		t.Run(c.name+" "+c.path, func(t *testing.T) {
			dir, printed := filepath.Join(t.TempDir(), "results"), ""
			for member := range strings.FieldsSeq(c.printed) {
				printed += filepath.Join(dir, member) + "\n"
			}
			g.Runs(t, "", "jobs", "fetch", c.name, c.path, dir).Wants(t, c.code, printed, c.stderr...)
			var kept []string
			fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
				if err == nil && !entry.IsDir() && path.Ext(name) != ".log" {
					kept = append(kept, name)
				}
				return nil
			})
			if got := strings.Join(kept, " "); got != c.kept {
				t.Errorf("there is %s", got)
			}
		})
	}
}

func TestFetchWritesTheValuesAndTheLogOfAFailedMember(t *testing.T) {
	dir := t.TempDir()
	resultsCluster(t).Runs(t, "", "jobs", "fetch", "lr", "out", dir)
	var r batch.Record
	text, _ := os.ReadFile(filepath.Join(dir, "lr-2.json"))
	if err := json.Unmarshal(text, &r); err != nil || clitest.AsJSON([]any{r.Values, r.State, r.ExitCode, r.Attempt, r.GitCommit, r.GitDirty}) != `[{"lr":"2","name":"a b"},"failed",3,2,"abc",true]` {
		t.Errorf("the record is %s, %v", text, err)
	}
	if log, err := os.ReadFile(filepath.Join(dir, "lr-2.log")); string(log) != "loss 1\n" {
		t.Errorf("the log is %q, %v", log, err)
	}
}
