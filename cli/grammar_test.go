package cli_test

import (
	"encoding/json"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"ddocker/cli/clitest"
	"ddocker/cli/syntax"
	"ddocker/protocol"
)

// noun is a kind of thing that has commands, and what makes no sense for it.
type noun struct {
	name                  string
	lacksOwner, lacksHost bool
}

func nouns() []noun {
	return []noun{
		{name: "container"}, {name: "jobs"}, {name: "dataset"}, {name: "volume"}, {name: "backup"}, {name: "volume backup"},
		{name: "node", lacksOwner: true}, {name: "user", lacksOwner: true, lacksHost: true},
	}
}

func findCommand(t *testing.T, root *cobra.Command, words string) *cobra.Command {
	t.Helper()
	c, _, err := root.Find(strings.Fields(words))
	if err != nil || syntax.CommandWords(c) != words {
		t.Fatalf("there is no command %q: %v", words, err)
	}
	return c
}

// wantFlags takes each flag as NAME or NAME/SHORTHAND.
func wantFlags(t *testing.T, c *cobra.Command, flags ...string) {
	t.Helper()
	for _, flag := range flags {
		name, short, _ := strings.Cut(flag, "/")
		if f := c.Flags().Lookup(name); f == nil || short != "" && f.Shorthand != short {
			t.Errorf("%q lacks the flag %s", c.CommandPath(), flag)
		}
	}
}

func TestEveryNounHasTheSameVerbsAndFlags(t *testing.T) {
	root := clitest.WholeTree()
	for _, n := range nouns() {
		ls := findCommand(t, root, n.name+" ls")
		wantFlags(t, ls, "quiet/q", "filter/f", "format", "no-trunc")
		if !n.lacksOwner {
			wantFlags(t, ls, "mine", "user/u")
		}

		inspect, rm := findCommand(t, root, n.name+" inspect"), findCommand(t, root, n.name+" rm")
		wantFlags(t, inspect, "format/f")
		wantFlags(t, rm, "force/f", "yes/y", "dry-run", "format")
		if inspect.ValidArgsFunction == nil || rm.ValidArgsFunction == nil {
			t.Errorf("the names of %s are not completed", n.name)
		}
	}
}

func TestFlagsMeanTheSameInTheWholeTree(t *testing.T) {
	syntax.Visit(clitest.WholeTree(), func(c *cobra.Command) {
		switch c.Name() {
		case "prune":
			wantFlags(t, c, "force/f", "yes/y", "dry-run", "format", "filter")
		case "ls":
			wantFlags(t, c, "quiet/q", "format")
		}
		if c.Flags().Lookup("yes") != nil {
			wantFlags(t, c, "yes/y")
		}
	})
}

