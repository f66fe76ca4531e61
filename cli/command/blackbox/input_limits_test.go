package blackbox

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/docker/cli/opts"
	"github.com/spf13/pflag"

	"ddocker/cli/clitest"
	"ddocker/cli/command"
	"ddocker/test/require"
)

func TestOversizedInputIsRefusedBeforeItIsExpanded(t *testing.T) {
	g, file := clitest.NewAgent(t), filepath.Join(clitest.WriteCode(t, map[string]int64{"env": 4<<20 + 1}), "env")
	var keys, each string
	for i := range 300 {
		keys, each = keys+fmt.Sprintf(`"k%d":1,`, i), each+fmt.Sprintf("--each k%d=1 ", i)
	}
	for line, want := range map[string]string{
		"run --env-file " + file:                              "too much for variables",
		"run --env-file /dev/zero":                            "too much for variables",
		"submit --label-file " + file:                         "too much for variables",
		"run " + strings.Repeat("-p 1-65535:1-65535/udp ", 4): "262140 ports",
		"submit " + each:                                      "300 times",
		"submit --runs -":                                     "more than 256 keys",
	} {
		g.Runs(t, "{"+keys+`"z":1}`, strings.Fields(line+" img")...).Wants(t, 125, "", want)
	}
}

func TestVariablesFromAPipeComeBeforeTheTypedOnes(t *testing.T) {
	out, in, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer out.Close()
	fmt.Fprint(in, "A=piped\n# no\nB=2\n")
	in.Close()

	flags := pflag.NewFlagSet("run", pflag.PanicOnError)
	for _, name := range []string{"env", "env-file", "label", "label-file", "publish", "expose"} {
		flags.Var(new(opts.NewListOpts(nil)), name, "")
	}
	require.NoError(t, flags.Parse([]string{"--env=A=typed", fmt.Sprint("--env-file=/dev/fd/", out.Fd())}))

	err = new(command.App).ExpandFlags(flags)
	if got := flags.Lookup("env").Value.String(); err != nil || got != "[A=piped B=2 A=typed]" {
		t.Errorf("the variables are %s, and the error is %v", got, err)
	}
}
