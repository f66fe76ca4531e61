package dataset_test

import (
	"archive/tar"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ddocker/cli/clitest"
	"ddocker/protocol"
	"ddocker/test/require"
)

const rows = `"id":"x","name":"rows","version":2,"owner":"ann","digest":"d","bytes":2000,"files":3`

func TestCreateSaysWhetherThereIsASecondCopy(t *testing.T) {
	for _, c := range []struct {
		listed, words string
		code          int
	}{
		{`"hosts":["n1","n2"]`, "The second copy is complete", 0},
		{`"hosts":["n1"],"noSecondCopy":"n2 is down"`, "has no second copy yet: n2 is down", 1},
	} {
		g := clitest.NewAgent(t)
		g.Answers("POST /ddocker/containers/prep/dataset", http.StatusOK, `{"done":1} {"created":{`+rows+`,"hosts":["n1"],"omitted":{}}}`)
		g.Answers("GET /ddocker/datasets", http.StatusOK, `[{`+rows+`,`+c.listed+`}]`)
		g.Types(t, "dataset create --wait rows prep:/out").Wants(t, c.code, "rows@2\n", "Stored 3 files (2kB) on n1", c.words)
		g.Types(t, "dataset create -q rows prep:/out").Wants(t, 0, "rows@2\n")
	}
}

func TestCreateExplainsItsFailures(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("POST /ddocker/volumes/full/dataset", http.StatusOK, `{"done":1} {"error":"no room on n1"}`)
	g.Answers("POST /ddocker/volumes/cut/dataset", http.StatusOK, `{"done":1}`)
	g.Types(t, "dataset create rows --volume full").Wants(t, 1, "", "Error: no room on n1")
	g.Types(t, "dataset create rows --volume cut").Wants(t, 1, "", "broke off", "same command")
	g.Types(t, "dataset create rows").Wants(t, 1, "", "one source")
}

func TestListShowsTheStateOfCopies(t *testing.T) {
	for fields, want := range map[string]string{
		`"hosts":["n1","n2"]`: "n1,n2|ready",
		`"hosts":["n1","n2"],"omitted":{"count":1,"paths":[".env"]}`:                                  `n1,n2|ready; credentials left out: ".env"`,
		`"hosts":["n1","n2"],"down":["n1"],"fetches":[{"host":"n3","done":1,"total":4}]`:              "n2,n1(down)|one copy only; copying to n3 (25%)",
		`"hosts":["n1","n2"],"partial":true,"stoppedMembers":1,"leftOut":{"count":1,"paths":["log"]}`: `n1,n2|partial; has 1 stopped member; left out: "log"`,
		`"hosts":[]`:               "-|lost: no host has a whole copy",
		`"digest":"","job":"prep"`: "-|waiting for job prep",
	} {
		g := clitest.NewAgent(t)
		g.Answers("GET /ddocker/datasets", http.StatusOK, `[{`+rows+`,`+fields+`}]`)
		g.Types(t, "dataset ls --format {{.Hosts}}|{{.Status}}").Wants(t, 0, want+"\n")
		g.Types(t, "dataset ls -q --user bob").Wants(t, 0, "")
	}
}

func TestCopyPutsFilesWhereDockerWould(t *testing.T) {
	g := clitest.NewAgent(t)
	g.HandleFunc("GET /ddocker/datasets/rows/archive", func(w http.ResponseWriter, r *http.Request) {
		out, name := tar.NewWriter(w), "a.csv"
		defer out.Close()
		if !strings.Contains(r.FormValue("path"), name) {
			out.WriteHeader(&tar.Header{Name: "dir/", Typeflag: tar.TypeDir})
			name = "dir/a.csv"
		}
		out.WriteHeader(&tar.Header{Name: name, Size: 1})
		io.WriteString(out, "x")
	})
	for line, want := range map[string]string{
		"rows new": "new/a.csv", "rows:dir .": "dir/a.csv", "rows:dir/. .": "a.csv", "rows:dir new": "new/a.csv",
		"rows:dir/a.csv .": "a.csv", "rows:dir/a.csv b": "b",
	} {
		t.Chdir(t.TempDir())
		g.Types(t, "dataset cp "+line).Wants(t, 0, "")
		if got, err := os.ReadFile(want); string(got) != "x" {
			t.Errorf("%s: %q, %v", line, got, err)
		}
	}
	g.Types(t, "dataset cp ./a.csv rows:/").Wants(t, 1, "", "read-only")
}

