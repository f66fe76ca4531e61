package job_test

import (
	"archive/tar"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"ddocker/cli/clitest"
	"ddocker/cli/code"
	"ddocker/protocol"
	"ddocker/test/require"
)

// changingCluster has the job fit, whose directory /out has some files, and a link "best" to the file "w".
type changingCluster struct {
	*clitest.Agent
	mu    sync.Mutex
	job   protocol.Job
	files map[string]string
	time  time.Time // of all files
	sent  int       // bytes of content
	// hasStamps lets the host tell whether its files have changed. Archives counts its other answers.
	hasStamps bool
	archives  int
}

func newChangingCluster(t *testing.T) *changingCluster {
	g := &changingCluster{Agent: clitest.NewAgent(t), files: map[string]string{"log": "abc", "w": "weights"}, time: time.Unix(1e9, 5e8)}
	g.job = protocol.Job{Name: "fit", Done: 1, Members: []protocol.Member{{Name: "fit", ID: "1", State: protocol.JobDone}}}
	handle := func(route string, serve http.HandlerFunc) {
		g.HandleFunc(route, func(w http.ResponseWriter, r *http.Request) { g.change(func() { serve(w, r) }) })
	}
	handle("GET /ddocker/jobs/fit", func(w http.ResponseWriter, _ *http.Request) { _ = json.NewEncoder(w).Encode(g.job) }) // the client judges the answer
	g.Answers("GET /containers/{name}/json", http.StatusOK, `{"Config":{"Tty":true}}`)
	g.Answers("GET /containers/{name}/logs", http.StatusOK, "")
	handle("GET /containers/{name}/archive", func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet && r.FormValue("ddocker.exact-times") != "1" {
			t.Errorf("it asks for %s", r.URL)
		}
		g.serve(w, r, nil)
	})
	handle("POST /ddocker/containers/{name}/file-changes", func(w http.ResponseWriter, r *http.Request) {
		var known map[string]protocol.KnownFile
		_ = json.NewDecoder(r.Body).Decode(&known) // an empty result fails the test
		g.serve(w, r, known)
	})
	return g
}

func (g *changingCluster) change(do func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	do()
}

// serve answers with the whole archive, or with the changes if the client knows files.
func (g *changingCluster) serve(w http.ResponseWriter, r *http.Request, known map[string]protocol.KnownFile) {
	if g.hasStamps && r.FormValue(protocol.QueryStamp) != "" {
		w.Header().Set(protocol.HeaderFilesStamp, fmt.Sprint(g.files, g.time))
	}
	if r.FormValue(protocol.QueryStamp) == protocol.OnlyStamp {
		return
	}
	g.archives++

	asked, top := path.Base(r.FormValue("path")), ""
	stat := map[string]any{"name": asked}
	switch {
	case asked == "out":
		stat["mode"], top = fs.ModeDir, "out/"
	case asked == "best":
		stat["linkTarget"], asked = "/out/w", "w"
	case g.files[asked] == "":
		http.NotFound(w, r)
		return
	}
	w.Header().Set("X-Docker-Container-Path-Stat", base64.StdEncoding.EncodeToString([]byte(clitest.AsJSON(stat))))
	if r.Method == http.MethodHead || stat["linkTarget"] != nil && known == nil {
		return
	}

	archive := tar.NewWriter(w)
	defer func() { _ = archive.Close() }() // the client judges the answer
	if known != nil {
		top = "./"
	}
	if top != "" {
		_ = archive.WriteHeader(&tar.Header{Typeflag: tar.TypeDir, Name: top}) // the client judges the answer
	}
	for name, content := range g.files {
		if asked != "out" && asked != name || !protocol.MatchPath(r.FormValue(protocol.QueryMatch), name) {
			continue
		}
		h := &tar.Header{Format: tar.FormatPAX, Name: top + name, Mode: 0o644, ModTime: g.time}
		has, sum := known[name], protocol.NewFileSum()
		_, _ = io.WriteString(sum, content[:min(int(has.Size), len(content))]) // it writes to memory
		if has.Size > 0 && has.Sum == sum.Sum64() {
			content, h.PAXRecords = content[has.Size:], map[string]string{protocol.RecordOffset: fmt.Sprint(has.Size)}
		}
		h.Size, g.sent = int64(len(content)), g.sent+len(content)
		_ = archive.WriteHeader(h) // the client judges the answer
		io.WriteString(archive, content)
	}
	if asked == "out" {
		_ = archive.WriteHeader(&tar.Header{Typeflag: tar.TypeSymlink, Name: top + "best", Linkname: "/out/w"}) // the client judges the answer
		_ = archive.WriteHeader(&tar.Header{Typeflag: tar.TypeSymlink, Name: top + "away", Linkname: "/data"})  // the client judges the answer
		_ = archive.WriteHeader(&tar.Header{Typeflag: tar.TypeFifo, Name: top + "pipe"})                        // the client judges the answer
	}
}

