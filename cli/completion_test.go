package cli

import (
	"net/http"
	"os/exec"
	"strings"
	"testing"
)

func TestCompletionOffersWhatTheUserCanUse(t *testing.T) {
	g := newAgent(t)
	g.answers("GET /containers/json", http.StatusOK, `[
	 {"Names":["/runs"],"State":"running","Ddocker":{"Owner":"alice"}},
	 {"Names":["/queued"],"State":"created","Ddocker":{"Owner":"alice","Waits":1}},
	 {"Names":["/ended"],"State":"exited","Ddocker":{"Owner":"alice"}},
	 {"Names":["/bobs"],"State":"running","Ddocker":{"Owner":"bob"}}]`)
	g.answers("GET /ddocker/now", http.StatusOK, `{"User":"alice"}`)
	g.answers("GET /ddocker/nodes", http.StatusOK, `[{"GPUs":[{"Model":"NVIDIA TITAN Xp"},{"Model":"TITAN Xp"},{"Model":"A100"}]}]`)
	for line, want := range map[string]string{
		"rm":            "runs queued ended",
		"stop":          "runs queued",
		"backup runs":   "now off 24h",
		"run --gpus":    "1 1:TITAN-Xp 1:A100",
		"submit --gpus": "1 1:TITAN-Xp 1:A100",
		"help context":  "install uninstall",
	} {
		r := g.runs(t, "", append(strings.Fields("__complete "+line), "")...)
		if got := strings.Join(strings.Fields(r.stdout), " "); got != want+" :4" {
			t.Errorf("%s: offers %q, want %q", line, got, want)
		}
	}
}

func TestBashCompletesWithoutItsCompletionPackage(t *testing.T) {
	const tab = `
ddocker() { echo "$*" >&3; printf 'nb\nother\n:4\n'; }
COMP_LINE='ddocker logs n' COMP_POINT=14
__start_ddocker 3>&1
echo "${COMPREPLY[*]}"`
	script := newAgent(t).runs(t, "", "completion", "bash").stdout
	if out, err := exec.Command("bash", "-c", "compopt() { :; }\n"+script+tab).CombinedOutput(); string(out) != "__complete logs n\nnb\n" {
		t.Errorf("%q (%v)", out, err)
	}
}
