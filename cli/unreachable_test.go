package cli_test

import (
	"net/http"
	"testing"

	"ddocker/cli/clitest"
	"ddocker/protocol"
)

func TestOnlyCommandsThatShowAnInspectionAcceptOneForASilentHost(t *testing.T) {
	g := clitest.NewAgent(t)
	g.HandleFunc("GET /containers/web/json", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if !r.URL.Query().Has(protocol.QueryUnreachable) {
			w.WriteHeader(http.StatusServiceUnavailable)
			w.Write([]byte(`{"message":"h2 is silent"}`))
			return
		}
		w.Header().Set(protocol.HeaderWarning, "h2%20is%20silent")
		w.Write([]byte(`{"State":{"Status":"unreachable"},"NetworkSettings":{"Ports":{"80/tcp":[{"HostIp":"0.0.0.0","HostPort":"8080"}]}}}`))
	})
	g.Runs(t, "", "inspect", "-f", "{{.State.Status}}", "web").Wants(t, 0, "unreachable\n")
	g.Runs(t, "", "port", "web", "80").Wants(t, 0, "0.0.0.0:8080\n", "h2 is silent")
	g.Runs(t, "", "port", "--format", "{{.HostPort}}", "web").Wants(t, 0, "8080\n")
	g.Runs(t, "", "attach", "web").Wants(t, 1, "", "h2 is silent")
}

func TestStopSaysThatAContainerOnASilentHostMayStillRun(t *testing.T) {
	g := clitest.NewAgent(t)
	g.HandleFunc("POST /containers/web/stop", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set(protocol.HeaderWarning, "web%20may%20still%20be%20running")
		w.WriteHeader(http.StatusNoContent)
	})
	g.Runs(t, "", "stop", "web").Wants(t, 0, "web\n", "web may still be running")
}

func TestATerminalShowsNothingAsFreeOnAHostThatIsDown(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("GET /ddocker/nodes", http.StatusOK, `[{"Name":"h2","State":"down","Cores":4,"GPUs":[{"Model":"TITAN Xp","Free":true},{"Model":"TITAN Xp"}]}]`)
	clitest.WantWords(t, g.ShowsOnTerminal(t, "nodes"), "2 down")
	g.Runs(t, "", "nodes", "--format", "{{.GPUs}}").Wants(t, 0, "1/2 TITAN Xp\n")
}

func TestPsShowsAKnownEndOnAHostThatIsDown(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("GET /containers/json", http.StatusOK, `[{"Id":"1","Names":["/job"],"State":"exited","Status":"Exited (3) 2 hours ago (host down)","Ddocker":{"Unreachable":true}}]`)
	g.Runs(t, "", "ps", "-a", "--format", "{{.Running}} {{.ExitCode}} {{.IsUnreachable}}").Wants(t, 0, "False 3 true\n")
}
