package container_test

import (
	"net/http"
	"os"
	"reflect"
	"strings"
	"testing"

	"ddocker/cli/clitest"
	"ddocker/cli/command/image"
	"ddocker/protocol"
)

func TestRunCreateAndSubmitTakeTheSameFlags(t *testing.T) {
	for _, start := range clitest.Starts {
		g := clitest.NewStartCluster(t)
		r := g.Types(t, start+" --node h1,h3.lab --ports 2 --time 2h --spare --backup 24h --code . --yes -w src --image img train")
		got := g.Members("")["abc"]
		if r.Code != 0 || !image.IsCodeImage(got.Image) || got.WorkingDir != "/workspace/src" || !reflect.DeepEqual(got.Cmd, []string{"train"}) {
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
		g := clitest.NewStartCluster(t)
		g.Types(t, "run -d --name abc --node h2 "+flags+" img").Wants(t, 0, "0123\n")
		if got := g.Members("")["abc"]; got.Image != "img" || !reflect.DeepEqual(got.Labels, map[string]string{protocol.LabelNode: "h2"}) {
			t.Errorf("%s: made %+v", flags, got.Config)
		}
	}
}

func TestWrongGuessesAreRefusedBeforeAnythingIsSent(t *testing.T) {
	for _, start := range clitest.Starts {
		g := clitest.NewStartCluster(t)
		g.Answers("POST "+protocol.PathWhyNew, http.StatusBadRequest, `{"message":"\"2:00\" is not a time"}`)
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
			g.Types(t, start+" --code . "+words).Wants(t, 125, "", want)
		}
		if asked := strings.Join(g.Asked, "\n"); strings.Contains(asked, protocol.PathCode) || strings.Contains(asked, "/create") {
			t.Errorf("%s asked:\n%s", start, asked)
		}
	}
	clitest.NewStartCluster(t).Types(t, "submit --nodes 2 --node h1 img").Wants(t, 125, "", "--nodes 2 needs 2 hosts, but --node allows only h1")
}

func TestImagesThatAreNamedLikeCommandsAreAccepted(t *testing.T) {
	for _, words := range []string{"own.py", "python", "python python train.py", "python:latest train.py", "bash -c true", "neilpang/acme.sh", "--entrypoint python python train.py"} {
		clitest.NewStartCluster(t).Types(t, "run -d --name abc "+words).Wants(t, 0, "0123\n")
	}
}

func TestHostInThePlaceOfNodeIsPointedOut(t *testing.T) {
	for line, warns := range map[string]bool{"run --host h2 ./x": true, "submit -H h2 ./x": true, "--host h2 run ./x": false, "-H h2 run ./x --host h2": false} {
		// The image is refused before anything is dialed.
		if r := clitest.NewAgent(t).Types(t, line); strings.Contains(r.Stderr, "use --node h2") != warns {
			t.Errorf("%s: %s", line, r.Stderr)
		}
	}
}

func TestSubmitWarnsOfWordsThatMeanSomethingElse(t *testing.T) {
	g := clitest.NewJobCluster(t)
	g.Submits(t, "--dry-run --format {{.Image}} --each seed=1..3 img --gpus {seed}").Wants(t, 0, "img\n", "--gpus comes after the image")
	g.Submits(t, "--dry-run --format {{.Image}} img train {n} --each n=1,2").Wants(t, 125, "", "--each comes after the image")
	g.Submits(t, "--dry-run --format {{.Image}} img train --time-limit=2h").Wants(t, 0, "img\n", "--time-limit comes after the image")
	g.Submits(t, "--dry-run train.py").Wants(t, 125, "", "looks like a command")
	clitest.Execute(t, clitest.Unread{T: t}, map[string]string{"DDOCKER_HOST": g.Socket + "-gone"}, "submit", "--dry-run", "--format", "{{.Image}}", "img").
		Wants(t, 0, "img\n", "not checked against the cluster")
}

