//go:build faults

package faults

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ddocker/test/lab"
)

// A researcher prepares data, runs a sweep of which two members fail, fixes the code, gets the report, and fetches the
// results. Meanwhile another user preempts a member, and the leader is lost.
func TestAnAfternoonWithAPipeline(t *testing.T) {
	w := raise(t, func(l *lab.Lab) {
		for _, h := range l.Hosts() {
			h.GPUs(t, "gpu model=NVIDIA TITAN Xp")
		}
	})
	leader, others := w.leader()
	desk, results := others[0], filepath.Join(w.Dir, "results")
	project, err := filepath.Abs("testdata/afternoon")
	if err == nil {
		err = os.Mkdir(results, 0o777)
	}
	if err != nil {
		t.Fatal(err)
	}
	desk.DDocker(t, "import", packPython(t), "python3-sh")
	desk.DDocker(t, "image", "share", "python3-sh")
	alice, bob := desk.NewLaptop(t, "alice"), others[1].NewLaptop(t, "bob")
	alice.Want(t, `sed 's/^{/{"limits": {"*": {"gpus": 2, "notice": "1s", "grace": "30s"}},/' `+w.shareDirectory(results)+` >info.json`, "")
	desk.DDocker(t, "config", "apply", "--yes", alice.Home+"/info.json")
	types := func(script, pattern string) []string {
		t.Helper()
		return alice.Want(t, "cd project; "+script, pattern)
	}
	waitFor := func(script, pattern string) {
		t.Helper()
		types("until ("+script+") 2>&1 | grep -qE '"+pattern+"'; do sleep 0.5; done", "")
	}
	const commit = `git add -A; git -c user.name=alice -c user.email=alice@example.org commit -qm work; git rev-parse HEAD`
	alice.Want(t, "cp -r "+project+" project", "")
	first := types("git init -q; "+commit, `[0-9a-f]{40}`)[0]

	types(`ddocker submit --name prep python3-sh /usr/bin/python3 prepare.py
		ddocker submit --name fit --after prep --gpus 1 --runs runs.csv python3-sh /bin/sh run.sh --lr {lr} --loss {loss} {center}
		ddocker submit --name report --after fit python3-sh /usr/bin/python3 report.py`, "Job fit has 6 members")
	waitFor(`ddocker logs fit | grep -c training`, "^3$")
	types(`ddocker jobs fit --format '{{.State}}' | xargs`, `^runs runs runs waits waits waits\n`)

	bob.Want(t, `ddocker run -d --wait --gpus 1 --name urgent busybox sleep 600`, "")
	waitFor(`ddocker jobs fit --format '{{.State}}' | grep -c runs`, "^2$")
	types(`ddocker jobs fetch fit out early; cat early/*/checkpoint.json; rm -r early`, `\{"w": [\d.]+, "epoch": [1-9]\d*\}$`)
	bob.Want(t, `ddocker rm -f urgent`, "")

	waiting := alice.Start(t, "ddocker jobs wait report")
	leader.Cut(t)
	leader.KillAgent(t)
	types("touch "+results+"/enough", "")
	waitFor(`ddocker jobs fit --format '{{.State}}' | grep -c failed`, "^2$")
	leader.Mend(t)
	leader.StartAgent(t)
	if code := waiting.Wait(t); code == 0 || !strings.Contains(waiting.Output(), "which has failed") {
		t.Fatalf("the wait for the blocked report ends with %d:\n%s", code, waiting.Output())
	}
	types(`! ddocker jobs wait fit`, `4 done, 2 failed`)
	types(`ddocker jobs fit`, `(?s)fit-4 [^\n]*failed.*NameError: name 'errro'`)
	types(`ddocker why report`, `jobs retry --code`)
	types(`ddocker jobs prune -f; ddocker jobs -q | xargs`, `(?m)^fit report$`)
	types(`ddocker debug fit-5 /bin/sh -c 'read line <out/attempts; echo "$line $DDOCKER_VALUE_LOSS"'`, `1 fresh huber`)

	fixed := types(`sed -i s/errro/error/ model/__init__.py; `+commit, `[0-9a-f]{40}`)[0]
	types(`ddocker jobs retry --code fit`, "")
	types(`ddocker jobs wait fit report; ddocker logs report`, `6 runs, 6 have converged, 2 commits`)

	types(`ddocker jobs fetch fit out ../results; cat ../results/fit-[123]/attempts | sort | xargs`, `(?m)^1 fresh 1 fresh 1 fresh 2 resumed$`)
	alice.Want(t, `cat results/fit-1/result.json`, first+`", "dirty": "0"`)
	alice.Want(t, `cat results/fit-4/attempts results/fit-4/result.json`, `^1 fresh\n2 fresh\n.*`+fixed)
	alice.Want(t, `cat results/fit-4.json`, `(?s)"loss": "huber".*"ExitCode": 0`)
	alice.Want(t, `cat results/fit-4.log`, `(?s)NameError.*\ntraining\nfinished\n$`)
}
