package cli_test

import (
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"ddocker/cli"
	"ddocker/cli/clitest"
	"ddocker/cli/command"
	"ddocker/cli/syntax"
	"ddocker/protocol"
)

func TestEveryCommandThatShowsSomethingHasAFormat(t *testing.T) {
	// By the last word of a command: it changes something and prints at most names or progress, or it passes on a stream or a file.
	acts := strings.Fields("activate add chown commit connect create demote disconnect edit first install kill label leave login logout pause promote prune " +
		"rename replicate restart restore retry revoke rm rmi role rotate share snapshot start stop tag transfer-leader uninstall unpause unshare update wait")
	passesOn := strings.Fields("attach bash build cp debug exec export fetch fish forward import load logs pull push run save skill ssh template web zsh")
	root, seen := cli.NewRoot(&command.App{Env: command.Env{Stdout: io.Discard, Stderr: io.Discard, Getenv: func(string) string { return "" }}}), 0
	syntax.Visit(root, func(c *cobra.Command) {
		isGroup := c.HasSubCommands() && !c.HasLocalFlags()
		isExempt := slices.Contains(acts, c.Name()) || slices.Contains(passesOn, c.Name())
		switch {
		case c.Flags().Lookup("format") != nil:
			seen++
		case c == root, c.Hidden, isGroup:
		case !isExempt, c.Flags().Lookup("dry-run") != nil:
			t.Errorf("%s has no --format", c.CommandPath())
		}
	})
	if seen < 40 {
		t.Errorf("only %d commands have --format", seen)
	}
}

func TestJSONHasNumbersBooleansAndTimes(t *testing.T) {
	const at = `"2026-03-04T12:00:00Z"`
	const backup = `"Every":"1d","Host":"h3","At":` + at + `,"Bytes":1200,"Consistency":"consistent"`
	g := clitest.NewAgent(t)
	for route, answer := range map[string]string{
		"/images/json":                                   `[{"Id":"sha256:0123456789abcdef","Size":1234567,"Created":1772625600,"RepoTags":["a:1"],"Ddocker":{"Hosts":["h1"],"Away":["h2"],"Replicas":2}}]`,
		"/containers/nb/json":                            `{"NetworkSettings":{"Ports":{"80/tcp":[{"HostIp":"0.0.0.0","HostPort":"8080"}],"53/udp":[{"HostPort":"53"}]}}}`,
		"/containers/nb/top":                             `{"Titles":["PID","CMD"],"Processes":[["7","sleep 9"]]}`,
		"/containers/nb/changes":                         `[{"Path":"/a","Kind":1}]`,
		protocol.PathBackups:                             `[{"Name":"nb","ID":"0123456789abcdef",` + backup + `}]`,
		protocol.FillPath(protocol.PathBackup, "nb"):     `{` + backup + `,"Why":"disk full"}`,
		protocol.FillPath(protocol.PathMove, "nb"):       `{"name":"nb","from":"h1","to":"h2","running":true,"bytes":5,"files":2,"warnings":["no /data"]}`,
		protocol.FillPath(protocol.PathEvacuation, "h1"): `{"Host":"h1","Order":{"Due":` + at + `},"Containers":[{"Name":"nb","State":"moved","To":"h2"}]}`,
		protocol.PathKeys:                                `{"Nodes":[{"Node":"h1","Signs":true,"Expires":` + at + `}],"Rotations":[{"kind":"ca","stage":"trust"}]}`,
		"GET " + protocol.PathTokens:                     `[{"ID":"t","Uses":3,"Expires":` + at + `}]`,
		"POST " + protocol.PathTokens:                    `{"ID":"t","Token":"secret","Uses":3,"Expires":` + at + `}`,
		protocol.PathUsers:                               `[{"Name":"al","Role":"admin","Keys":2,"Created":` + at + `}]`,
		protocol.PathUserKeys:                            `[{"ID":"k","Expires":` + at + `}]`,
		protocol.PathRaft:                                `{"Term":4,"LastContact":"1.5s"}`,
		protocol.PathSettings:                            "{\n  \"type\": {\"b\": [1], \"a\": [2]}\n}\n",
		protocol.PathTrial:                               `{"Limited":true,"Silent":["h2"],"Touched":[{"Name":"nb","Standing":{"Reasons":["time"],"Stop":{"At":` + at + `}}}]}`,
		protocol.PathUsage:                               `{"Rows":[{"User":"al","Held":3600}],"Missing":[{"Host":"h2"}]}`,
		protocol.PathNotices:                             `[{"Event":"done","At":` + at + `,"Job":"lr"}]`,
	} {
		g.Answers(route, http.StatusOK, answer)
	}
	for command, fields := range map[string][]string{
		"images":                   {`"ID":"0123456789ab"`, `"FullID":"sha256:0123456789abcdef"`, `"CreatedTime":"2026-03-0`, `"SizeBytes":1234567,"HostNames":["h1"],"AwayHosts":["h2"],"WantedCopies":2`},
		"port nb 80":               {`{"Port":80,"Protocol":"tcp","HostIP":"0.0.0.0","HostPort":8080}`},
		"container diff nb":        {`{"Type":"A","Path":"/a"}`},
		"top nb":                   {`{"CMD":"sleep 9","PID":"7"}`},
		"backup":                   {`"EverySeconds":86400,"SizeBytes":1200,"CreatedTime":` + at + `,"IsConsistent":true`},
		"backup nb":                {`"FullID":"0123456789abcdef"`, `"SizeBytes":1200`, `"Error":"disk full"`},
		"move --dry-run nb":        {`"To":"h2"`, `"IsRunning":true,"SizeBytes":5`, `"Warnings":["no /data"]`},
		"node drain --move h1":     {`"IsDone":true`, `"DueTime":` + at, `"State":"moved"`},
		"ca ls":                    {`"ExpiresTime":` + at + `,"CanSign":true`, `"Stage":"trust"`},
		"token ls":                 {`"Uses":"3","UsesLeft":3,"ExpiresTime":` + at},
		"token create":             {`"Token":"secret"`, `"ExpiresTime":` + at},
		"user ls":                  {`"CertificateCount":2,"IsAdmin":true,"CreatedTime":` + at},
		"user keys":                {`"ExpiresTime":` + at + `,"IsFile":true`},
		"raft status":              {`"Term":4`, `"LastContactSeconds":1.5`},
		"config show":              {`{"type":{"b":[1],"a":[2]}}`},
		"config apply --dry-run -": {`"Reasons":["time"],"IsPreempted":true,"StopTime":` + at, `"MissingHosts":["h2"]`},
		"usage":                    {`"HeldHours":1`, `"MissingHosts":["h2"]`},
		"notices":                  {`"Job":"lr","CreatedTime":` + at},
	} {
		got := g.Runs(t, "{}", strings.Fields(command+" --format json")...)
		isPartial := command == "usage"
		if (got.Code != 0) != isPartial || !strings.HasPrefix(got.Stdout, "{") || strings.Count(got.Stdout, "\n") != 1 {
			t.Errorf("%s printed no single object: %+v", command, got)
		}
		clitest.WantWords(t, got.Stdout, fields...)
	}
	g.Runs(t, "", "port", "nb", "81", "--format", "json").Wants(t, 1, "", "no public port '81'")
	for _, command := range []string{"move nb", "config apply -", "node drain h1", "setup info.json"} {
		g.Runs(t, "", strings.Fields(command+" --format json")...).Wants(t, 125, "", "--format needs")
	}
}