// fetch returns the files of a fetch, and how many bytes it has copied.
func (g *changingCluster) fetch(t *testing.T, from, dir string) (result string, sent int) {
	t.Helper()
	g.change(func() { g.sent = 0 })
	got := g.Runs(t, "", "jobs", "fetch", "fit", from, dir)
	if lacksLink := from == "out"; (got.Code != 0) != lacksLink || strings.Contains(got.Stderr, `1 path ("out/away")`) != lacksLink {
		t.Fatalf("%+v", got)
	}
	entries, _ := os.ReadDir(filepath.Join(dir, "fit"))
	for _, entry := range entries {
		name := filepath.Join(dir, "fit", entry.Name())
		content, _ := os.ReadFile(name)
		if isEdit := strings.HasPrefix(string(content), "WEIGHTS") || string(content) == "weight"; isEdit && strings.Contains(entry.Name(), "~") {
			continue
		}
		info, _ := os.Stat(name)
		result += fmt.Sprintln(entry, string(content), info.Mode(), info.ModTime())
	}
	g.change(func() { sent = g.sent })
	return result, sent
}

func TestARepeatedFetchAsksForNoArchiveUntilEitherSideChanges(t *testing.T) {
	g, dir := newChangingCluster(t), t.TempDir()
	g.hasStamps = true
	local := filepath.Join(dir, "fit", "w")
	g.fetch(t, "out/w", dir)
	for what, change := range map[string]func(){
		"changed there": func() { g.files["w"] += "1" },
		"edited here, with its size and time": func() {
			require.NoError(t, os.WriteFile(local, []byte(strings.ToUpper(g.files["w"])), 0o666))
			require.NoError(t, os.Chtimes(local, g.time, g.time))
		},
		"protected here": func() { require.NoError(t, os.Chmod(local, 0o444)) },
		"deleted here":   func() { require.NoError(t, os.RemoveAll(filepath.Dir(local))) },
	} {
		g.change(change)
		want, _ := g.fetch(t, "out/w", t.TempDir())
		if got, _ := g.fetch(t, "out/w", dir); got != want {
			t.Errorf("%s: there is\n%swant\n%s", what, got, want)
		}

		g.change(func() { g.archives = 0 })
		got, _ := g.fetch(t, "out/w", dir)
		g.change(func() {
			if got != want || (g.archives == 0) != code.ShowsChanges(dir) {
				t.Errorf("%s: the next fetch takes %d requests, and leaves\n%s", what, g.archives, got)
			}
		})
	}
}

func TestARepeatedFetchCopiesOnlyChangesAndEndsLikeAFirstOne(t *testing.T) {
	for _, c := range []struct{ from, local string }{{"out", "w"}, {"out/w", "w"}, {"out/best", "w"}, {"out/w*", "w"}, {"out/b*", "best"}} {
		t.Run(c.from, func(t *testing.T) {
			g, dir := newChangingCluster(t), t.TempDir()
			local := filepath.Join(dir, "fit", c.local)
			g.fetch(t, c.from, dir)
			for _, step := range []struct {
				what   string
				change func()
				sent   int
			}{
				{"nothing", func() {}, 0},
				{"touched", func() { g.time = g.time.Add(time.Millisecond) }, 0},
				{"grown", func() { g.files["w"] += "123" }, 3},
				{"edited here", func() { require.NoError(t, os.WriteFile(local, []byte("WEIGHTS123"), 0o666)) }, 10},
				{"shortened here", func() { require.NoError(t, os.Truncate(local, 6)) }, 4},
				{"protected here", func() { require.NoError(t, os.Chmod(local, 0o444)) }, 0},
				{"deleted here", func() { require.NoError(t, os.Remove(local)) }, 10},
			} {
				g.change(step.change)
				got, sent := g.fetch(t, c.from, dir)
				want, _ := g.fetch(t, c.from, t.TempDir())
				if got != want || sent != step.sent {
					t.Errorf("%s: after %d bytes there is\n%swant\n%s", step.what, sent, got, want)
				}
			}
		})
	}
}

func TestAFetchKeepsEditsOfAFileThatHasGrown(t *testing.T) {
	g, dir := newChangingCluster(t), t.TempDir()
	local := filepath.Join(dir, "fit", "w")
	g.fetch(t, "out/w", dir)
	g.change(func() { g.files["w"] += "123" })
	g.fetch(t, "out/w", dir)

	for i, edit := range []string{"WEIGHTS123", "weight", "WEIGHTS456"} {
		require.NoError(t, os.WriteFile(local, []byte(edit), 0o666))
		require.NoError(t, os.Chtimes(local, g.time, g.time))
		g.fetch(t, "out/w", dir)
		if kept, err := os.ReadFile(fmt.Sprint(local, "~", i+1)); string(kept) != edit {
			t.Errorf("of %q it has kept %q: %v", edit, kept, err)
		}
	}
}

