package container_test

import (
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/docker/docker/api/types/container"

	"ddocker/cli/clitest"
)

func TestSecretsComeFromTheEnvironmentOrTheFile(t *testing.T) {
	for command, label := range map[string]string{
		"create --type 0 --ports 0 --name abc": "A,B",
		"run -d":                               "A,B",
		"container run -d --label ddocker.secrets=C": "C,A,B",
		"container create":                           "A,B",
	} {
		g := clitest.SeedCluster(t)
		got := clitest.Execute(t, clitest.Unread{T: t}, clitest.HomeWithSecrets(t, g), append(strings.Fields(command), "--secret", "A", "--secret", "B,A", "ubuntu", "sh")...)
		var body container.CreateRequest
		g.Body(t, "POST /containers/create", &body)
		if !slices.Equal(slices.Sorted(slices.Values(body.Env)), []string{"A=from the shell", "B=from the file"}) || body.Labels["ddocker.secrets"] != label {
			t.Errorf("%s: %q, %v; %+v", command, body.Env, body.Labels, got)
		}
	}
}

func TestASecretIsNeverTakenFromTheCommandLineNorRepeated(t *testing.T) {
	for _, command := range []string{"create", "run"} {
		for argument, words := range map[string]string{
			"A=hf_value": "takes only a name", "hf_value": "the 1st name has no value", "hf_value!": "takes the name", "MISSING": "MISSING has no value",
		} {
			g := clitest.SeedCluster(t)
			got := clitest.Execute(t, clitest.Unread{T: t}, clitest.HomeWithSecrets(t, g), command, "--secret", argument, "ubuntu")
			if got.Wants(t, 125, "", words); strings.Contains(got.Stderr, "hf_value") {
				t.Errorf("%s says %s", command, got.Stderr)
			}
		}
	}
}

func TestCommitPassesOnTheClustersWarning(t *testing.T) {
	for command, changes := range map[string]string{"commit --secret A": "LABEL ddocker.secrets=A", "container commit": ""} {
		g := clitest.NewAgent(t)
		g.HandleFunc("POST /commit", func(w http.ResponseWriter, r *http.Request) {
			if got := r.URL.Query().Get("changes"); got != changes {
				t.Errorf("%s: changes %q", command, got)
			}
			w.Header().Set("Ddocker-Warning", url.PathEscape("mind the KEY"))
			w.WriteHeader(http.StatusCreated)
			w.Write([]byte(`{"Id":"sha256:1"}`))
		})
		clitest.Execute(t, clitest.Unread{T: t}, clitest.HomeWithSecrets(t, g), append(strings.Fields(command), "job", "app:1")...).Wants(t, 0, "sha256:1\n", "WARNING: mind the KEY\n")
	}
}
