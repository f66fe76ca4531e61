package cluster_test

import (
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"

	"ddocker/cli"
	"ddocker/cli/clitest"
	"ddocker/cli/command"
	"ddocker/protocol"
	"ddocker/settings"
)

// settingsStore is an agent that keeps settings, and knows every user but karol.
type settingsStore struct {
	socket string

	mu      sync.Mutex
	present settings.Settings
	rival   func(*settings.Settings) // changes them once, just before the next POST
}

func newSettingsStore(t *testing.T, present settings.Settings) *settingsStore {
	g := clitest.NewAgent(t)
	s := &settingsStore{socket: g.Socket, present: present}
	g.HandleFunc("GET "+protocol.PathSettings, func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, s.show()) }) // the client checks it
	g.HandleFunc("POST "+protocol.PathSettings, s.post)
	g.HandleFunc("POST "+protocol.PathTrial, s.post)
	return s
}

func (s *settingsStore) show() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return string(s.present.Format())
}

func (s *settingsStore) post(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	text, _ := io.ReadAll(r.Body) // a part does not parse
	file, err := settings.Parse(r.URL.Query().Get("name"), text)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}

	if strings.HasSuffix(r.URL.Path, protocol.PathTrial) {
		var trial protocol.Trial
		if _, has := file.Limits["karol"]; has {
			trial.UnknownUsers = []string{"karol"}
		}
		_ = json.NewEncoder(w).Encode(trial) // the client checks it
		return
	}

	if s.rival != nil {
		s.rival(&s.present)
		s.rival = nil
	}
	if r.URL.Query().Get(protocol.QueryReplaces) != protocol.SettingsDigest(s.present.Format()) {
		http.Error(w, "somebody else has changed the settings", http.StatusConflict)
		return
	}
	s.present = file.Settings
}

func (s *settingsStore) run(t *testing.T, input, args string) clitest.Result {
	var stdout, stderr strings.Builder
	code := cli.Execute(t.Context(), command.Env{
		Args: strings.Fields(args), Stdin: strings.NewReader(input), Stdout: &stdout, Stderr: &stderr,
		Getenv:          func(name string) string { return map[string]string{"DDOCKER_HOST": s.socket}[name] },
		CompareSettings: settings.Compare, EditSettings: settings.Edit,
	})
	return clitest.Result{Code: code, Stdout: stdout.String(), Stderr: stderr.String()}
}

func TestConfigSetChangesOneSetting(t *testing.T) {
	s := newSettingsStore(t, settings.Initial())
	const webhook = "https://chat.example/secret"
	added := s.run(t, webhook+"\n", "config set --add notify -")
	if added.Wants(t, 0, "", "notify: [] -> [a new webhook]"); strings.Contains(added.Stderr, "secret") {
		t.Errorf("it prints %q", added.Stderr)
	}

	s.run(t, "", "config set notify -").Wants(t, 1, "", "standard input has no value")
	s.run(t, "", "config set image_replicas 3").Wants(t, 0, "", "image_replicas: 2 -> 3")
	s.run(t, "", "config set image_replicas=3").Wants(t, 0, "", "like that already")
	s.run(t, "", "config set image_replicas").Wants(t, 125, "", "needs a value")
	s.run(t, "", "config set image_replicas many").Wants(t, 1, "", "nothing was changed: image_replicas: must be a number")
	s.run(t, "", "config set additional_options -v /a:/a").Wants(t, 125, "", "write -- before it")
	s.run(t, "", "config set additional_options -- -v /a:/a").Wants(t, 0, "", `["-v /a:/a"]`)
	if tried := s.run(t, "", "config set image_replicas 5 --dry-run"); !strings.Contains(tried.Stderr, "3 -> 5") {
		t.Errorf("a dry run prints %+v", tried)
	}
	s.run(t, "", "config unset image_replicas").Wants(t, 0, "", "image_replicas: 3 -> 2")
	clitest.WantWords(t, s.show(), webhook)
}

func TestConfigSetKeepsTheChangeOfAQuickerAdmin(t *testing.T) {
	s := newSettingsStore(t, settings.Initial())
	s.rival = func(present *settings.Settings) { present.Allow = []string{"swap"} }
	s.run(t, "", "config set --add allow rdma").Wants(t, 0, "", `allow: ["swap"] -> ["swap", "rdma"]`)
	clitest.WantWords(t, s.show(), `["swap", "rdma"]`)
}

func TestUserLimitChangesTheNamedLimits(t *testing.T) {
	s := newSettingsStore(t, settings.Initial())
	for _, step := range []struct {
		args       string
		code       int
		says, then string
	}{
		{"--gpus 2 --idle 2h", 0, "limits/*/gpus: not set -> 2", `"*": {"gpus": 2, "idle": "2h"}`},
		{"--time 3d --idle default", 0, "Applied", `"*": {"gpus": 2, "time": "72h"}`},
		{"carol --gpus 4 --time none", 0, "Applied", `"carol": {"gpus": 4, "time": "none"}`},
		{"carol --reset --hard-gpus 1", 0, "Applied", `"carol": {"hard_gpus": 1}`},
		{"carol --idle 2", 1, "limits/carol/idle: must be a time", `"carol": {"hard_gpus": 1}`},
		{"--mem 16g", 125, "config set defaults/mem", ""},
		{"carol", 125, "name a limit", ""},
		{"karol --gpus 4", 1, "knows a user karol", `"72h"},` + "\n" + `    "carol": {"hard_gpus": 1}` + "\n"},
		{"karol --gpus 4 --force", 0, "Applied", `"karol": {"gpus": 4}`},
		{"carol --reset", 0, "Applied", `"72h"},` + "\n" + `    "karol"`},
		{"karol --reset", 0, "Applied", `"72h"}` + "\n"},
	} {
		s.run(t, "", "user limit "+step.args).Wants(t, step.code, "", step.says)
		clitest.WantWords(t, s.show(), step.then)
	}
}