// twoOfEach has an ant of ann's on h1 and a bee of bob's on h2, of each noun. The caller is ann.
func twoOfEach(t *testing.T) *clitest.Agent {
	g := clitest.NewAgent(t)
	answer := func(route string, value any) { g.Answers("GET "+route, http.StatusOK, clitest.AsJSON(value)) }
	answer(protocol.PathAccount, protocol.Account{User: "ann"})
	answer(protocol.PathNodes, []protocol.Node{{Name: "h1", Disk: protocol.HostDisk{Free: 5e9, Total: 9e9}}, {Name: "h2"}})
	answer(protocol.PathNow, protocol.Now{User: "ann", Admin: true})
	g.ListsJobs([]protocol.Job{
		{Name: "ant", User: "ann", Done: 1, Members: []protocol.Member{{Name: "ant", Host: "h1", State: protocol.JobDone}}},
		{Name: "bee", User: "bob", Done: 1, Members: []protocol.Member{{Name: "bee", Host: "h2", State: protocol.JobDone}}},
	})
	answer(protocol.PathDatasets, []protocol.Dataset{
		{Name: "ant", Version: 1, Owner: "ann", Hosts: []string{"h1"}}, {Name: "bee", Version: 1, Owner: "bob", Hosts: []string{"h2"}},
	})
	g.Answers("GET /ddocker/jobs/ls", http.StatusNotFound, `{"message":"No such job: ls"}`)

	backup := func(name, owner, host string) protocol.ListedBackup {
		return protocol.ListedBackup{Name: name, Owner: owner, Backup: protocol.Backup{Every: "24h", Copy: protocol.Copy{Host: host, At: clitest.LongAgo}}}
	}
	answer(protocol.PathBackups, []protocol.ListedBackup{backup("ant", "ann", "h1")})
	answer(protocol.PathVolumeBackups, []protocol.ListedBackup{backup("bee", "bob", "h2")})
	answer("/ddocker/volumes/bee/backup", protocol.Backup{Every: "24h", Points: []protocol.Copy{{Point: 7, At: clitest.LongAgo}}})

	use := &protocol.Account{Exact: &protocol.ExactGPUs{Held: 1.5, Quota: new(2.0)}}
	answer(protocol.PathUsers, []protocol.User{{Name: "ann", Role: "user", Keys: 1, Use: use}, {Name: "bob", Role: "user", IsUnadded: true, Use: use}})
	answer("/system/df", map[string]any{"Ddocker": protocol.Disks{Rows: []protocol.DiskRow{{Owner: "bob", Volumes: 3e9}, {Owner: "bob", Logs: 1e9}}}})
	answer("/volumes", map[string]any{"Volumes": []any{map[string]any{
		"Name": "ant", "Driver": "local", "Labels": map[string]string{"b": "2", "a": "1"}, "Ddocker": protocol.ObjectFacts{Node: "h1", Owner: "ann"},
	}}})
	answer("/networks", []any{map[string]any{"Name": "ant", "Id": "abc", "Driver": "bridge", "Ddocker": protocol.ObjectFacts{Node: "h1", Owner: "ann"}}})
	answer("/containers/json", []any{})
	return g
}

func TestListsAreFilteredAlike(t *testing.T) {
	g := twoOfEach(t)
	for _, list := range []string{"jobs", "jobs ls", "dataset ls", "backup ls"} {
		for flags, want := range map[string]string{
			"": "ant\nbee\n", "--mine": "ant\n", "-u bob": "bee\n", "-f owner=bob": "bee\n", "-f name=ee": "bee\n", "-f name=a*": "ant\n",
			"-f name=ee -f name=nt": "ant\nbee\n", "-f node=h2": "bee\n", "--filter Host=h1": "ant\n", "-f node=h2 --mine": "", "-f node=": "",
		} {
			g.Types(t, list+" --format {{.Name}} "+flags).Wants(t, 0, want)
		}
		g.Types(t, list+" -f name=").Wants(t, 125, "", "write a part of a name")
		g.Types(t, list+" -f colour=red").Wants(t, 125, "", "can only be filtered by")
	}
	g.Types(t, "node ls -q -f name=2").Wants(t, 0, "h2\n")
	g.Types(t, "nodes -q -f node=h1").Wants(t, 0, "h1\n")
	g.Types(t, "user ls -qa -f name=b").Wants(t, 0, "bob\n")

	// The agent filters Docker's lists.
	for _, list := range []string{"ps", "container ls", "volume ls", "volume ls -q", "network ls"} {
		for _, flags := range []string{"--mine", "-f user=ann"} {
			g := twoOfEach(t)
			g.Types(t, list+" -f node=h1 "+flags)
			if asked := g.Asked[len(g.Asked)-1]; !strings.Contains(asked, "ddocker.owner%3Dann") || !strings.Contains(asked, "h1") {
				t.Errorf("%s %s asked %q", list, flags, g.Asked)
			}
		}
	}
}

