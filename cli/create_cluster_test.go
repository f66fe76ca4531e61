package cli

import (
	"encoding/json"
	"io"
	"net/http"
	"os"
	"reflect"
	"strings"
	"testing"

	"ddocker/protocol"
)

// starts are the commands that make a container, each with the flags that keep it from asking or attaching.
var starts = []string{"run -d --name abc", "create -d --cpus 1 --name abc", "submit --name abc"}

// newStartCluster has three hosts, and only the images "own.py" and "bash".
func newStartCluster(t *testing.T) *jobCluster {
	g := newJobCluster(t)
	g.answers("GET "+protocol.PathNodes, http.StatusOK, `[{"Name":"h1"},{"Name":"h2"},{"Name":"h3.lab"}]`)
	g.answers("GET /images/{name...}", http.StatusNotFound, `{"message":"No such image"}`)
	g.answers("GET /images/own.py/json", http.StatusOK, `{"Config":{}}`)
	g.answers("GET /images/bash/json", http.StatusOK, `{"Config":{}}`)
	g.answers("POST /containers/0123/start", http.StatusNoContent, "")
	g.answers("POST /containers/0123/wait", http.StatusOK, `{}`)
	return g
}

func (g *agent) types(t *testing.T, line string) result {
	return g.runs(t, "", strings.Fields(line)...)
}

func TestRunCreateAndSubmitTakeTheSameFlags(t *testing.T) {
	for _, start := range starts {
		g := newStartCluster(t)
		r := g.types(t, start+" --node h1,h3.lab --ports 2 --time 2h --spare --backup 24h --code . --yes -w src --image img train")
		got := g.members("")["abc"]
		if r.code != 0 || !isCodeImage(got.Image) || got.WorkingDir != "/workspace/src" || !reflect.DeepEqual(got.Cmd, []string{"train"}) {
			t.Fatalf("%s: %+v made %+v", start, r, got.Config)
		}
		for label, want := range map[string]string{
			protocol.LabelNode: `/^(h1|h3\.lab)$/`, protocol.LabelPorts: "2", protocol.LabelTime: "2h", protocol.LabelBackup: "24h",
		} {
			if got.Labels[label] != want {
				t.Errorf("%s: label %s is %q, want %q", start, label, got.Labels[label], want)
			}
		}
	}
}

func TestRunSendsNothingUnasked(t *testing.T) {
	for _, flags := range []string{"", "--code . --no-code"} {
		g := newStartCluster(t)
		g.types(t, "run -d --name abc --node h2 "+flags+" img").wants(t, 0, "0123\n")
		if got := g.members("")["abc"]; got.Image != "img" || !reflect.DeepEqual(got.Labels, map[string]string{protocol.LabelNode: "h2"}) {
			t.Errorf("%s: made %+v", flags, got.Config)
		}
	}
}

func TestWrongGuessesAreRefusedBeforeAnythingIsSent(t *testing.T) {
	for _, start := range starts {
		g := newStartCluster(t)
		g.answers("POST "+protocol.PathWhyNew, http.StatusBadRequest, `{"message":"\"2:00\" is not a time"}`)
		os.Mkdir("src", 0o777)
		os.WriteFile("src/fit.py", nil, 0o666)
		for words, want := range map[string]string{
			"./run.sh":            `"./run.sh" looks like a command, not an image`,
			"train.py":            "[OPTIONS] IMAGE train.py\n",
			"src/fit.py":          "IMAGE src/fit.py\n",
			"python train.py -v":  "IMAGE python train.py ...\n",
			"python src/fit.py":   "write python:latest",
			"python -m train":     "write python:latest",
			"bash run.sh":         "write bash:latest",
			"torchrun train.py":   "IMAGE torchrun train.py\n",
			"--node h9 img":       `no host "h9": its hosts are h1, h2, h3.lab`,
			"--time 2:00 img cmd": `"2:00" is not a time`,
		} {
			g.types(t, start+" --code . "+words).wants(t, 125, "", want)
		}
		if asked := strings.Join(g.asked, "\n"); strings.Contains(asked, protocol.PathCode) || strings.Contains(asked, "/create") {
			t.Errorf("%s asked:\n%s", start, asked)
		}
	}
	newStartCluster(t).types(t, "submit --nodes 2 --node h1 img").wants(t, 125, "", "--nodes 2 needs 2 hosts, but --node allows only h1")
}

