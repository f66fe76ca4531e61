package cluster_test

import (
	"net/http"
	"strings"
	"testing"

	"ddocker/cli/clitest"
)

func TestRaftShowsAndSteers(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("GET /ddocker/raft", http.StatusOK, `{"Leader":"h1","Term":3,"State":"Follower","Index":9,"Commit":8,"Applied":7,
	 "LastContact":"12ms","Voters":1,"Servers":[{"ID":"1f","Name":"h1","Address":"10.0.0.1:7722","Role":"leader","Alive":true}]}`)
	g.Answers("POST /ddocker/raft/", http.StatusOK, "")
	g.Runs(t, "", "raft", "status").Wants(t, 0, "Leader:        h1\nState:         Follower\nTerm:          3\nIndex:         9\n"+
		"Commit:        8\nApplied:       7\nLast contact:  12ms\nVoters:        1\nServers:       1\n")
	g.Runs(t, "", "raft", "peers").Wants(t, 0, "NAME   ADDRESS         ROLE     ALIVE   ID\nh1     10.0.0.1:7722   leader   true    1f\n")
	g.Runs(t, "", "raft", "transfer-leader", "h2").Wants(t, 0, "")
	g.Runs(t, "", "raft", "snapshot").Wants(t, 0, "")
	if got := strings.Join(g.Changes(), ", "); got != "POST /ddocker/raft/transfer-leader?to=h2, POST /ddocker/raft/snapshot" {
		t.Errorf("it did %s", got)
	}
}

func TestVotesAreChangedByWhoIsSure(t *testing.T) {
	const demote = "Host h2 will never vote on the log: another host becomes a voter first, if one is available.\n"
	for _, c := range []struct {
		name, stdin, outlook string
		args                 []string
		says, changes        string
	}{
		{"promote", "y\n", `{"Voters":3,"Then":3}`, []string{"promote", "h2"},
			"Host h2 will always vote on the log: when its log is up to date, it replaces a voter that the cluster chose.\nAre you sure you want to continue? [y/N] ", "POST /ddocker/raft/promote/h2"},
		{"demote to three", "", `{"Voters":5,"Then":3}`, []string{"demote", "-y", "h2"}, demote + "Then 3 hosts will vote, instead of 5.\n", "POST /ddocker/raft/demote/h2"},
		{"demote to one", "", `{"Voters":3,"Then":1}`, []string{"demote", "-y", "h2"},
			demote + "Only one host will vote then, instead of 3: while it is down, the cluster cannot start anything new.\n", "POST /ddocker/raft/demote/h2"},
		{"not sure", "n\n", `{"Voters":3,"Then":3}`, []string{"demote", "h2"}, demote, ""},
		{"leave it to the cluster", "", `{"Voters":1,"Then":3}`, []string{"demote", "--auto", "-y", "h2"},
			"The cluster will decide again whether host h2 votes on the log.\n", "POST /ddocker/raft/automatic/h2"},
	} {
		t.Run(c.name, func(t *testing.T) {
			g := clitest.NewAgent(t)
			g.Answers("GET /ddocker/raft/", http.StatusOK, c.outlook)
			g.Answers("POST /ddocker/raft/", http.StatusNoContent, "")
			g.Runs(t, c.stdin, append([]string{"raft"}, c.args...)...).Wants(t, 0, "", c.says)
			if got := strings.Join(g.Changes(), ", "); got != c.changes {
				t.Errorf("it did %q", got)
			}
		})
	}
	g := clitest.NewAgent(t)
	g.Answers("GET /ddocker/raft/", http.StatusNotFound, `{"message":"No such node: h9: see \"ddocker nodes\""}`)
	r := g.Runs(t, "y\n", "raft", "demote", "h9")
	if r.Wants(t, 1, "", "No such node: h9"); strings.Contains(r.Stderr, "sure") || len(g.Changes()) > 0 {
		t.Errorf("the command asks about a host that does not exist: %s", r.Stderr)
	}
}
