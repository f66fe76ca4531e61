package system_test

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"ddocker/cli/clitest"
)

const dockersSums = `TYPE            TOTAL     ACTIVE    SIZE      RECLAIMABLE
Images          0         0         0B        0B
Containers      0         0         0B        0B
Local Volumes   0         0         0B        0B
Build Cache     0         0         0B        0B
`

func TestDiskUsageAddsOwnersAndHostsToDockersSums(t *testing.T) {
	g := clitest.NewAgent(t)
	g.HandleFunc("GET /system/df", func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Get("ddocker.owners") == "1" {
			io.WriteString(w, `{"Ddocker":{"Missing":[{"Host":"h3","Why":"does not answer"}],"Logs":[{"Host":"h1","Owner":"bob","Container":"chatty","Size":5000000}],
				"Rows":[{"Host":"h1","Images":2000,"BuildCache":1000},{"Host":"h1","Owner":"bob","Containers":10,"Logs":5000000},{"Host":"h2","Owner":"bob","Volumes":1000000}]}}`)
		}
	})
	const warning = "WARNING: sums may be too small: host h3 does not answer"
	g.Runs(t, "", "system", "df").Wants(t, 0, dockersSums+`
HOST   OWNER   CONTAINERS   LOGS   VOLUMES   IMAGES   BUILD CACHE   TOTAL
h1     bob     10B          5MB    0B        0B       0B            5MB
h1     -       0B           0B     0B        2kB      1kB           3kB
h2     bob     0B           0B     1MB       0B       0B            1MB
`, warning)
	g.Runs(t, "", "system", "df", "--format", "table").Wants(t, 0, dockersSums, warning)
	g.Runs(t, "", "system", "df", "--by", "owner", "--format", "{{.Owner}}={{.TotalBytes}}").Wants(t, 0, "bob=6000010\n=3000\n", warning)
	g.Runs(t, "", "system", "df", "--by", "host", "--format", "{{.Host}}={{.Logs}}").Wants(t, 0, "h1=5MB\nh2=0B\n", warning)
	g.Runs(t, "", "system", "df", "--by", "week").Wants(t, 1, "", `invalid --by "week"`)
	if got := g.Runs(t, "", "system", "df", "-v").Stdout; !strings.Contains(got, "chatty      h1     bob     5MB\n") {
		t.Errorf("got %s", got)
	}
}

func TestDiskUsageOfAnOlderAgent(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("GET /system/df", http.StatusOK, `{}`)
	g.Runs(t, "", "system", "df").Wants(t, 0, dockersSums, "older ddocker")
	g.Runs(t, "", "system", "df", "--by", "owner").Wants(t, 1, "", "older ddocker")
}
