package container_test

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	containertypes "github.com/docker/docker/api/types/container"

	"ddocker/cli/clitest"
	"ddocker/cli/command/container"
)

func TestGPUsThatNobodyCanUnderstandAreRefused(t *testing.T) {
	for text, want := range map[string]string{
		"":                  "the value is empty",
		"few":               "invalid count (few): value must be either \"all\" or an integer. To ask for a model",
		"TITAN Xp":          "invalid count (TITAN Xp)",
		"1:":                "'1:' is not a number and a model",
		"1:2":               "'1:2' is not a number and a model",
		"all:A100":          "'all:A100' is not a number and a model",
		"x:A100":            "invalid count (x)",
		"1,2":               "not their indices",
		`"0,1"`:             "not their indices",
		"0-3":               "not their indices",
		"0,1,mem=20g":       "not their indices",
		"2,TITAN Xp":        "'2' is not a number and a model",
		"all,all":           "'all' is not a number and a model",
		"1,modle=A100":      "unexpected key 'modle' in 'modle=A100': the keys are model, mem, share, mig",
		"1,mem>20g":         "write mem=20g",
		"1,mem>=lots":       "invalid memory (lots): write a size such as mem=20g",
		"1,mem>=0":          "invalid memory (0)",
		"1,mem>=":           "gpu request key 'mem' has no value",
		"1,mem=1g,mem>=2g":  "gpu request key 'mem' can be specified only once",
		"1:A100,model=A100": "gpu request key 'model' can be specified only once",
		"2,count=2":         "gpu request key 'count' can be specified only once",
		"count=x":           "invalid count (x)",
		"device=0,1":        `exclude each other: write "device=0;1" for several`,
		"2,device=0":        "exclude each other",
		"count=1,device=0":  "exclude each other",
		"device=":           "gpu request key 'device' has no value",
		`2,"options=a=""b"`: "failed to read gpu options",
	} {
		if requests, err := container.ParseGPUs(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, %v\nwant %s", text, requests, err, want)
		}
	}
}

func TestCreateAndDockersRunAskForTheSameGPUs(t *testing.T) {
	for _, text := range []string{"all", "2", "1:3090", "1:TITAN Xp", "TITAN Xp,A100", `1:say "x"`, "1,mem>=20g", "1,mig=3g.40gb", "device=0;GPU-1", `"device=0,1"`, `2,"options=a=b,c=d",driver=nvidia`, "1,capabilities=utility"} {
		var asked [3]string
		for i, command := range [][]string{{"create", "--ports", "0", "--name", "abc"}, {"run", "-d"}, {"container", "create"}} {
			g := clitest.NewAgent(t)
			g.Answers("POST /containers/create", http.StatusCreated, `{"Id":"0123","Warnings":[]}`)
			g.Answers("POST /containers/0123/start", http.StatusNoContent, "")
			g.Answers("POST /containers/0123/wait", http.StatusOK, `{"StatusCode":0}`)
			g.Answers("GET /images/busybox/json", http.StatusOK, `{"Config":{"Cmd":["sh"]}}`)
			if r := g.Runs(t, "", append(command, "--gpus", text, "busybox")...); r.Code != 0 {
				t.Fatalf("%v --gpus %s: %s", command, text, r.Stderr)
			}
			var body struct {
				HostConfig struct {
					DeviceRequests []containertypes.DeviceRequest
				}
			}
			g.Body(t, "POST /containers/create", &body)
			for j := range body.HostConfig.DeviceRequests {
				if r := &body.HostConfig.DeviceRequests[j]; len(r.Options) == 0 {
					r.Options = nil
				}
			}
			words, _ := json.Marshal(body.HostConfig.DeviceRequests)
			asked[i] = string(words)
		}
		if asked[0] != asked[1] || asked[1] != asked[2] || asked[0] == "null" {
			t.Errorf("--gpus %s asks for\n%s", text, strings.Join(asked[:], "\n"))
		}
	}
}

func TestRunRefusesWrongGPUsAndExplainsTheRightOnes(t *testing.T) {
	g := clitest.NewAgent(t)
	for _, empty := range []string{"", ",", "1,", "2:A100,,1:H100"} {
		for _, command := range []string{"run", "create"} {
			g.Runs(t, "", command, "--gpus", empty, "busybox").Wants(t, 125, "", ` for "--gpus" flag: `)
		}
	}
	g.Runs(t, "", "run", "--gpus", "1,mem>=lots", "busybox").Wants(t, 125, "", `Error: invalid argument "1,mem>=lots" for "--gpus" flag: invalid memory (lots): write a size`)
	for _, command := range [][]string{{"run"}, {"create"}, {"container", "run"}} {
		if r := g.Runs(t, "", append(command, "--help")...); r.Code != 0 || !strings.Contains(strings.Join(strings.Fields(r.Stdout), " "), "Also 2:A100") {
			t.Errorf("%v --help: %s%s", command, r.Stdout, r.Stderr)
		}
	}
}
