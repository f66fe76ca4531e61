package command_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"ddocker/cli/clitest"
	"ddocker/cli/command"
)

func TestOversizedInputIsRefusedBeforeItIsExpanded(t *testing.T) {
	g, file := clitest.NewAgent(t), filepath.Join(clitest.WriteCode(t, map[string]int64{"env": command.RequestLimit + 1}), "env")
	var keys, each string
	for i := range 300 {
		keys, each = keys+fmt.Sprintf(`"k%d":1,`, i), each+fmt.Sprintf("--each k%d=1 ", i)
	}
	for line, want := range map[string]string{
		"run --env-file " + file:                              "too much for variables",
		"submit --label-file " + file:                         "too much for variables",
		"run " + strings.Repeat("-p 1-65535:1-65535/udp ", 4): "262140 ports",
		"submit " + each:                                      "300 times",
		"submit --runs -":                                     "more than 256 keys",
	} {
		g.Runs(t, "{"+keys+`"z":1}`, strings.Fields(line+" img")...).Wants(t, 125, "", want)
	}
}
