package cli

import (
	"net/http"
	"testing"

	"ddocker/protocol"
)

func TestOnlyCommandsThatShowAnInspectionAcceptOneForASilentHost(t *testing.T) {
	g := newAgent(t)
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
	g.runs(t, "", "inspect", "-f", "{{.State.Status}}", "web").wants(t, 0, "unreachable\n")
	g.runs(t, "", "port", "web", "80").wants(t, 0, "0.0.0.0:8080\n", "h2 is silent")
	g.runs(t, "", "port", "--format", "{{.HostPort}}", "web").wants(t, 0, "8080\n")
	g.runs(t, "", "attach", "web").wants(t, 1, "", "h2 is silent")
}

func TestStopSaysThatAContainerOnASilentHostMayStillRun(t *testing.T) {
	g := newAgent(t)
	g.HandleFunc("POST /containers/web/stop", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set(protocol.HeaderWarning, "web%20may%20still%20be%20running")
		w.WriteHeader(http.StatusNoContent)
	})
	g.runs(t, "", "stop", "web").wants(t, 0, "web\n", "web may still be running")
}

func TestATerminalShowsNothingAsFreeOnAHostThatIsDown(t *testing.T) {
	g := newAgent(t)
	g.answers("GET /ddocker/nodes", http.StatusOK, `[{"Name":"h2","State":"down","Cores":4,"GPUs":[{"Model":"TITAN Xp","Free":true},{"Model":"TITAN Xp"}]}]`)
	wantWords(t, g.showsOnTerminal(t, "nodes"), "2 down")
	g.runs(t, "", "nodes", "--format", "{{.GPUs}}").wants(t, 0, "1/2 TITAN Xp\n")
}

func TestPsShowsAKnownEndOnAHostThatIsDown(t *testing.T) {
	g := newAgent(t)
	g.answers("GET /containers/json", http.StatusOK, `[{"Id":"1","Names":["/job"],"State":"exited","Status":"Exited (3) 2 hours ago (host down)","Ddocker":{"Unreachable":true}}]`)
	g.runs(t, "", "ps", "-a", "--format", "{{.Running}} {{.ExitCode}} {{.IsUnreachable}}").wants(t, 0, "False 3 true\n")
}
