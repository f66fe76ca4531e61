package cluster_test

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"ddocker/cli"
	"ddocker/cli/clitest"
	"ddocker/cli/command"
	"ddocker/cli/command/cluster"
	"ddocker/protocol"
	"ddocker/settings"
)

func TestConfigShowsAppliesAndExplains(t *testing.T) {
	g := clitest.NewAgent(t)
	g.HandleFunc("GET /ddocker/settings", func(w http.ResponseWriter, r *http.Request) {
		w.Write([]byte("settings as " + r.URL.Query().Get("format") + "\n"))
	})
	g.Runs(t, "", "config", "show").Wants(t, 0, "settings as file\n")
	g.Runs(t, "", "config", "template").Wants(t, 0, "// a template\n{}\n")

	file := filepath.Join(t.TempDir(), "info.json")
	if err := os.WriteFile(file, []byte(`{"start_port_num": 1}`), 0o600); err != nil {
		t.Fatal(err)
	}
	g.Answers("POST "+protocol.PathSettings, http.StatusOK, "{}")
	g.HandleFunc("POST "+protocol.PathTrial, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Get("name") == "-" {
			http.Error(w, "-:1:2: /x: unknown field\n-:1:5: /y: unknown field", http.StatusBadRequest)
			return
		}
		fmt.Fprint(w, "{}")
	})
	g.Runs(t, "", "config", "apply", file).Wants(t, 0, "", "Applied the settings")
	var sent map[string]int
	if g.Body(t, "POST /ddocker/settings", &sent); sent["start_port_num"] != 1 {
		t.Errorf("sent %v", sent)
	}
	g.Runs(t, "{x,y}", "config", "apply", "-").Wants(t, 1, "",
		"Error: nothing was changed, because - has mistakes:\n-:1:2: /x: unknown field\n-:1:5: /y: unknown field\n")
	g.Runs(t, "", "config", "apply", "/nosuch").Wants(t, 1, "", "Error: read the settings: open /nosuch")
	g.Runs(t, strings.Repeat(" ", cluster.ConfigLimit+1), "config", "apply", "-").Wants(t, 1, "", "more than 1048576 bytes")
}

func TestConfigNamesTheFieldsThatChange(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("GET "+protocol.PathSettings, http.StatusOK, `{"visibility": "own"}`)
	g.Answers("POST "+protocol.PathSettings, http.StatusOK, "{}")
	g.Answers("POST "+protocol.PathTrial, http.StatusOK, "{}")
	environment := map[string]string{"DDOCKER_HOST": g.Socket, "EDITOR": "sed -i s/own/all/"}

	const line = `visibility: "own" -> "all"` + "\n"
	for args, want := range map[string]struct{ stdout, stderr string }{
		"edit":              {"", line},
		"apply -":           {"", line},
		"apply --dry-run -": {"Nothing was changed; - has no mistakes. The file sets no limits, so only spare containers can be preempted.\n", line},
		"apply --dry-run --format json -": {
			`{"HasLimits":false,"Containers":[],"Changes":[{"Field":"visibility","Old":"\"own\"","New":"\"all\""}]}` + "\n", "",
		},
	} {
		var stdout, stderr strings.Builder
		code := cli.Execute(t.Context(), command.Env{
			Args: strings.Fields("config " + args), Stdin: strings.NewReader("{}"), Stdout: &stdout, Stderr: &stderr,
			Getenv: func(name string) string { return environment[name] }, CompareSettings: settings.Compare,
		})
		got := clitest.Result{Code: code, Stdout: stdout.String(), Stderr: stderr.String()}
		got.Wants(t, 0, want.stdout, want.stderr)
	}
}

func TestConfigAsksWhenSomebodyLosesPrivacy(t *testing.T) {
	const present = `{"visibility": "own"}`
	file := filepath.Join(t.TempDir(), "info.json")
	if err := os.WriteFile(file, []byte("{}"), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("TMPDIR", t.TempDir())

	for _, c := range []struct {
		args, input string
		isApplied   bool
	}{
		{"apply " + file, "n\n", false},
		{"apply " + file, "", false},
		{"apply -", "{}", false},
		{"edit", "n\n", false},
		{"apply " + file, "y\n", true},
		{"apply --yes -", "{}", true},
		{"edit --yes", "", true},
	} {
		g := clitest.NewAgent(t)
		g.HandleFunc("GET "+protocol.PathSettings, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, present) })
		g.Answers("POST "+protocol.PathTrial, http.StatusOK, `{"Plan":{"Effects":[{"Change":"weakened","Kind":"setting","Name":"visibility"}]}}`)
		var isApplied atomic.Bool
		g.HandleFunc("POST "+protocol.PathSettings, func(_ http.ResponseWriter, r *http.Request) {
			isApplied.Store(true)
			if got := r.URL.Query().Get(protocol.QueryReplaces); got != protocol.SettingsDigest([]byte(present)) {
				t.Errorf("%s replaces the settings %q", c.args, got)
			}
		})

		environment := map[string]string{"DDOCKER_HOST": g.Socket, "EDITOR": "sed -i s/own/all/"}
		r := clitest.Execute(t, strings.NewReader(c.input), environment, strings.Fields("config "+c.args)...)
		clitest.WantWords(t, r.Stderr, "This will weaken:", "1 setting: visibility")
		if isApplied.Load() != c.isApplied {
			t.Errorf("%s with the input %q is applied: %t", c.args, c.input, isApplied.Load())
		}
	}
}
