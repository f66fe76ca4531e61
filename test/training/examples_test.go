//go:build training

package training

import (
	"fmt"
	"maps"
	"math"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"ddocker/test/lab"
)

// exampleChecks has a function for each directory of examples/, which types the README's first commands and checks the result.
// Round counts how often the user has done that, from 1.
var exampleChecks = map[string]func(s exampleShell, t *testing.T, round int){
	"dask":          exampleShell.checkDask,
	"hydra":         exampleShell.checkHydra,
	"mlflow":        exampleShell.checkMLflow,
	"optuna":        exampleShell.checkOptuna,
	"pipeline":      exampleShell.checkPipeline,
	"pytorch-sweep": exampleShell.checkSweep,
}

// Users paste the commands of each example's README. Kim begins, on a cluster without GPUs and settings, and leaves everything
// in place. Then the cluster gets GPUs and the recommended settings, and Alice types the same.
func TestExamples(t *testing.T) {
	l := startExampleLab(t)
	names := slices.Sorted(maps.Keys(exampleChecks))
	t.Run("list", func(t *testing.T) { checkExampleList(t, l) })

	l.applyBareSettings(t)
	kim := l.equip(t, l.Host(2).NewLaptop(t, "Kim.Lee"), 0)
	for _, name := range names {
		t.Run(name+" on a bare cluster", func(t *testing.T) { exampleChecks[name](kim.open(t, name), t, 1) })
	}

	site := l.applyRecommendedSettings(t)
	alice := l.equip(t, site.NewUser(t, l.Host(1), "alice"), 1)
	for _, name := range names {
		t.Run(name+" as recommended", func(t *testing.T) {
			first, second := alice.open(t, name), alice.open(t, name)
			exampleChecks[name](first, t, 1)

			// The second sweep is the one that gets preempted.
			if name == "pytorch-sweep" {
				second.checkPreemption(t, site.NewUser(t, l.Host(2), "bob"), first.get(t, "job"))
			} else {
				exampleChecks[name](second, t, 2)
			}

			// Nothing but the first round's jobs may outlast the cleaning.
			second.run(t, second.readBlock(t, "## Clean up"), "")
			first.run(t, `for name in $report $job $fit $prep $data; do
				if ddocker jobs --mine -q | grep -qxF $name; then ddocker jobs rm $name; fi
			done`, "")
			second.run(t, "ddocker ps -aq --mine; ddocker volume ls -q --filter label=ddocker.owner=alice; ddocker dataset ls -q --mine", "^$")
		})
	}

	// This needs the environment of at least one example that Alice has run.
	t.Run("prune", func(t *testing.T) {
		top := alice.open(t, ".")
		top.run(t, "yes | "+top.readBlock(t, "clean up"), "untagged: packages.ddocker/alice:")
	})
}

// checkExampleList makes sure that no example goes without a link or a check.
func checkExampleList(t *testing.T, l *exampleLab) {
	entries, err := os.ReadDir(l.root + "/examples")
	if err != nil {
		t.Fatal(err)
	}

	list := l.read(t, "examples/README.md")
	for _, entry := range entries {
		if !entry.IsDir() || entry.Name() == "results" {
			continue
		}
		if exampleChecks[entry.Name()] == nil || !strings.Contains(list, "("+entry.Name()+")") {
			t.Errorf("%s needs a check here, and a link in examples/README.md", entry.Name())
		}
	}
}

// paste types the README's first commands.
func (s exampleShell) paste(t *testing.T, pattern string) []string {
	t.Helper()
	return s.run(t, s.readBlock(t, "# "), pattern)
}

// checkMembers checks that a job's members have run with --packages, and with a GPU if the cluster has any.
func (s exampleShell) checkMembers(t *testing.T, job string, members int) {
	t.Helper()
	s.run(t, `ddocker jobs inspect -f '{{.State}} {{len .GPUs}} {{index .Packages "torch"}}' `+job, fmt.Sprintf(`^(done %d \d\S+\n){%d}$`, s.gpus, members))
}

// exampleSweepTable matches the sweep's table: the highest rate is best, and gets about nine of ten points right.
const exampleSweepTable = `NAME +lr +STATE +loss +acc.*\n\S+-3 +1e-4 +done +0\.\d+ +0\.(?:8[5-9]|9).*\n\S+-2 +1e-5 +done .*\n\S+-1 +1e-6 +done .*\n`

func (s exampleShell) checkSweep(t *testing.T, _ int) {
	s.paste(t, exampleSweepTable)
	s.checkMembers(t, "$job", 3)
	s.run(t, "ls ../results/$job/$job-*/*", `^(\S+/checkpoint.pt\n){3}$`)
}

