package blackbox

import (
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/container"

	"ddocker/cli/clitest"
)

func TestNoCommandSendsALaptopsPath(t *testing.T) {
	for command, code := range map[string]int{"run": 125, "container create": 1, "create --type 0": 125, "submit --no-code": 125, "why --image": 1} {
		for _, flag := range []string{`--volume=C:\data:/data`, `--mount=type=bind,src=C:\data,dst=/data`} {
			g, words := clitest.SeedCluster(t), append(strings.Fields(command), "ubuntu")
			at := slices.IndexFunc(words, func(w string) bool { return w[0] == '-' || w == "ubuntu" })
			g.Runs(t, "", slices.Insert(words, at, flag)...).Wants(t, code, "", `cannot mount C:\data:`, "--code DIR", "ddocker cp", "volume")
			if len(g.Changes()) > 0 {
				t.Errorf("%s %s did %v", command, flag, g.Changes())
			}
		}
	}
}

func TestAHostMountsItsOwnPathsAsTheyAreTyped(t *testing.T) {
	g := clitest.SeedCluster(t)
	g.Answers("POST /containers/0123/wait", http.StatusOK, `{}`)
	g.Runs(t, "", "run", "-d", "-v", os.TempDir()+":/t", "-v", "./missing:/m", "ubuntu").Wants(t, 0, "0123\n", "mind the step")
	var body container.CreateRequest
	if g.Body(t, "POST /containers/create", &body); len(body.HostConfig.Binds) != 2 {
		t.Errorf("it asks for %+v", body.HostConfig)
	}
}
