//go:build training

package training

import (
	"fmt"
	"regexp"
	"testing"

	"ddocker/test/lab"
)

// A user edits and reruns ten times without a commit. Much later, a colleague finds the best run, reads its edit and repeats it.
func TestAColleagueRepeatsTheBestOfTenEdits(t *testing.T) {
	tools, code := findTools(t)
	l := lab.StartForTest(t, 2, "h2=installed")
	l.Cluster(t)
	admin := l.Host(1)
	site := l.Recommended(t, lab.Extras{Mounts: []string{tools}})
	alice, bob := site.NewUser(t, admin, "alice"), site.NewUser(t, l.Host(2), "bob")
	installTorch(t, admin, alice, "torch:1", tools+"/torch")

	// Only h1 takes work, so that no flag ties the runs to it.
	admin.DDocker(t, "node", "drain", "h2")
	alice.Want(t, "cp -r "+code+"/edits study; cd study; git init -q; git add .; git -c user.name=a -c user.email=a@example.com commit -qm first", "")
	for edit, rate := range []string{"0.001", "0.002", "0.003", "0.1", "0.005", "0.006", "0.007", "0.008", "0.009", "0.01"} {
		submit := "--like trial --rerun --code ."
		if edit == 0 {
			submit = "--name trial torch:1 python train.py"
		}
		alice.Want(t, fmt.Sprintf("cd study; sed -i 's/^RATE = .*/RATE = %s/' train.py; ddocker submit %s", rate, submit), "")
		awaitOutput(t, admin, `^done\n$`, "jobs", "--format", "{{.State}}", "trial")
	}
	alice.Want(t, "ddocker jobs share $(ddocker jobs -q --mine); rm -rf study", "")

	// Later members push the runs into the archive.
	admin.DDocker(t, "submit", "--name", "later", "--no-code", "--each", "n=1..20", "torch:1", "sh", "-c", "echo {n}")
	lab.Eventually(t, pipelinePatience, func() error {
		if r := admin.Run("docker", "ps", "-aq", "--filter", "name=trial"); r.Stdout != "" {
			return fmt.Errorf("the engine still has %s%s", r.Stdout, r.Stderr)
		}
		return nil
	})
	admin.DDocker(t, "jobs", "rm", "-f", "later")
	records := bob.Want(t, "ddocker jobs inspect trial.4", `(?s).*`)[0]

	admin.DDocker(t, "node", "activate", "h2")
	admin.DDocker(t, "node", "drain", "h1", "--move", "--archived", "--by", "now")
	awaitOutput(t, admin, `^(h2\n){10}$`, "ps", "-a", "--filter", "name=trial", "--format", "{{.Host}}")
	bob.Want(t, "ddocker jobs inspect trial.4", "^"+regexp.QuoteMeta(records)+"$")

	best := bob.Want(t, "ddocker jobs --sort loss --format '{{.Name}} {{.Metrics.loss}}' 'trial*'", `^trial\.4 (\S+)\n(?:trial\S* \S+\n){9}$`)[1]
	bob.Want(t, "ddocker jobs diff trial trial.4", `result loss +\S+ +`+best+`\n(?s:.*)\n-RATE = 0.01\n\+RATE = 0.1\n`)

	bob.Want(t, "ddocker submit --like trial.4 --name check", "")
	awaitOutput(t, admin, `^done `+best+`\n$`, "jobs", "--results", "--format", "{{.State}} {{.Metrics.loss}}", "check")
	bob.Want(t, "ddocker jobs diff trial.4 check", "^Found no difference")
}