func TestCopyNeitherMixesNorOverwritesVersions(t *testing.T) {
	g, made := clitest.NewAgent(t), time.Unix(1e9, 123456789)
	versions := map[string][]string{
		"fit@1": {"model"}, "fit@2": {"model", "notes"}, "fit@3": {"epoch-10"}, "fit@4": {"steps/100"}, "fit@5": {"steps/200"},
	}
	g.HandleFunc("GET /ddocker/datasets", func(w http.ResponseWriter, _ *http.Request) {
		var list []protocol.Dataset
		for ref := range versions {
			list = append(list, protocol.Dataset{Name: "fit", Version: int(ref[4] - '0'), Hosts: []string{"n1"}})
		}
		fmt.Fprint(w, clitest.AsJSON(list))
	})
	timeOf := func(ref string) time.Time { return made.Add(time.Duration(ref[4]) * time.Millisecond) }
	g.HandleFunc("GET /ddocker/datasets/{ref}/files", func(w http.ResponseWriter, r *http.Request) {
		for _, name := range versions[r.PathValue("ref")] {
			if dir, _, isBelow := strings.Cut(name, "/"); isBelow {
				fmt.Fprintln(w, clitest.AsJSON(protocol.DatasetFile{Path: dir, IsDirectory: true}))
			}
			fmt.Fprintln(w, clitest.AsJSON(protocol.DatasetFile{Path: name, Bytes: 5, Modified: timeOf(r.PathValue("ref"))}))
		}
	})
	g.HandleFunc("GET /ddocker/datasets/{ref}/archive", func(w http.ResponseWriter, r *http.Request) {
		ref, out := r.PathValue("ref"), tar.NewWriter(w)
		w.Header().Set(protocol.HeaderDatasetVersion, ref)
		if versions["fit@5"] == nil {
			w.Header().Set(protocol.HeaderDatasetRemoved, "5")
		}
		names := []string{"model"}
		if r.FormValue("path") == "/." {
			names = versions[ref]
			require.NoError(t, out.WriteHeader(&tar.Header{Name: "./", Typeflag: tar.TypeDir}))
		}
		for _, name := range names {
			require.NoError(t, out.WriteHeader(&tar.Header{Format: tar.FormatPAX, Name: name, Size: 5, ModTime: timeOf(ref)}))
			io.WriteString(out, ref)
		}
		require.NoError(t, out.Close())
	})

	t.Chdir(t.TempDir())
	require.NoError(t, os.WriteFile("unrelated", nil, 0o666))
	g.Types(t, "dataset cp fit@1 .").Wants(t, 0, "")
	g.Types(t, "dataset cp fit@1 .").Wants(t, 0, "")
	g.Types(t, "dataset cp fit@2 .").Wants(t, 1, "", "nothing was copied", `other sizes or times ("model")`)
	g.Types(t, "dataset cp fit@3 .").Wants(t, 1, "", "nothing was copied", `files of fit@1 ("model")`)
	g.Types(t, "dataset cp fit@2:model .").Wants(t, 0, "", `as "model~1"`)

	names, _ := filepath.Glob("*")
	if first, _ := os.ReadFile("model~1"); string(first) != "fit@1" || strings.Join(names, " ") != "model model~1 unrelated" {
		t.Errorf("there is %s, and the first model is %q", names, first)
	}

	// The cluster forgets a version that is pruned.
	t.Chdir(t.TempDir())
	g.Types(t, "dataset cp fit@4 .").Wants(t, 0, "")
	delete(versions, "fit@4")
	g.Types(t, "dataset cp fit@5 .").Wants(t, 1, "", "nothing was copied", `may be from another version ("steps/100")`)
	g.Types(t, "dataset cp fit@3 .").Wants(t, 1, "", "nothing was copied", `may be from another version ("steps")`)

	// A copy that was killed can be repeated.
	t.Chdir(t.TempDir())
	require.NoError(t, os.WriteFile(".ddocker-fetch-0a1b2c3d", nil, 0o666))
	g.Types(t, "dataset cp fit@5 .").Wants(t, 0, "")
	g.Types(t, "dataset cp fit@5 .").Wants(t, 0, "")

	// No gap in the numbers shows that the newest version was removed.
	delete(versions, "fit@5")
	g.Types(t, "dataset cp fit@3 .").Wants(t, 1, "", "nothing was copied", `may be from another version ("steps")`)
}

func TestRemoveAsksAboutSeveralVersions(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers(protocol.PathPlan, http.StatusOK, `{"Effects":[{"Change":"removed","Kind":"dataset","ID":"a","Version":1},{"Change":"removed","Kind":"dataset","ID":"b","Version":2}]}`)
	g.Answers("DELETE /ddocker/datasets/rows", http.StatusOK, `{"removed":["rows@1","rows@2"]}`)
	for _, answer := range []string{"n", "y"} {
		user := g.SitsDown(t, "dataset", "rm", "rows")
		user.WaitsFor("2 dataset versions")
		user.Types(answer + "\n")
		user.LeavesWith(0)
		if strings.HasPrefix(strings.Join(g.Changes(), ""), "DELETE /ddocker/datasets/rows?expect-plan=") != (answer == "y") {
			t.Errorf("after %q: %v", answer, g.Changes())
		}
	}
}

