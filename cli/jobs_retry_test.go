package cli

import (
	"archive/tar"
	"bytes"
	"encoding/base64"
	"net/http"
	"slices"
	"strings"
	"testing"

	"ddocker/protocol"
)

func TestARetryWithCodeGivesItToTheFailedAndQueuedMembersFirst(t *testing.T) {
	t.Chdir(writeCode(t, map[string]int64{"train.py": 1, "lib/a.py": 1, "out/keep": 1}))
	g := newAgent(t)
	g.answers("GET /ddocker/jobs/lr", http.StatusOK, `{"Name":"lr","Code":"code.ddocker/ann:old","Done":1,"Failed":1,"Waits":1,"Members":[
		{"Name":"lr-1","State":"done"},{"Name":"lr-2","State":"failed"},{"Name":"lr-3","State":"waits"}]}`)
	g.answers("GET /ddocker/jobs/bare", http.StatusOK, `{"Name":"bare","Failed":1,"Members":[{"Name":"bare","State":"failed"}]}`)
	g.answers("GET /containers/lr-1/json", http.StatusOK, `{"Config":{"Labels":{"`+protocol.LabelJobDir+`":"project"}}}`)
	g.answers("GET /containers/lr-2/changes", http.StatusOK, `[{"Path":"/workspace/train.py"},{"Path":"/workspace/lib","Kind":2},{"Path":"/workspace/out"},{"Path":"/workspace/out/x","Kind":1}]`)
	g.answers("GET "+protocol.PathCode, http.StatusOK, `{"Name":"new"}`)
	g.answers("POST /ddocker/queue/{name}/{verb}", http.StatusNoContent, "")

	g.runs(t, "", "jobs", "retry", "--code", "lr").wants(t, 1, "", `submitted from a directory named "project"`)
	g.runs(t, "", "jobs", "retry", "--code", "lib", "lr").wants(t, 125, "", `write --code="lib"`)
	g.runs(t, "", "jobs", "retry", "--code=", "lr").wants(t, 125, "", "--code= is empty")
	g.runs(t, "", "jobs", "retry", "--code", "bare").wants(t, 1, "", "submitted without a directory")
	r := g.runs(t, "", "jobs", "retry", "--code=./", "lr")
	for _, said := range []string{`"train.py" does not reach lr-2`, `"lib/a.py" does not reach lr-2`, "goes to 2 members", "0 running and 1 done", "Queued 1 member"} {
		r.wants(t, 0, "lr\n", said)
	}
	want := []string{"POST /ddocker/queue/lr-3/code?image=new", "POST /ddocker/queue/lr-2/code?image=new", "POST /ddocker/queue/lr-2/join"}
	got := slices.DeleteFunc(g.changes(), func(request string) bool { return strings.HasPrefix(request, "HEAD ") })
	if !slices.Equal(got, want) || strings.Contains(r.stderr, "keep") {
		t.Errorf("it did %q: %+v", got, r)
	}
}

func TestAMemberThatCannotGetNewCodeKeepsNoOtherFromItsRetry(t *testing.T) {
	t.Chdir(writeCode(t, map[string]int64{"train.py": 1}))
	g := newAgent(t)
	g.answers("GET /ddocker/jobs/lr", http.StatusOK, `{"Name":"lr","Code":"code.ddocker/ann:old","Failed":2,"Members":[
		{"Name":"lr-1","State":"failed"},{"Name":"lr-2","State":"failed"}]}`)
	g.answers("GET /containers/lr-2/changes", http.StatusOK, `[]`)
	g.answers("GET "+protocol.PathCode, http.StatusOK, `{"Name":"new"}`)
	g.answers("POST /ddocker/queue/lr-1/code", http.StatusNotFound, `{"message":"it is lost"}`)
	g.answers("POST /ddocker/queue/{name}/{verb}", http.StatusNoContent, "")

	r := g.runs(t, "", "jobs", "retry", "--code=./", "lr")
	for _, said := range []string{"goes to 1 member", "Queued 1 member", "lr-1: it is lost"} {
		r.wants(t, 1, "", said)
	}
	if got := g.changes(); !slices.Contains(got, "POST /ddocker/queue/lr-2/join") || slices.Contains(got, "POST /ddocker/queue/lr-1/join") {
		t.Errorf("it did %q", got)
	}
}

func TestNewCodeReplacesAFileThatAMemberHasOnlyMadeExecutable(t *testing.T) {
	t.Chdir(writeCode(t, map[string]int64{"run.sh": 1, "notes": 1, "other": 1}))
	g := newAgent(t)
	g.answers("GET /ddocker/jobs/cx", http.StatusOK, `{"Name":"cx","Code":"code.ddocker/ann:old","Failed":1,"Members":[{"Name":"cx","State":"failed"}]}`)
	g.answers("GET /containers/cx/changes", http.StatusOK, `[{"Path":"/workspace/run.sh"},{"Path":"/workspace/notes"}]`)
	g.HandleFunc("HEAD /containers/cx/archive", func(w http.ResponseWriter, r *http.Request) {
		year := map[string]string{"/workspace/run.sh": "2000", "/workspace/notes": "2026"}[r.FormValue("path")]
		w.Header().Set("X-Docker-Container-Path-Stat", base64.StdEncoding.EncodeToString([]byte(`{"mtime":"`+year+`-01-01T00:00:00Z"}`)))
	})
	g.answers("PUT /containers/cx/archive", http.StatusOK, "")
	g.answers("GET "+protocol.PathCode, http.StatusOK, `{"Name":"new"}`)
	g.answers("POST /ddocker/queue/{name}/{verb}", http.StatusNoContent, "")

	r := g.runs(t, "", "jobs", "retry", "--code=./", "cx")
	r.wants(t, 0, "cx\n", `"notes" does not reach cx`, `notes" "cx:/workspace/notes"`)
	var copied []string
	archive := tar.NewReader(bytes.NewReader(g.bodies["PUT /containers/cx/archive"]))
	for h, err := archive.Next(); err == nil; h, err = archive.Next() {
		copied = append(copied, h.Name)
	}
	if !slices.Equal(copied, []string{"workspace/run.sh"}) || strings.Contains(r.stderr, "run.sh") {
		t.Errorf("it copied %q: %+v", copied, r)
	}
}