func TestAFetchLeavesAFilePrivateThatTheUserHasClosed(t *testing.T) {
	g, dir := newChangingCluster(t), t.TempDir()
	local := filepath.Join(dir, "fit", "w")
	g.fetch(t, "out/w", dir)
	require.NoError(t, os.Chmod(local, 0o400))

	for _, content := range []string{"weights", "weights123", "other", "again"} {
		g.change(func() { g.files["w"] = content })
		got, _ := g.fetch(t, "out/w", dir)
		if !strings.Contains(got, content+" -rw------- ") || strings.Contains(got, "~") {
			t.Errorf("there is %s", got)
		}
	}
}

func TestFetchMovesAnotherRunAside(t *testing.T) {
	created := time.Unix(2e9, 0)
	before, after := created.Add(-time.Hour), created.Add(time.Hour)
	for what, c := range map[string]struct {
		earlier protocol.Record
		moves   bool
	}{
		"another submit":          {protocol.Record{Name: "fit-2", Job: "fit", SubmittedTime: before}, true},
		"a member that it lacks":  {protocol.Record{Name: "fit-3", Job: "fit", SubmittedTime: before, EndedTime: before}, true},
		"an older client's fetch": {protocol.Record{Name: "fit-2", Job: "fit", EndedTime: before}, true},
		"the same, of this run":   {protocol.Record{Name: "fit-2", Job: "fit", EndedTime: after}, false},
		"an earlier attempt":      {protocol.Record{Name: "fit-2", Job: "fit", SubmittedTime: created, EndedTime: created}, true},
		"this attempt":            {protocol.Record{Name: "fit-2", Job: "fit", SubmittedTime: created, EndedTime: after}, false},
		"this one, while it ran":  {protocol.Record{Name: "fit-2", Job: "fit", SubmittedTime: created, State: protocol.JobRuns, StartedTime: created}, false},
		"a removed first member":  {protocol.Record{Name: "fit-1", Job: "fit", SubmittedTime: created.Add(-time.Second), EndedTime: after}, false},
		"another job":             {protocol.Record{Name: "fit-b", Job: "fit-b", SubmittedTime: before}, false},
		"a job of that name":      {protocol.Record{Name: "fit-2", Job: "fit-2", SubmittedTime: after}, true},
	} {
		g := newChangingCluster(t)
		g.change(func() {
			m := &g.job.Members[0]
			g.job.Created, m.Name, m.Run, m.Started, m.Ended = created, "fit-2", &protocol.MemberRun{Submitted: created}, created, after
		})
		for _, follow := range []string{"--follow=false", "--follow"} {
			dir := t.TempDir()
			require.NoError(t, os.WriteFile(filepath.Join(dir, c.earlier.Name+".json"), []byte(clitest.AsJSON(c.earlier)), 0o666))
			got := g.Runs(t, "", "jobs", "fetch", follow, "fit", "out/w", dir)
			if _, err := os.Stat(filepath.Join(dir, "fit~1", c.earlier.Name+".json")); got.Code != 0 || (err == nil) != c.moves {
				t.Errorf("%s, %s: %+v", what, follow, got)
			}
		}
	}
}

func TestFetchLosesNeitherAnEarlierRunNorAnEdit(t *testing.T) {
	g := newChangingCluster(t)
	t.Chdir(t.TempDir())
	fetch := func(submitted int64, files map[string]string, told ...string) {
		t.Helper()
		g.change(func() { g.files, g.job.Members[0].Run = files, &protocol.MemberRun{Submitted: time.Unix(submitted, 0)} })
		g.Types(t, "jobs fetch fit out/w*").Wants(t, 0, "fit\n", told...)
	}

	fetch(1, map[string]string{"w": "begun"})
	fetch(1, map[string]string{"w": "first", "w90": "first"})
	fetch(2, map[string]string{"w": "second"}, "Moved the results of an earlier run of job fit to fit~1.")
	require.NoError(t, os.Remove("fit.json")) // as after a fetch that was killed
	fetch(3, map[string]string{"w": "third"}, "to fit~2.")
	require.NoError(t, os.WriteFile("fit/w", []byte("mine"), 0o666))
	fetch(3, map[string]string{"w": "third"}, `as "w~1"`)

	var got []string
	require.NoError(t, filepath.WalkDir(".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && strings.HasPrefix(entry.Name(), "w") {
			content, _ := os.ReadFile(name)
			got = append(got, filepath.ToSlash(name)+"="+string(content))
		}
		return err
	}))
	if strings.Join(got, " ") != "fit/w=third fit/w~1=mine fit~1/fit/w=first fit~1/fit/w90=first fit~2/fit/w=second" {
		t.Errorf("there is %s", got)
	}
}
