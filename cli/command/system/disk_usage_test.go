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
	const failure = "files may be missing from these sums, because host h3 does not answer"
	g.Runs(t, "", "system", "df").Wants(t, 1, dockersSums+`
HOST   OWNER   CONTAINERS   LOGS   VOLUMES   IMAGES   BUILD CACHE   TOTAL
h1     bob     10B          5MB    0B        0B       0B            5MB
h1     -       0B           0B     0B        2kB      1kB           3kB
h2     bob     0B           0B     1MB       0B       0B            1MB

HOST   PATH   SIZE   FREE   STATUS
`, failure)
	g.Runs(t, "", "system", "df", "--format", "table").Wants(t, 1, dockersSums, failure)
	g.Runs(t, "", "system", "df", "--by", "owner", "--format", "{{.Owner}}={{.TotalBytes}}").Wants(t, 1, "bob=6000010\n=3000\n", failure)
	g.Runs(t, "", "system", "df", "--by", "host", "--format", "{{.Host}}={{.Logs}}").Wants(t, 1, "h1=5MB\nh2=0B\n", failure)
	g.Runs(t, "", "system", "df", "--by", "week").Wants(t, 1, "", `invalid --by "week"`)
	if got := g.Runs(t, "", "system", "df", "-v").Stdout; !strings.Contains(got, "chatty      h1     bob     5MB\n") {
		t.Errorf("got %s", got)
	}
}

func TestDiskUsageListsSpaceAndItems(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("GET /system/df", http.StatusOK, `{"Ddocker":{
		"Rows":[{"Host":"gpu-server-1","Owner":"alexandra","Containers":123400,"Logs":123400,"Volumes":123400,"Images":123400,"Backups":123400}],
		"Space":[{"Host":"h1","Path":"/d","Free":5000,"Total":9000,"FreeInodes":3,"TotalInodes":900,"Shortage":"inodes","Closed":true},{"Host":"h2","Missing":"does not answer"}],
		"Items":[{"Kind":"job","Name":"lr","Owner":"bob","InUse":true,"Sizes":{"h1":3000,"h2":-1}},{"Kind":"volume","Name":"data","Sizes":{"h1":2000}}]}}`)
	clitest.WantWords(t, g.Types(t, "system df -v").Stdout, "Images space usage", "ddocker volume rm NAME", `
HOST   PATH   SIZE      FREE      STATUS
h1     /d     9kB       5kB       full (3 of 900 inodes free); host takes no new work
h2     -      unknown   unknown   does not answer

NAME   KIND     HOST   OWNER   SIZE      LAST USED   CREATED
lr     job      h1     bob     3kB       in use      unknown
data   volume   h1     -       2kB       unknown     unknown
lr     job      h2     bob     unknown   in use      unknown
`)
	g.Runs(t, "", "system", "df", "--by", "disk", "--format", "{{json .FreeBytes}}").Wants(t, 0, "5000\nnull\n")
	g.Runs(t, "", "system", "df", "--by", "item", "--format", "{{.SizeBytes}}").Wants(t, 0, "3000\n2000\n-1\n")
	for line := range strings.SplitSeq(g.ShowsOnTerminal(t, "system", "df", "-v"), "\n") {
		if len(line) > 80 {
			t.Errorf("too wide: %s", line)
		}
	}
}

func TestAnEnvironmentIsListedWithItsProjectAndWhatKeepsIt(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("GET /system/df", http.StatusOK, `{"Ddocker":{"Items":[{"Kind":"image","Name":"packages.ddocker/bob:d22e727b0fd20cb6","Owner":"bob",
		"Project":"gpt/requirements.txt","NeededBy":"job lr","SharedWith":"image mine:1","Sizes":{"h1":189000000}}]}}`)
	clitest.WantWords(t, g.Types(t, "system df --by item").Stdout, "CREATED   PROJECT                KEPT BY\n", "gpt/requirements.txt   job lr, image mine:1\n")

	shown := g.ShowsOnTerminal(t, "system", "df", "--by", "item")
	clitest.WantWords(t, shown, "packages.ddocker/bob:d22e727b0fd20cb6", "gpt/requirements.txt", "kept by job lr, image mine:1")
	for line := range strings.SplitSeq(shown, "\n") {
		if len(line) > 80 {
			t.Errorf("too wide: %s", line)
		}
	}
}

func TestDiskUsageSaysWhatItDoesNotList(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("GET /system/df", http.StatusOK, `{"Ddocker":{"Rows":[{"Host":"h1","Volumes":1000}],"Space":[{"Host":"h1","Total":9000,"Shortage":"space"}]}}`)
	clitest.WantWords(t, g.Types(t, "system df").Stderr, "8kB on host h1 are not in these tables")
}