// checkPreemption runs the sweep, whose third GPU is over the quota, and lets another user ask for a GPU meanwhile.
// Undisturbed names an earlier run of the sweep.
func (s exampleShell) checkPreemption(t *testing.T, other *lab.Laptop, undisturbed string) {
	submits, rest, _ := strings.Cut(s.readBlock(t, "# "), "    ddocker jobs wait")
	s.run(t, submits, "")
	job := s.get(t, "job")

	// Any member may be the newest, which is preempted.
	for i := range 3 {
		lab.Eventually(t, examplePatience, func() error {
			if r := s.cluster.Host(1).Run("ddocker", "logs", fmt.Sprint(job, "-", i+1)); !strings.Contains(r.Stdout, "starting at step 0") {
				return fmt.Errorf("member %d does not train: %s%s", i+1, r.Stdout, r.Stderr)
			}
			return nil
		})
	}
	other.Want(t, "ddocker run --wait --gpus 1 busybox true", "")
	s.run(t, "ddocker jobs wait"+rest, exampleSweepTable)

	member := s.run(t, "ddocker jobs inspect -f '{{.Name}} attempt {{.Attempt}}' $job", `(\S+) attempt 2`)[1]
	steps := s.run(t, "ddocker logs "+member, `saved step (\d+)\nstarting at step (\d+) on cpu\nsaved step`)
	if steps[1] != steps[2] {
		t.Errorf("%s has saved step %s, but resumed at %s", member, steps[1], steps[2])
	}

	// The checkpoint has the whole state, so the preemption changes no digit.
	const results = "ddocker jobs --results --format '{{.SweptValues}} {{.Metrics}}' "
	want := s.run(t, results+undisturbed, `^(.*loss.*\n){3}$`)[0]
	s.run(t, results+job, "^"+regexp.QuoteMeta(want)+"$")
}

func (s exampleShell) checkPipeline(t *testing.T, _ int) {
	report := s.paste(t, `member,fold,acc\n(\S+)-1,0,0\.9\d*\n\S+-2,1,0\.9\d*\n\S+-3,2,0\.9\d*\n$`)
	if fit := s.get(t, "fit"); report[1] != fit {
		t.Errorf("the report is about %s, and not about %s", report[1], fit)
	}
	s.checkMembers(t, "$fit", 3)
}

// checkOptuna counts the trials: both workers add to one study, which lasts, and which is not another user's.
func (s exampleShell) checkOptuna(t *testing.T, round int) {
	s.paste(t, fmt.Sprintf(`(trial \d+ by worker [12]: .*\n){5}\{"trials": %d, "loss": [\d.e-]+, "width": \d+, "lr": `, 20*round))
	s.checkMembers(t, "$job", 2)
}

func (s exampleShell) checkHydra(t *testing.T, _ int) {
	s.paste(t, `NAME +optimizer +lr +STATE +loss.*\n\S+-4 +adam +0.03 +done +0\.0.*\n(.* done .*\n){2}\S+-1 +sgd +0.001 +done `)
	s.checkMembers(t, "$job", 4)
	s.run(t, "cd ../results/$job/$job-2; test -s model.pt; cat .hydra/config.yaml train.log", `(?s)torch.optim.SGD\n  lr: 0.03\n.*training with SGD`)
}

func (s exampleShell) checkDask(t *testing.T, _ int) {
	said := s.paste(t, `(?s)-0 ran \d+ tasks\n.*-1 ran \d+ tasks\n.*\{"pi": ([\d.]+)\}`)
	if pi, _ := strconv.ParseFloat(said[1], 64); math.Abs(pi-math.Pi) > 0.001 {
		t.Error("pi is not", said[1])
	}
	s.run(t, "ddocker jobs inspect -f '{{.Host}}' $job | sort", `^h1\nh2\n$`)
}

// listExampleRuns prints the runs of the MLflow at an address, as its own page would ask for them.
const listExampleRuns = `import json, sys, urllib.request

def ask(path, body=None):
    request = urllib.request.Request(sys.argv[1] + "/api/2.0/mlflow/" + path, body and json.dumps(body).encode(), {"Content-Type": "application/json"})
    return json.load(urllib.request.urlopen(request))

experiment = ask("experiments/get-by-name?experiment_name=sine")["experiment"]["experiment_id"]
for run in ask("runs/search", {"experiment_ids": [experiment]})["runs"]:
    info, [loss] = run["info"], run["data"]["metrics"]
    [file] = ask("artifacts/list?run_id=" + info["run_id"])["files"]
    print(info["run_name"], info["status"], loss["value"], file["path"], [tag["value"] for tag in run["data"]["tags"]])
`

// checkMLflow finds the table's best loss in the server, which keeps the user's earlier runs and has no other user's.
func (s exampleShell) checkMLflow(t *testing.T, round int) {
	best := s.paste(t, `NAME +lr +STATE +loss.*\n(\S+)-2 +0.03 +done +(0\.0\d)`)
	s.checkMembers(t, "$job", 2)

	forward := s.Start(t, s.wrap(s.readBlock(t, "## Look at the runs")))
	defer forward.Kill()
	address := forward.Expect(t, `(?:localhost|127\.0\.0\.1):\d+`)[0]

	runs := s.Want(t, fmt.Sprintf("%s/bin/python - http://%s <<'END'\n%sEND", s.cluster.environment, address, listExampleRuns), fmt.Sprintf(`^(.* FINISHED .*\n){%d}$`, 2*round))[0]
	if want := fmt.Sprintf(`%[1]s-2 FINISHED %s\d* model.pt .*'%[1]s'`, regexp.QuoteMeta(best[1]), best[2]); !regexp.MustCompile(want).MatchString(runs) {
		t.Errorf("want %q, got:\n%s", want, runs)
	}
}