func TestEveryListCompletesItsFilters(t *testing.T) {
	g := twoOfEach(t)
	complete := func(line, typed string) string {
		return g.Runs(t, "", slices.Concat([]string{cobra.ShellCompRequestCmd}, strings.Fields(line), []string{typed})...).Stdout
	}
	for _, n := range nouns() {
		clitest.WantWords(t, complete(n.name+" ls --filter", ""), "name=\n")
		if !n.lacksHost {
			clitest.WantWords(t, complete(n.name+" ls --filter", "node="), "node=h2\n")
		}
		if !n.lacksOwner {
			clitest.WantWords(t, complete(n.name+" ls --user", ""), "bob\n")
		}
	}
	for line, want := range map[string]string{
		"run -v": "ant:\n", "submit --node": "h2\n", "volume cp": "ant:\n", "logs": "bee\n", "backup inspect": "ant\nbee\n", "volume restore bee --at": "7\t",
	} {
		clitest.WantWords(t, complete(line, ""), want)
	}
}

// cellGap separates the cells of a table.
var cellGap = regexp.MustCompile(` {2,}`)

func TestFullAnswersHaveAllThatATerminalShows(t *testing.T) {
	g := twoOfEach(t)
	for _, list := range []string{"volume ls", "network ls", "backup ls", "user ls", "dataset ls"} {
		lines := strings.Split(strings.TrimSpace(g.ShowsOnTerminal(t, strings.Fields(list)...)), "\n")
		whole, asJSON := g.ShowsOnTerminal(t, strings.Fields(list+" --no-trunc")...), g.Types(t, list+" --format json").Stdout
		for _, line := range lines[1:] {
			for _, cell := range cellGap.Split(strings.TrimSpace(line), -1) {
				if !strings.Contains(whole, cell) || !strings.Contains(asJSON, cell) {
					t.Errorf("%s shows %q, but in full:\n%s%s", list, cell, whole, asJSON)
				}
			}
		}
	}
	clitest.WantWords(t, g.ShowsOnTerminal(t, "nodes", "--no-trunc"), "FREE DISK")
	g.Types(t, "volume ls --format json").Wants(t, 0, `{"Availability":"N/A","Driver":"local","Group":"N/A","Labels":"a=1,b=2","Links":"N/A",`+
		`"Mountpoint":"","Name":"ant","Scope":"","Size":"N/A","Status":"N/A","Host":"h1","Owner":"ann","Move":"","Backup":""}`+"\n")
}

func TestScriptsGetOnlyTheAddedUsersUnlessTheyAsk(t *testing.T) {
	g := twoOfEach(t)
	clitest.WantWords(t, strings.Join(strings.Fields(g.ShowsOnTerminal(t, "user", "ls")), " "), "GPUS GPU QUOTA DISK", "bob user 1.5 2 4GB")
	g.Types(t, "user ls -q").Wants(t, 0, "ann\n")
	g.Types(t, "user ls").Wants(t, 0, "NAME   ROLE   CERTIFICATES   ADDED BY\nann    user   1              -\n")
	g.Types(t, "user ls -a --format {{.Name}}:{{.DiskBytes}}").Wants(t, 0, "ann:0\nbob:4000000000\n")
	g.Types(t, "user inspect -f {{.IsAdded}}:{{.Quota}}:{{.Disk}} bob carol").Wants(t, 1, "false:2:4GB\n", "no user carol")

	g.Answers(protocol.PathNow, http.StatusOK, `{"User":"ann"}`)
	g.Types(t, "whoami bob --format {{.User}}:{{.ExactGPUs.Held}}").Wants(t, 0, "bob:1.5\n")
}

