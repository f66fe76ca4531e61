package job_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"ddocker/cli/clitest"
)

func TestAPruneForAllNeedsAnAdministratorAndSkipsHostsThatAreDown(t *testing.T) {
	const job = `{"Name":"lr","User":"bob","Done":3,"Ended":"2026-01-01T00:00:00Z","Members":[{"Name":"lr-1","Host":"h1"},{"Name":"lr-2","Host":"h2"},{"Name":"lr-3","Host":"h3"}]}`
	const now = `{"Time":"2026-03-01T00:00:00Z","User":"ann","Admin":%t,"Hosts":[{"Name":"h1","State":"alive"},{"Name":"h2","State":"down"},{"Name":"h3","State":"alive"}]}`
	for _, c := range []struct {
		isAdmin        bool
		flags          string
		code           int
		stdout, stderr string
		changes        []string
	}{
		{false, "-f", 1, "", "only administrators", nil},
		{true, "--dry-run", 0, "NAME   OWNER   MEMBERS   HOST\nlr     bob     2         h1,h3\n", "host h2 is down", nil},
		{true, "-f --node h1 --node h2", 0, "lr\n", "keeps 1 member", []string{"DELETE /containers/lr-1?expect-owner=bob"}},
	} {
		g := clitest.NewAgent(t)
		g.Answers("GET /ddocker/jobs", http.StatusOK, "["+job+"]")
		g.Answers("GET /ddocker/jobs/lr", http.StatusOK, job)
		g.Answers("GET /ddocker/now", http.StatusOK, fmt.Sprintf(now, c.isAdmin))
		g.Answers("DELETE /containers/{name}", http.StatusNoContent, "")
		g.Runs(t, "", strings.Fields("jobs prune --all-users --older 30d "+c.flags)...).Wants(t, c.code, c.stdout, c.stderr)
		if got := g.Changes(); !slices.Equal(got, c.changes) {
			t.Errorf("%s did %q", c.flags, got)
		}
	}
}
