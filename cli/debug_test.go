package cli

import (
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/docker/docker/pkg/stdcopy"

	"ddocker/protocol"
)

func TestDebugRunsACommandInACopyOfTheFailedMember(t *testing.T) {
	g, untied := sweepCluster(t), make(chan struct{})
	g.answers("GET /containers/lr/json", http.StatusNotFound, `{"message":"No such container: lr"}`)
	g.answers("GET /containers/{name}/json", http.StatusOK, `{"Id":"c0","Config":{"OpenStdin":true}}`)
	g.answers("POST /ddocker/containers/lr-2/debug", http.StatusCreated, `{"Id":"c0"}`)
	g.hijacks("POST /containers/c0/attach", func(in io.Reader, _ io.Writer) {
		if text, _ := io.ReadAll(in); len(text) > 0 { // the agent would keep the copy's input open after a lost connection
			t.Errorf("the copy itself got %q", text)
		}
		close(untied)
	})
	g.answers("POST /containers/{name}/start", http.StatusNoContent, "")
	g.answers("POST /containers/{name}/exec", http.StatusCreated, `{"Id":"e1"}`)
	g.answers("GET /exec/e1/json", http.StatusOK, `{"ExitCode":7}`)
	g.hijacks("POST /exec/e1/start", func(in io.Reader, out io.Writer) {
		io.WriteString(stdcopy.NewStdWriter(out, stdcopy.Stdout), "got "+lineOf(in))
	})
	g.runs(t, "ls\n", "debug", "--gpus", "0", "lr").wants(t, 7, "got ls\n")
	<-untied
	got := regexp.MustCompile(`-debug-\w+|\?std\S+`).ReplaceAllStringFunc(strings.Join(g.changes(), "\n"), func(s string) string { return s[:4] })
	const want = "POST /ddocker/containers/lr-2/debug?name=lr-2-deb\nPOST /containers/c0/attach?std\nPOST /containers/c0/start\n" +
		"POST /containers/c0/exec\nPOST /exec/e1/start\nDELETE /containers/c0?force=1"
	var size protocol.Size
	if g.body(t, "POST /ddocker/containers/lr-2/debug", &size); got != want || asJSON(size) != `{"gpus":[{}]}` {
		t.Errorf("it asked for %s with:\n%s", asJSON(size), got)
	}
}

func TestDebugAndExecSayWhatToType(t *testing.T) {
	g := newAgent(t)
	g.answers("GET /ddocker/jobs/lr", http.StatusOK, `{"Name":"lr","Members":[{"Name":"lr-1","State":"failed"},{"Name":"lr-2","State":"failed"}]}`)
	g.answers("GET /containers/lr/json", http.StatusNotFound, `{"message":"No such container: lr"}`)
	g.answers("GET /containers/{name}/json", http.StatusOK, `{"State":{},"Config":{"Labels":{"ddocker.job":"lr"}}}`)
	g.answers("POST /containers/lr-1/exec", http.StatusConflict, `{"message":"container 3821fc is not running"}`)
	g.answers("POST /ddocker/containers/lr-2/debug", http.StatusNotFound, `{"message":"page not found"}`)
	g.HandleFunc("POST /ddocker/containers/lr-1/debug", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set(protocol.HeaderRefusal, string(protocol.KindFull))
		http.Error(w, "h1 has no free GPU", http.StatusServiceUnavailable)
	})
	g.runs(t, "", "exec", "lr-1", "ls").wants(t, 1, "", `"ddocker debug lr-1"`)
	g.runs(t, "", "debug", "lr").wants(t, 125, "", "job lr has 2 failed members")
	g.runs(t, "", "debug", "lr-1").wants(t, 125, "", "h1 has no free GPU", "ddocker debug --gpus 0")
	g.runs(t, "", "debug", "lr-2").wants(t, 125, "", "too old for debug")
}
