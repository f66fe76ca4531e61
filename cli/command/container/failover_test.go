package container_test

import (
	"net/http"
	"testing"

	"ddocker/cli/clitest"
	"ddocker/protocol"
)

func TestTheEndOfABackupSaysWhatThatMeansForFailover(t *testing.T) {
	g := clitest.NewAgent(t)
	for name, is := range map[string]*protocol.Failover{"db": {Delay: "10s"}, "nb": nil} {
		g.Answers("DELETE "+protocol.FillPath(protocol.PathBackup, name), http.StatusNoContent, "")
		g.Answers("GET "+protocol.FillPath(protocol.PathWhy, name), http.StatusOK, clitest.AsJSON(protocol.Explanation{Failover: is}))
	}
	g.Runs(t, "", "backup", "db", "off").Wants(t, 0, "db has no backup now.\n", `not at all if it has a local volume: see "ddocker why db"`)
	g.Runs(t, "", "backup", "nb", "off").Wants(t, 0, "nb has no backup now.\n")
}