func TestSubmitWarnsOfTheHabitsOfSbatch(t *testing.T) {
	g := clitest.NewStartCluster(t)
	os.Mkdir("src", 0o777)
	os.WriteFile("run.sh", []byte("#!/bin/sh\n#SBATCH --gres=gpu:1\n"), 0o777)
	if said := g.Submits(t, "--dry-run img bash run.sh").Stderr; !strings.Contains(said, "the #SBATCH lines of run.sh are not read") {
		t.Errorf("a script for sbatch gets %q", said)
	}
	for flags, advice := range map[string]string{
		"-c 8": "use --cpus 8", "-t 01:00:00": "submit --time-limit 2h", "-p gpu": "no partitions", "-w h2": "use --node h2",
		"-c 512 -t -p 80 -w src": "",
	} {
		said := g.Submits(t, "--dry-run "+flags+" img true").Stderr
		if !strings.Contains(said, advice) || strings.Contains(said, "is docker's") != (advice != "") {
			t.Errorf("%s: got %q, want %q", flags, said, advice)
		}
	}
}

func TestCreateEndsWithHostPortsAndNextCommand(t *testing.T) {
	g := clitest.SeedCluster(t)
	g.Answers("GET /containers/json", http.StatusOK, `[{"Names":["/abc"],"Labels":{"ddocker.node":"h2"},"Ports":[{"PrivatePort":80,"Type":"tcp"},
		{"IP":"0.0.0.0","PrivatePort":25000,"PublicPort":25000,"Type":"tcp"},{"IP":"::","PrivatePort":25000,"PublicPort":25000,"Type":"tcp"}]}]`)
	g.Types(t, "create -d --name abc ubuntu").Wants(t, 0, "abc\n",
		"Successfully created!\nabc runs on host h2.\nPorts (host->container): 25000->25000/tcp\nOpen a shell in it with \"ddocker exec abc\".\n")
}

func TestTheCopyOfASentDirectoryIsNotShownAsAPull(t *testing.T) {
	const pull = `{"status":"Pulling from x","id":"1"} {"status":"Downloading","id":"ab","progressDetail":{"current":1}} {"status":"Status: Downloaded"}`
	for _, start := range clitest.Starts {
		g := clitest.NewAgent(t)
		g.Answers("GET "+protocol.PathJobs, http.StatusOK, `[]`)
		g.Answers("GET "+protocol.PathCode, http.StatusOK, `{"Name":"`+protocol.CodePrefix+`x:1"}`)
		g.Answers("POST /containers/create", http.StatusNotFound, `{"message":"No such image"}`)
		g.Answers("POST /images/create", http.StatusOK, pull)
		r := g.Types(t, start+" --pull never --code "+clitest.WriteCode(t, map[string]int64{"a": 1})+" img cmd")
		r.Wants(t, 125, "", "B.\nCopying the image to the host that will run it.\nError: ")
	}
}

func TestFailoverTakesItsDelayAfterAnEqualsSign(t *testing.T) {
	for _, start := range clitest.Starts {
		for flag, want := range map[string]string{"--failover": "true", "--failover=5m": "5m"} {
			g := clitest.NewStartCluster(t)
			r := g.Types(t, start+" --no-code "+flag+" img 10")
			if got := g.Members("")["abc"]; r.Code != 0 || got.Image != "img" || got.Labels[protocol.LabelFailover] != want {
				t.Errorf("%s %s: %+v made %+v", start, flag, r, got.Config)
			}
		}
		g := clitest.NewStartCluster(t)
		for _, value := range []string{"5m", "1h30m", "30", "false"} {
			g.Types(t, start+" --failover "+value+" img").Wants(t, 125, "", "write --failover="+value)
		}
		g.Types(t, start+" --failover= img").Wants(t, 125, "", "--failover= is empty")
		g.Types(t, start+" --failover= --backup 24h --pause img").Wants(t, 125, "", "--failover= is empty")
		if asked := strings.Join(g.Asked, "\n"); strings.Contains(asked, "/create") {
			t.Errorf("%s asked:\n%s", start, asked)
		}
	}
	if help := clitest.NewStartCluster(t).Types(t, "help --all run").Stdout; !strings.Contains(help, "--failover[=DELAY]") {
		t.Errorf("the help says:\n%s", help)
	}
	clitest.NewStartCluster(t).Types(t, "submit --dry-run --failover 5m img").Wants(t, 125, "", "write --failover=5m")
	clitest.NewStartCluster(t).Types(t, "submit --dry-run --nodes 2 --failover img").Wants(t, 125, "", "--failover cannot be combined with --nodes")
}
