package network_test

import (
	"net/http"
	"testing"

	"ddocker/cli/clitest"
)

func TestNetworkListHasHostsAndKeepsDockersColumnsInAPipe(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("GET /networks", http.StatusOK, `[{"Id":"0123456789abcdef","Name":"old","Driver":"bridge","Scope":"local","Ddocker":{"Node":"h2"}}]`)
	g.Runs(t, "", "network", "ls").Wants(t, 0, "NETWORK ID     NAME      DRIVER    SCOPE\n0123456789ab   old       bridge    local\n")
	g.Runs(t, "", "network", "ls", "--format", "{{.ID}} {{.Host}}/{{.Name}}").Wants(t, 0, "0123456789ab h2/old\n")
}
