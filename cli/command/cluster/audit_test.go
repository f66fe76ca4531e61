package cluster_test

import (
	"net/http"
	"strings"
	"testing"

	"ddocker/cli/clitest"
	"ddocker/cli/command/cluster"
	"ddocker/protocol"
)

func TestAuditLeavesOutNothingInSilence(t *testing.T) {
	entry := func(user string) string { return clitest.AsJSON(protocol.AuditEntry{User: user, Owner: "bob"}) + "\n" }
	g := clitest.NewAgent(t)
	g.Answers(protocol.PathAudit, http.StatusOK, strings.Repeat(entry("bob"), cluster.AuditTail-1)+entry(protocol.ClusterUser))
	clitest.WantWords(t, g.Runs(t, "", "audit").Stderr, "newest 100 entries", "--tail all")
	if r := g.Runs(t, "", "audit", "-n", "100", "--user", "carol", "--json"); r.Stderr != "" || !g.Received("GET /ddocker/audit?tail=100&user=carol") {
		t.Errorf("it says %q, and has asked %q", r.Stderr, g.Asked)
	}
	g.Runs(t, "", "audit", "--user", protocol.ClusterUser, "--format", "{{.User}}").Wants(t, 0, strings.Repeat("bob\n", cluster.AuditTail-1)+"(cluster)\n")
	if !g.Received("GET /ddocker/audit?tail=all&user=%28cluster%29") {
		t.Errorf("--format did not ask for all entries: %q", g.Asked)
	}
	g.Runs(t, "", "audit", "-n", "x").Wants(t, 125, "", "invalid --tail")
}

func TestAuditShowsActionsOnATerminalAndRequestsInAPipe(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers(protocol.PathAudit, http.StatusOK, `{"method":"POST","route":"/containers/create","object":"nb","args":"name=nb","status":201}
{"method":"PUT","route":"/containers/{}/archive","object":"nb","args":"path=%2Ftmp","from":"10.0.0.7:4000","status":200}
{"method":"POST","route":"/images/prune","args":"filters={%22node%22:{%22h2%22:true}}","status":200}
{"method":"DELETE","route":"/volumes/{}","object":"data","status":403,"error":"not yours"}`)
	clitest.WantWords(t, g.ShowsOnTerminal(t, "audit"), "ACTION", "image prune node=h2\n", "create nb\n", "cp to nb path=/tmp, from 10.0.0.7\n", "volume rm data: DENIED: not yours")
	clitest.WantWords(t, g.Runs(t, "", "audit").Stdout, "REQUEST", "PUT /containers/nb/archive?path=%2Ftmp")
}
