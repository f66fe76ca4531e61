package cli

import (
	"net/http"
	"testing"

	"ddocker/protocol"
)

func TestListsShowAccountsInTheLastColumn(t *testing.T) {
	g := newAgent(t)
	g.answers("GET /containers/json", http.StatusOK, `[{"Id":"01","Names":["/nb"],"Image":"i","Created":1590766539,"State":"running",
		"Ddocker":{"Node":"h1","Type":"-","Owner":"root","Account":"kim"}}]`)
	g.runs(t, "", "ps").wants(t, 0, ""+
		"NAME   PORT   IMAGE   CREATED             HOST   TYPE   RUNNING   ACCOUNT\n"+
		"nb            i       20-05-29T15:35:39   h1     -      True      kim\n")

	g.answers("GET "+protocol.PathQueue, http.StatusOK, `[{"Name":"hers","User":"kim"},{"Name":"for-her","User":"root","Account":"kim"},{"Name":"other","User":"root"}]`)
	g.answers("GET "+protocol.PathAccount, http.StatusOK, `{"User":"kim"}`)
	g.runs(t, "", "queue", "--user", "kim", "--format", "{{.Name}} {{.User}} {{.Account}}").wants(t, 0, "hers kim \nfor-her root kim\n")
	g.runs(t, "", "queue", "--mine", "-q").wants(t, 0, "hers\n")
}

func TestAnOlderAgentGetsNoAccount(t *testing.T) {
	for _, start := range starts {
		g := newStartCluster(t)
		g.features = string(protocol.FeatureBackup)
		g.types(t, start+" --no-code --label ddocker.account=kim img cmd").wants(t, 125, "", "too old for the label ddocker.account")
	}
}
