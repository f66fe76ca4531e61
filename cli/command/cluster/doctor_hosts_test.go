package cluster_test

import (
	"encoding/json"
	"log/slog"
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"

	"ddocker/cli/clitest"
	"ddocker/protocol"
)

// mixedHosts has h1, whose routes the test adds, and a host that is down.
func mixedHosts(t *testing.T) *clitest.Agent {
	g := clitest.NewAgent(t)
	g.Answers("/ddocker/nodes", http.StatusOK, `[{"Name":"h1","Labels":{"zone":"a","bmc":"planted0"}},{"Name":"off","State":"down"}]`)
	return g
}

func TestDoctorTestsGPUs(t *testing.T) {
	const format = " --format {{.Host}}:{{.Result}}"
	answering := func(status int, body string) *clitest.Agent {
		g := mixedHosts(t)
		g.Answers("POST /ddocker/checks/h1/gpus", status, body)
		return g
	}
	g := answering(http.StatusOK, `[{"Host":"h1","GPU":"0","Step":"kernel","Result":"ok"}]`)
	g.Types(t, "doctor --gpus"+format).Wants(t, 0, "h1:ok\noff:skipped\n")
	clitest.WantWords(t, g.Types(t, "doctor --gpus").Stdout, "RESULT", "the host is down")
	g.Types(t, "doctor --gpus --node off"+format).Wants(t, 1, "off:skipped\n", "no GPU was tested")
	g.Types(t, "doctor --gpus --node h9").Wants(t, 1, "", `no host "h9"`)
	g.Types(t, "doctor --node h1").Wants(t, 1, "", "needs --gpus")
	g.Types(t, "doctor --report --gpus").Wants(t, 1, "", "name a file")
	answering(http.StatusBadGateway, "it broke off").Types(t, "doctor --gpus --node h1"+format).Wants(t, 1, "h1:failed\n", "1 step failed")
	answering(http.StatusForbidden, "only for admins").Types(t, "doctor --gpus").Wants(t, 1, "", "only for admins")
}

func TestAReportHasNoSecrets(t *testing.T) {
	var log strings.Builder
	for _, fault := range []string{
		`Post "https://chat.example/planted1": EOF`,
		"lookup planted2.example: no such host",
		"token ddt1-planted-3 is not valid",
		`start failed: exec: "train --pw planted4": stat train --pw planted4: no such file`,
		"invalid environment variable: =planted5",
		"bad value db=two planted6",
		`unknown flag "planted7"`,
		"cannot use planted8",
		"-----BEGIN PRIVATE KEY-----\nplanted9",
		"header Bearer planted10",
		"dial redis://me:planted11@db",
		"no space left on device",
	} {
		slog.New(slog.NewTextHandler(&log, nil)).Warn(`see "ddocker doctor"`, "err", fault, "container", "web")
	}
	log.WriteString("panic: bad A=planted12\n" + `time=1 err="cut off at exec: planted13`)
	g := mixedHosts(t)
	g.Answers("/ddocker/checks", http.StatusOK, `{"Complaints":[{"Problem":"cannot reach planted2.example","Command":"mount -o password=planted14 /data"}]}`)
	g.Answers("/ddocker/settings", http.StatusOK, clitest.AsJSON(map[string][]string{
		"Notify": {"https://planted2.example/hooks/planted15"},
		"Options": {
			"-e HF=planted8 --shm-size 8g", "--env=A=planted16 -eB=planted17 -ite C=planted18", `-e "D=two planted19" -e planted20`,
			"-v /data:/data --label x=planted21", "--health-cmd 'curl -u planted22'", "-e", "E=planted23", "-e 'F=planted24", "--log-opt=url=planted25",
		},
	}))
	g.Answers("/ddocker/checks/h1/report", http.StatusOK, clitest.AsJSON(protocol.HostReport{
		Name: "h1", Log: strings.Split(log.String(), "\n"), Files: map[string][]string{"nvidia.yaml": {"- NGC_API_KEY=planted26"}},
	}))
	file := t.TempDir() + "/report.json"
	g.Runs(t, "", "doctor", "--report", file).Wants(t, 0, "", "Wrote", "host off: ")
	text, err := os.ReadFile(file)
	if err != nil || !json.Valid(text) {
		t.Fatalf("%v: %s", err, text)
	}
	for _, line := range regexp.MustCompile(`.*planted.*`).FindAll(text, -1) {
		t.Errorf("the report has %s", line)
	}
	clitest.WantWords(t, string(text), "1.2.3", "-e HF=*** --shm-size 8g", "-v /data:/data", "no space left on device", "start failed",
		"container=web", "ddocker doctor", "cannot reach", "the host is down")
}
