package node_test

import (
	"net/http"
	"testing"

	"ddocker/cli/clitest"
)

func TestTokenPrintsTheTokenAlone(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("POST /ddocker/tokens", http.StatusOK, `{"Token":"ddt1-abc","Expires":"2026-01-02T15:04:05Z","Uses":1}`)
	g.Runs(t, "", "token").Wants(t, 0, "ddt1-abc\n", "Valid for 1 host until 2026-01-02T15:04:05Z.")
}

func TestTokensAreMadeListedAndRevoked(t *testing.T) {
	g := clitest.NewAgent(t)
	var query string
	g.HandleFunc("POST /ddocker/tokens", func(w http.ResponseWriter, r *http.Request) {
		query = r.URL.RawQuery
		w.Write([]byte(`{"Token":"ddt1-abc","Expires":"2026-01-02T15:04:05Z","Uses":3}`))
	})
	g.Runs(t, "", "token", "create", "--uses", "3", "--life", "10m").Wants(t, 0, "ddt1-abc\n", "Valid for 3 hosts")
	if query != "life=10m0s&uses=3" {
		t.Errorf("the query is %s", query)
	}
	g.Answers("GET /ddocker/tokens", http.StatusOK, `[{"ID":"0a1b","By":"alice","Expires":"2126-01-02T15:04:05Z","Uses":3}]`)
	g.Runs(t, "", "token", "ls").Wants(t, 0, "ID     USES LEFT   EXPIRES       CREATED BY\n0a1b   3           in 99 years   alice\n")
	g.Answers("DELETE /ddocker/tokens/0a1b", http.StatusNoContent, "")
	g.Runs(t, "", "token", "revoke", "0a1b").Wants(t, 0, "0a1b\n")
	g.Runs(t, "", "token", "frob").Wants(t, 1, "", "accepts no arguments")
}
