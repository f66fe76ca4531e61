package completion_test

import (
	"net/http"
	"os/exec"
	"strings"
	"testing"

	"ddocker/cli/clitest"
)

func TestCompletionOffersWhatTheUserCanUse(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("GET /containers/json", http.StatusOK, `[
	 {"Names":["/runs"],"State":"running","Ddocker":{"Owner":"alice"}},
	 {"Names":["/queued"],"State":"created","Ddocker":{"Owner":"alice","Waits":1}},
	 {"Names":["/ended"],"State":"exited","Ddocker":{"Owner":"alice"}},
	 {"Names":["/bobs"],"State":"running","Ddocker":{"Owner":"bob"}}]`)
	g.Answers("GET /ddocker/now", http.StatusOK, `{"User":"alice"}`)
	g.Answers("GET /ddocker/nodes", http.StatusOK, `[{"GPUs":[{"Model":"NVIDIA TITAN Xp"},{"Model":"TITAN Xp"},{"Model":"A100"}]}]`)
	for line, want := range map[string]string{
		"rm":            "runs queued ended",
		"stop":          "runs queued",
		"backup runs":   "now off 24h",
		"run --gpus":    "1 1:TITAN-Xp 1:A100",
		"submit --gpus": "1 1:TITAN-Xp 1:A100",
		"help context":  "install uninstall",
	} {
		r := g.Runs(t, "", append(strings.Fields("__complete "+line), "")...)
		if got := strings.Join(strings.Fields(r.Stdout), " "); got != want+" :4" {
			t.Errorf("%s: offers %q, want %q", line, got, want)
		}
	}
}

func TestCompletionBesideAJobListsNoContainers(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("GET /ddocker/now", http.StatusOK, `{"User":"alice","Jobs":[{"Name":"lr"}],"Hosts":[{"Containers":[{"Name":"nb","Owner":"alice","State":"running"}]}]}`)
	g.Answers("GET /ddocker/jobs", http.StatusOK, `[{"Name":"lr","User":"alice","Members":[{"Name":"lr-1","State":"waits"}]}]`)
	r := g.Runs(t, "", "__complete", "rm", "")
	if got := strings.Join(strings.Fields(r.Stdout), " "); got != "nb lr-1 :4" || strings.Contains(strings.Join(g.Asked, " "), "/containers/") {
		t.Errorf("offers %q after %q", got, g.Asked)
	}
}

func TestBashCompletesWithoutItsCompletionPackage(t *testing.T) {
	const tab = `
ddocker() { echo "$*" >&3; printf 'nb\nother\n:4\n'; }
COMP_LINE='ddocker logs n' COMP_POINT=14
__start_ddocker 3>&1
echo "${COMPREPLY[*]}"`
	script := clitest.NewAgent(t).Runs(t, "", "completion", "bash").Stdout
	if out, err := exec.Command("bash", "-c", "compopt() { :; }\n"+script+tab).CombinedOutput(); string(out) != "__complete logs n\nnb\n" {
		t.Errorf("%q (%v)", out, err)
	}
}

func TestCompletionAsksTheCluster(t *testing.T) {
	g := clitest.SeedCluster(t)
	g.Answers("GET /containers/json", http.StatusOK, clitest.ThreeContainers)
	g.Answers("GET /ddocker/now", http.StatusOK, `{"Admin":true}`)
	g.Answers("GET /ddocker/nodes", http.StatusOK, `[{"Name":"h1"},{"Name":"h2"}]`)
	for _, c := range []struct{ line, want string }{
		{"stop|", "abc\nghi\n:4\n"},
		{"start|", "def\n:4\n"},
		{"rm|abc|", "def\nghi\n:4\n"},
		{"nvidia-smi|h1|", "h2\n:4\n"},
		{"create|--type|", "12 CPUS, 64 GB\n12 CPUS, 64 GB, 1 TITAN XP\n24 CPUS, 128 GB, 1 TITAN XP\n24 CPUS, 128 GB, 2 TITAN XP\n:4\n"},
		{"rmi|", "ubuntu:latest\npython3_cuda:latest\nnvidia/cuda:10.2-base\n:4\n"},
	} {
		r := g.Runs(t, "", append([]string{"__complete"}, strings.Split(c.line, "|")...)...)
		if r.Code != 0 || r.Stdout != c.want {
			t.Errorf("%q completes to:\n%s\nwant:\n%s", c.line, r.Stdout, c.want)
		}
	}
	for _, shell := range []string{"bash", "zsh", "fish"} {
		if r := g.Runs(t, "", "completion", shell); r.Code != 0 || !strings.Contains(r.Stdout, "__complete") {
			t.Errorf("completion %s: exit code %d, %d bytes", shell, r.Code, len(r.Stdout))
		}
	}
}
