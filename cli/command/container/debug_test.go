package container_test

import (
	"bufio"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/docker/docker/pkg/stdcopy"

	"ddocker/cli/clitest"
	"ddocker/protocol"
)

func TestDebugRunsACommandInACopyOfTheFailedMember(t *testing.T) {
	g, untied := clitest.SweepCluster(t), make(chan struct{})
	g.Answers("GET /containers/lr/json", http.StatusNotFound, `{"message":"No such container: lr"}`)
	g.Answers("GET /containers/{name}/json", http.StatusOK, `{"Id":"c0","Config":{"OpenStdin":true}}`)
	g.Answers("POST /ddocker/containers/lr-2/debug", http.StatusCreated, `{"Id":"c0"}`)
	g.Hijacks("POST /containers/c0/attach", func(in io.Reader, _ io.Writer) {
		if text, _ := io.ReadAll(in); len(text) > 0 { // the agent would keep the copy's input open after a lost connection
			t.Errorf("the copy itself got %q", text)
		}
		close(untied)
	})
	g.Answers("POST /containers/{name}/start", http.StatusNoContent, "")
	g.Answers("POST /containers/{name}/exec", http.StatusCreated, `{"Id":"e1"}`)
	g.Answers("GET /exec/e1/json", http.StatusOK, `{"ExitCode":7}`)
	g.Hijacks("POST /exec/e1/start", func(in io.Reader, out io.Writer) {
		io.WriteString(stdcopy.NewStdWriter(out, stdcopy.Stdout), "got "+lineOf(in))
	})
	g.Runs(t, "ls\n", "debug", "--gpus", "0", "lr").Wants(t, 7, "got ls\n")
	<-untied
	got := regexp.MustCompile(`-debug-\w+|\?std\S+`).ReplaceAllStringFunc(strings.Join(g.Changes(), "\n"), func(s string) string { return s[:4] })
	const want = "POST /ddocker/containers/lr-2/debug?name=lr-2-deb\nPOST /containers/c0/attach?std\nPOST /containers/c0/start\n" +
		"POST /containers/c0/exec\nPOST /exec/e1/start\nDELETE /containers/c0?force=1"
	var size protocol.Size
	if g.Body(t, "POST /ddocker/containers/lr-2/debug", &size); got != want || clitest.AsJSON(size) != `{"gpus":[{}]}` {
		t.Errorf("it asked for %s with:\n%s", clitest.AsJSON(size), got)
	}
}

func TestDebugAndExecSayWhatToType(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("GET /ddocker/jobs/lr", http.StatusOK, `{"Name":"lr","Members":[{"Name":"lr-1","State":"failed"},{"Name":"lr-2","State":"failed"}]}`)
	g.Answers("GET /containers/lr/json", http.StatusNotFound, `{"message":"No such container: lr"}`)
	g.Answers("GET /containers/{name}/json", http.StatusOK, `{"State":{},"Config":{"Labels":{"ddocker.job":"lr"}}}`)
	g.Answers("POST /containers/lr-1/exec", http.StatusConflict, `{"message":"container 3821fc is not running"}`)
	g.HandleFunc("POST /ddocker/containers/lr-1/debug", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set(protocol.HeaderRefusal, string(protocol.KindFull))
		http.Error(w, "h1 has no free GPU", http.StatusServiceUnavailable)
	})
	g.Runs(t, "", "exec", "lr-1", "ls").Wants(t, 125, "", `"ddocker debug lr-1"`)
	g.Runs(t, "", "debug", "lr").Wants(t, 125, "", "job lr has 2 failed members")
	g.Runs(t, "", "debug", "lr-1").Wants(t, 125, "", "h1 has no free GPU", "ddocker debug --gpus 0")
}

// lineOf reads one line that the other side of a hijacked stream sends.
func lineOf(in io.Reader) string {
	line, _ := bufio.NewReader(in).ReadString('\n')
	return line
}