func TestImagesThatAreNamedLikeCommandsAreAccepted(t *testing.T) {
	for _, words := range []string{"own.py", "python", "python python train.py", "python:latest train.py", "bash -c true", "neilpang/acme.sh", "--entrypoint python python train.py"} {
		newStartCluster(t).types(t, "run -d --name abc "+words).wants(t, 0, "0123\n")
	}
}

func TestHostInThePlaceOfNodeIsPointedOut(t *testing.T) {
	for line, warns := range map[string]bool{"run --host h2 ./x": true, "submit -H h2 ./x": true, "--host h2 run ./x": false, "-H h2 run ./x --host h2": false} {
		// The image is refused before anything is dialed.
		if r := newAgent(t).types(t, line); strings.Contains(r.stderr, "use --node h2") != warns {
			t.Errorf("%s: %s", line, r.stderr)
		}
	}
}

func TestSubmitWarnsOfWordsThatMeanSomethingElse(t *testing.T) {
	g := newJobCluster(t)
	g.submits(t, "--dry-run --format {{.Image}} --each seed=1-3 img --gpus {seed}").wants(t, 0, "img\n", "write seed=1..3", "--gpus comes after the image")
	g.submits(t, "--dry-run --format {{.Image}} img train {n} --each n=1,2").wants(t, 0, "img\n", "--each comes after the image", "{n} has no values")
	g.submits(t, "--dry-run --format {{.Image}} img train --time-limit=2h").wants(t, 0, "img\n", "--time-limit comes after the image")
	g.submits(t, "--dry-run train.py").wants(t, 125, "", "looks like a command")
	execute(t, unread{t}, map[string]string{"DDOCKER_HOST": g.socket + "-gone"}, "submit", "--dry-run", "--format", "{{.Image}}", "img").
		wants(t, 0, "img\n", "not checked against the cluster")
}

func TestADryRunGivesItsPlanAsData(t *testing.T) {
	g := newJobCluster(t)
	r := g.submits(t, "--dry-run --format json --name lr --each lr=1,2 img train {lr}")
	var plan jobPlan
	if err := json.Unmarshal([]byte(r.stdout), &plan); err != nil {
		t.Fatal(err, r)
	}
	want := plannedMember{"lr-2", map[string]string{"lr": "2"}, []string{"train", "2"}}
	if len(plan.Members) != 2 || !reflect.DeepEqual(plan.Members[1], want) || !reflect.DeepEqual(plan.Files, []plannedFile{{"train.py", 3}}) {
		t.Errorf("the plan is %s", r.stdout)
	}
	g.submits(t, "--format json img").wants(t, 125, "", "--format needs --dry-run")
}

func TestSubmitWarnsOfTheHabitsOfSbatch(t *testing.T) {
	g := newStartCluster(t)
	os.Mkdir("src", 0o777)
	os.WriteFile("run.sh", []byte("#!/bin/sh\n#SBATCH --gres=gpu:1\n"), 0o777)
	if said := g.submits(t, "--dry-run img bash run.sh").stderr; !strings.Contains(said, "the #SBATCH lines of run.sh are not read") {
		t.Errorf("a script for sbatch gets %q", said)
	}
	for flags, advice := range map[string]string{
		"-c 8": "use --cpus 8", "-t 01:00:00": "use --time", "-p gpu": "no partitions", "-w h2": "use --node h2",
		"-c 512 -t -p 80 -w src": "",
	} {
		said := g.submits(t, "--dry-run "+flags+" img true").stderr
		if !strings.Contains(said, advice) || strings.Contains(said, "is docker's") != (advice != "") {
			t.Errorf("%s: got %q, want %q", flags, said, advice)
		}
	}
}

