package job_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"ddocker/cli/clitest"
	"ddocker/protocol"
)

// slowSweep has the sweep lr, whose second member is held back and draws a bar, and the sweep old, which has ended.
func slowSweep(t *testing.T) *clitest.Agent {
	g := clitest.NewAgent(t)
	g.Answers("GET /ddocker/jobs/lr", http.StatusOK, `{"Name":"lr","State":"runs","Runs":2,"Waits":1,"Members":[
	 {"Name":"lr-1","ID":"a1","Index":1,"State":"runs","GPUWorkedRatio":[0.91,null]},
	 {"Name":"lr-2","ID":"a2","Index":2,"State":"runs","GPUWorkedRatio":[0.18],"CPUSeconds":7.5,"Limit":"thread"},
	 {"Name":"lr-3","ID":"a3","Index":3,"State":"waits"}]}`)
	g.Answers("GET /ddocker/jobs/old", http.StatusOK, `{"Name":"old","State":"done","Done":1,"Members":[{"Name":"old-1","ID":"b1","Index":1,"State":"done"}]}`)
	g.Answers("GET /ddocker/why/lr-2", http.StatusOK, `{"Name":"lr-2","Work":"The limit is one thread."}`)
	g.Answers("GET /ddocker/why/lr-3", http.StatusOK, `{"Name":"lr-3","Says":"It is queued."}`)
	g.Answers("GET /containers/json", http.StatusOK, `[{"Id":"a1","Names":["/lr-1"],"State":"running"},{"Id":"a2","Names":["/lr-2"],"State":"running"},
	 {"Id":"a3","Names":["/lr-3"],"State":"created"},{"Id":"b1","Names":["/old-1"],"State":"exited"},{"Id":"c1","Names":["/nb"],"State":"running"}]`)
	g.Answers("GET /containers/{id}/stats", http.StatusOK, `{}`)
	g.Answers("GET /containers/lr-2/json", http.StatusOK, `{"Id":"lr-2","Config":{"Tty":true}}`)
	for _, name := range []string{"lr-1", "lr-2"} {
		g.HandleFunc("GET /containers/"+name+"/logs", func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Query().Has(protocol.QueryBars) && name == "lr-2" {
				fmt.Fprint(w, `{"Stdout":"42%|####"}`)
			}
		})
	}
	return g
}

func TestAJobShowsItsWork(t *testing.T) {
	t.Parallel()
	g := slowSweep(t)
	for _, c := range []struct{ line, want string }{
		{"jobs lr --format {{.AtWork}},{{.Limit}}", "91%,\n18%,thread\n-,\n"},
		{"jobs lr --format json", `"CPUSeconds":7.5`},
		{"why lr", "It is queued. The job's slowest member is lr-2. The limit is one thread.\n"},
		{"stats --no-stream --format {{.Name}}. lr", "lr-1.\nlr-2.\n"},
		{"stats old", `No member of job old is running: see "ddocker jobs old".`},
		{"logs lr", "lr-2 | 42%|####\n"},
		{"logs lr-2", "\r42%|####\n"},
	} {
		got := g.Runs(t, "", strings.Fields(c.line)...)
		if got.Code != 0 || !strings.Contains(got.Stdout+got.Stderr, c.want) || strings.Contains(got.Stdout, "lr-3.") {
			t.Errorf("%s exits with %d and prints %q and %q, want %q", c.line, got.Code, got.Stdout, got.Stderr, c.want)
		}
	}
}