func TestADryRunOfAnyRemovalChangesNothing(t *testing.T) {
	g := twoOfEach(t)
	g.Answers("GET /ddocker/jobs/ant", http.StatusOK, clitest.AsJSON(protocol.Job{Name: "ant", Done: 1, Members: []protocol.Member{{Name: "ant", State: protocol.JobDone}}}))
	g.HandleFunc("POST "+protocol.PathPlan, func(w http.ResponseWriter, r *http.Request) {
		var requests []protocol.PlannedRequest
		err := json.NewDecoder(r.Body).Decode(&requests)
		if err == nil {
			path, _, _ := strings.Cut(requests[0].URL, "?")
			err = json.NewEncoder(w).Encode(protocol.Plan{Effects: []protocol.Effect{{Change: protocol.ChangeRemoved, Name: path}}})
		}
		if err != nil {
			t.Error(err)
		}
	})

	for line, path := range map[string]string{
		"rm ant": "/containers/ant", "container rm ant": "/containers/ant", "jobs rm ant": "/containers/ant", "volume rm ant": "/volumes/ant",
		"dataset rm ant": "/ddocker/datasets/ant", "node rm h2": "/ddocker/nodes/h2", "user rm bob": "/ddocker/users/bob", "rmi ant": "/images/ant",
		"backup rm ant": "/ddocker/containers/ant/backup", "backup rm bee": "/ddocker/volumes/bee/backup", "volume backup rm bee": "/ddocker/volumes/bee/backup",
	} {
		g.Types(t, line+" -fy --dry-run --format {{.Name}}").Wants(t, 0, path+"\n")
	}
	if changes := slices.DeleteFunc(g.Changes(), func(request string) bool { return strings.HasPrefix(request, "HEAD ") }); len(changes) > 0 {
		t.Errorf("dry runs have sent %q", changes)
	}
}

func TestEveryFlagReadsTimesAndSizesAlike(t *testing.T) {
	// A flag whose help shows a time must take all times, also if it is added later.
	showsTime := regexp.MustCompile(`\b[0-9]+[hd]\b|such as [0-9]+m\b|\b42m\b`)
	seen := 0
	syntax.Visit(clitest.WholeTree(), func(c *cobra.Command) {
		syntax.ReadValuesAlike(c)
		c.Flags().VisitAll(func(f *pflag.Flag) {
			kind, good, doubtful := f.Value.Type(), "", ""
			switch {
			case kind == "bytes":
				good, doubtful = "8Gi", "8"
			case f.Name == "filter" && c.Name() == "prune":
				good, doubtful = "until=1w2d", "until=6M"
			case kind == "duration", showsTime.MatchString(f.Usage):
				good, doubtful = "1w2d", "6M"
			default:
				return
			}

			seen++
			if err := f.Value.Set(good); err != nil {
				t.Errorf("%s --%s %s: %v", c.CommandPath(), f.Name, good, err)
			}
			if f.Value.Set(doubtful) == nil {
				t.Errorf("%s --%s takes %s", c.CommandPath(), f.Name, doubtful)
			}
		})
	})
	if seen < 50 {
		t.Errorf("only %d flags take times or sizes", seen)
	}
}

func TestTimesAreRespelledForTheAgent(t *testing.T) {
	for line, want := range map[string]string{
		"audit --since 7d": "since=168h", "token --life 1d12h": "life=36h0m0s", "usage --since 1d12h": "since=36h", "stop -t 2m nb": "t=120",
		"keep nb 1w": "for=7d", "backup nb 2w": "every=14d", "container prune -f --filter until=2w": "336h",
	} {
		g := clitest.NewAgent(t)
		if g.Types(t, line); !slices.ContainsFunc(g.Asked, func(request string) bool { return strings.Contains(request, want) }) {
			t.Errorf("%s asked %q", line, g.Asked)
		}
	}
}

func TestAPruneSaysWhichAgeItHasUnderstood(t *testing.T) {
	g := twoOfEach(t)
	g.Answers("POST "+protocol.PathPlan, http.StatusOK, `{"Effects":[]}`)
	year := time.Now().Add(-time.Hour).Format("2006")[:3]
	for _, flag := range []string{"--older 6m", "--filter until=6m"} {
		g.Types(t, "dataset prune "+flag).Wants(t, 0, "", "Older than 6 minutes means before "+year)
	}
	g.Types(t, "jobs prune --older 18M").Wants(t, 125, "", "minutes or months: write 18m or 540d")
}
