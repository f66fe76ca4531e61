//go:build systemd

package systemd

import (
	"bufio"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"
)

// Both units must be stopped: if only the agent were stopped, any client would start it again.
func TestStoppingTheUnitsEndsTheAgentAndNoContainer(t *testing.T) {
	m := raise(t, "{}")
	m.simulateGPU()
	m.must("systemctl", "enable", "--now", "ddocker")
	m.startClient()
	m.until("the agent reads the card", func() error {
		_, err := m.run("pgrep", "-f", "ddocker nvml-child")
		return err
	})
	const process = "{{.State.Pid}}"
	before := m.must("docker", "inspect", "-f", process, "client")
	m.must("systemctl", "stop", "ddocker.socket", "ddocker")
	if left, err := m.run("pgrep", "-af", "ddocker (agent|nvml-child)"); err == nil {
		t.Errorf("processes are left: %s", left)
	}
	if out, err := m.run("docker", "-H", "unix:///run/ddocker/ddocker.sock", "version"); err == nil {
		t.Errorf("a client is served by an agent that was stopped:\n%s", out)
	}
	if after := m.must("docker", "inspect", "-f", process, "client"); after != before {
		t.Errorf("the container was process %s, and is %s", before, after)
	}
	m.must("systemctl", "start", "ddocker")
	m.served(time.Now())
	m.must("systemctl", "is-active", "ddocker.socket")
}

// simulateGPU gives the machine the lab's simulated driver and a GPU.
func (m *machine) simulateGPU() {
	m.Helper()
	source, err := exec.Command("go", "list", "-m", "-f", "{{.Dir}}", "github.com/NVIDIA/go-nvml").Output()
	if err != nil {
		m.Fatal(err)
	}
	driver := exec.Command("cc", "-shared", "-fPIC", "-O1", "-o", m.path("/usr/local/lib/libnvidia-ml.so.1"),
		"-I", strings.TrimSpace(string(source))+"/pkg/nvml", "../lab/nvml/nvml.c")
	if out, err := driver.CombinedOutput(); err != nil {
		m.Fatalf("%v\n%s", err, out)
	}
	m.write("/etc/gpus", "gpu model=TITAN Xp\n")
	m.write("/etc/default/ddocker", fmt.Sprintln("LD_LIBRARY_PATH=/usr/local/lib\nFAKE_NVML=/etc/gpus"))
}

// Clients that have connected when the agent is told to stop still get their answers.
func TestARequestIsServedThatComesWhileTheAgentStops(t *testing.T) {
	m := raise(t, "{}")
	m.must("systemctl", "enable", "--now", "ddocker")
	for range 3 {
		c, err := net.Dial("unix", m.path("/run/ddocker/ddocker.sock"))
		if err != nil {
			t.Fatal(err)
		}
		m.must("ddocker", "version") // the agent has accepted the earlier connection
		restart := m.command(t.Context(), "systemctl", "restart", "ddocker")
		if err := restart.Start(); err != nil {
			t.Fatal(err)
		}
		m.until("the agent stops", func() error { // on a busy machine, systemctl tells it too late
			v4, _ := os.ReadFile("/proc/" + m.init + "/net/udp")
			v6, _ := os.ReadFile("/proc/" + m.init + "/net/udp6")
			if strings.Contains(string(v4)+string(v6), ":1E2A ") {
				return errors.New("its port is open")
			}
			return nil
		})
		fmt.Fprint(c, "GET /_ping HTTP/1.1\r\nHost: docker\r\n\r\n")
		answer, err := http.ReadResponse(bufio.NewReader(c), nil)
		if err != nil {
			t.Errorf("no answer: %v", err)
		} else {
			answer.Body.Close()
		}
		c.Close()
		if err := restart.Wait(); err != nil {
			t.Fatal(err)
		}
	}
}