func TestCommandsSayWhoReadsADatasetAndWhoseItIs(t *testing.T) {
	const private = `{` + rows + `,"sharing":"private","readers":"owner","hosts":["n1","n2"]}`
	const readers = "Dataset rows is readable only by ann and administrators.\n"
	g := clitest.NewAgent(t)
	g.Answers("POST /ddocker/volumes/work/dataset", http.StatusOK, `{"created":`+private+`}`)
	g.Answers("POST /ddocker/datasets/ann/rows/sharing", http.StatusOK, `{"dataset":`+private+`,"warnings":["nb cannot start"]}`)
	g.Answers("GET /ddocker/datasets", http.StatusOK, `[`+private+`]`)
	g.HandleFunc("GET /ddocker/datasets/rows/archive", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set(protocol.HeaderDatasetOwner, "ann")
	})

	g.Types(t, "dataset create --private rows -v work").Wants(t, 0, "rows@2\n", readers)
	g.Types(t, "dataset unshare ann/rows").Wants(t, 0, readers, "nb cannot start")
	g.Types(t, "dataset ls --format {{.Sharing}}|{{.Readers}}").Wants(t, 0, "private|owner\n")
	g.Types(t, "dataset cp rows -").Wants(t, 0, "", "Dataset rows belongs to ann")
	if got := fmt.Sprint(g.Changes()); strings.Count(got, "private=1") != 2 {
		t.Errorf("the agent got %s", got)
	}
}

func TestCreateNamesCredentialsAlsoWhenQuiet(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("POST /ddocker/volumes/home/dataset", http.StatusOK, `{"created":{`+rows+`,"omitted":{"count":1,"paths":[".ssh"]}}}`)
	g.Answers("POST /ddocker/volumes/all/dataset", http.StatusOK, `{"created":{`+rows+`}}`)
	g.Types(t, "dataset create -q rows -v home").Wants(t, 0, "rows@2\n", `".ssh"`, "--keep-credentials")
	g.Types(t, "dataset create -q rows -v all --keep-credentials").Wants(t, 0, "rows@2\n")
	for _, request := range []string{"home/dataset?name=rows", "all/dataset?keep-credentials=true&name=rows"} {
		if !g.Received("POST /ddocker/volumes/" + request) {
			t.Errorf("it did %q", g.Changes())
		}
	}

	t.Chdir(t.TempDir())
	for _, name := range strings.Fields("data .env a.env b.env c.env d.env e.env f.env g.env h.env i.env j.env") {
		if err := os.WriteFile(name, nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	g.HandleFunc("GET /ddocker/datasets/rows/draft", func(w http.ResponseWriter, r *http.Request) {
		http.Error(w, "no room for "+r.FormValue("files")+" files", http.StatusInsufficientStorage)
	})
	g.Types(t, "dataset create -q rows .").Wants(t, 1, "", `".env", "a.env"`, `"i.env" and 1 more`, "for 1 files")
	g.Types(t, "dataset create -q rows . --keep-credentials").Wants(t, 1, "", "for 12 files")
}

func TestPruneRemovesOnlyWhatWasClearlyAskedAndApproved(t *testing.T) {
	const route = "POST " + protocol.PathPruneDatasets
	g := clitest.NewAgent(t)
	g.Answers("POST "+protocol.PathPlan, http.StatusOK, `{"Effects":[
		{"Change":"removed","Kind":"dataset","ID":"a","Name":"rows@1","Owner":"ann"},
		{"Change":"removed","Kind":"dataset","ID":"b","Name":"rows@2","Owner":"ann"},
		{"Change":"kept","Kind":"dataset","ID":"c","Name":"rows@3","Owner":"ann","Detail":"mounted by container nb"}]}`)
	g.Answers(route, http.StatusOK, `{"removed":["rows@1"]}`)

	for _, vague := range []string{"", " rows", " --keep 0", " --keep 2 --all-users", " --keep 2 --older="} {
		g.Types(t, "dataset prune -f"+vague).Wants(t, 125, "", "--older")
	}
	g.Types(t, "dataset prune --keep 1 --dry-run --format {{.Change}}").Wants(t, 0, "removed\nremoved\nkept\n")
	g.Runs(t, "n\n", "dataset", "prune", "--keep", "1").Wants(t, 0, "", "mounted by container nb")
	if changes := strings.Join(g.Changes(), " "); strings.Contains(changes, route) {
		t.Fatalf("sent %s without an approval", changes)
	}

	g.Types(t, "dataset prune --older 3d --yes").Wants(t, 0, "rows@1\n", "rows@2 was skipped")
	var approved protocol.DatasetPrune
	g.Body(t, route, &approved)
	if fmt.Sprint(approved.Owners) != "map[a:ann b:ann]" {
		t.Errorf("approved %v", approved.Owners)
	}
}