func TestCreateEndsWithHostPortsAndNextCommand(t *testing.T) {
	g := seedCluster(t)
	g.answers("GET /containers/json", http.StatusOK, `[{"Names":["/abc"],"Labels":{"ddocker.node":"h2"},"Ports":[{"PrivatePort":80,"Type":"tcp"},
		{"IP":"0.0.0.0","PrivatePort":25000,"PublicPort":25000,"Type":"tcp"},{"IP":"::","PrivatePort":25000,"PublicPort":25000,"Type":"tcp"}]}]`)
	g.types(t, "create -d --name abc ubuntu").wants(t, 0, "abc\n",
		"Successfully created!\nabc runs on host h2.\nPorts (host->container): 25000->25000/tcp\nOpen a shell in it with \"ddocker exec abc\".\n")
}

func TestTheCopyOfASentDirectoryIsNotShownAsAPull(t *testing.T) {
	const pull = `{"status":"Pulling from x","id":"1"} {"status":"Downloading","id":"ab","progressDetail":{"current":1}} {"status":"Status: Downloaded"}`
	for _, start := range starts {
		g := newAgent(t)
		g.answers("GET "+protocol.PathJobs, http.StatusOK, `[]`)
		g.answers("GET "+protocol.PathCode, http.StatusOK, `{"Name":"`+protocol.CodePrefix+`x:1"}`)
		g.answers("POST /containers/create", http.StatusNotFound, `{"message":"No such image"}`)
		g.answers("POST /images/create", http.StatusOK, pull)
		r := g.types(t, start+" --pull never --code "+writeCode(t, map[string]int64{"a": 1})+" img cmd")
		r.wants(t, 125, "", "B.\nCopying the image to the host that will run it.\nError: ")
	}
	kept, err := io.ReadAll(&layerMessages{in: json.NewDecoder(strings.NewReader(pull))})
	if err != nil || strings.Count(string(kept), "\n") != 1 || !strings.Contains(string(kept), "Downloading") {
		t.Errorf("a terminal gets %s, %v", kept, err)
	}
}

func TestFailoverTakesItsDelayAfterAnEqualsSign(t *testing.T) {
	for _, start := range starts {
		for flag, want := range map[string]string{"--failover": "true", "--failover=5m": "5m"} {
			g := newStartCluster(t)
			r := g.types(t, start+" --no-code "+flag+" img 10")
			if got := g.members("")["abc"]; r.code != 0 || got.Image != "img" || got.Labels[protocol.LabelFailover] != want {
				t.Errorf("%s %s: %+v made %+v", start, flag, r, got.Config)
			}
		}
		g := newStartCluster(t)
		for _, value := range []string{"5m", "1h30m", "30", "false"} {
			g.types(t, start+" --failover "+value+" img").wants(t, 125, "", "write --failover="+value)
		}
		g.types(t, start+" --failover= img").wants(t, 125, "", "--failover= is empty")
		g.types(t, start+" --failover= --backup 24h --pause img").wants(t, 125, "", "--failover= is empty")
		g.features = string(protocol.FeatureBackup)
		g.types(t, start+" --no-code --failover img cmd").wants(t, 125, "", "the agent is too old for --failover")
		if asked := strings.Join(g.asked, "\n"); strings.Contains(asked, "/create") {
			t.Errorf("%s asked:\n%s", start, asked)
		}
	}
	if help := newStartCluster(t).types(t, "run --help").stdout; !strings.Contains(help, "--failover[=DELAY]") {
		t.Errorf("the help says:\n%s", help)
	}
	newStartCluster(t).types(t, "submit --dry-run --failover 5m img").wants(t, 125, "", "write --failover=5m")
	newStartCluster(t).types(t, "submit --dry-run --nodes 2 --failover img").wants(t, 125, "", "--failover cannot be combined with --nodes")
}
