package command

import (
	"maps"
	"net/url"
	"slices"
	"strings"
	"testing"

	"ddocker/cli/platform"
)

func TestOnlyLinuxSendsItsAccountAndPaths(t *testing.T) {
	environment := url.Values{"USER": {"ann"}, "HOME": {"/Users/ann"}, "PWD": {"/Users/ann"}, "TZ": {"UTC"}}
	for system, want := range map[platform.System]string{
		platform.Linux: "GID HOME PWD TZ UID USER", platform.MacOS: "HOSTNAME TZ", platform.Windows: "HOSTNAME TZ",
	} {
		a := &App{Env: Env{System: system, Getenv: environment.Get}}
		if got := strings.Join(slices.Sorted(maps.Keys(a.Variables())), " "); got != want {
			t.Errorf("%s sends %s", system, got)
		}
	}
}
