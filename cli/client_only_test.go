package cli_test

import (
	"io"
	"net/url"
	"strings"
	"testing"

	"ddocker/cli"
	"ddocker/cli/clitest"
	"ddocker/cli/command"
)

func TestAClientSaysWhereTheCommandsOfAHostRun(t *testing.T) {
	for typed, want := range map[string]string{
		"agent --join gpu1":       `"ddocker agent" runs on Linux`,
		"setup --upgrade i.json":  `"ddocker setup" runs on Linux`,
		"raft recover":            `"ddocker raft recover" runs on Linux`,
		"raft snapshot inspect a": `"ddocker raft snapshot inspect" runs on Linux`,
	} {
		var said strings.Builder
		code := cli.Execute(t.Context(), command.Env{
			Args: strings.Fields(typed), Stdin: clitest.Unread{T: t}, Stdout: io.Discard, Stderr: &said, Getenv: url.Values{}.Get, ClientOnly: true,
		})
		if code != 1 || !strings.Contains(said.String(), want) || strings.Count(said.String(), "\n") != 1 {
			t.Errorf("%s: exit code %d, %q", typed, code, &said)
		}
	}
}
