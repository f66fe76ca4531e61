package blackbox

import (
	"net/http"
	"testing"

	"ddocker/cli/clitest"
	"ddocker/protocol"
)

func TestListsShowAccountsInTheLastColumn(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("GET /containers/json", http.StatusOK, `[{"Id":"01","Names":["/nb"],"Image":"i","Created":1590766539,"State":"running",
		"Ddocker":{"Node":"h1","Type":"-","Owner":"root","Account":"kim"}}]`)
	g.Runs(t, "", "ps").Wants(t, 0, ""+
		"NAME   PORT   IMAGE   CREATED             HOST   TYPE   RUNNING   ACCOUNT\n"+
		"nb            i       20-05-29T15:35:39   h1     -      True      kim\n")

	g.Answers("GET "+protocol.PathQueue, http.StatusOK, `[{"Name":"hers","User":"kim"},{"Name":"for-her","User":"root","Account":"kim"},{"Name":"other","User":"root"}]`)
	g.Answers("GET "+protocol.PathAccount, http.StatusOK, `{"User":"kim"}`)
	g.Runs(t, "", "queue", "--user", "kim", "--format", "{{.Name}} {{.User}} {{.Account}}").Wants(t, 0, "hers kim \nfor-her root kim\n")
	g.Runs(t, "", "queue", "--mine", "-q").Wants(t, 0, "hers\n")
}
