package inside

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"

	"ddocker/protocol"
)

func TestProgramsHaveTheNamesThatPeopleUse(t *testing.T) {
	for line, want := range map[string]string{
		"/opt/conda/bin/python3.11|/opt/conda/bin/jupyter-lab|--ip|0.0.0.0": "jupyter-lab",
		"python|-Xfrozen_modules=off|-m|ipykernel_launcher|-f|k.json":       "ipykernel_launcher",
		"python3|-c|import secret":                                          "python3",
		"nginx: master process /usr/sbin/nginx":                             "nginx",
		"node|":                                                             "node",
	} {
		if got := program(strings.Split(line, "|")); got != want {
			t.Errorf("%s: %s", line, got)
		}
	}
}

func TestRemappedIDs(t *testing.T) {
	m := idMap{{ID: 0, ParentID: 100000, Count: 65536}}
	if m.onHost(0) != 100000 || m.onHost(65536) != -1 || m.onHost(-1) != -1 || m.inContainer(101000) != 1000 || m.inContainer(0) != 65534 {
		t.Error("an ID is translated wrongly")
	}
}

// The engine's PID may have been given to another process, or be that of a virtual machine.
func TestAProcessOfTheHostIsNoContainer(t *testing.T) {
	for _, id := range []string{strings.Repeat("ab", 32), "/"} { // the second is in every control group's name
		if c, err := Open(Config{ID: id, PID: os.Getpid()}); err == nil {
			c.Close()
			t.Errorf("opened as %s", id)
		}
	}
}

// A sandbox that was started in a container has a PID namespace of its own, as a session has.
func TestASandboxIsNoSession(t *testing.T) {
	sandbox := exec.Command("cat")
	sandbox.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWPID | syscall.CLONE_NEWUSER, Setsid: true}
	input, _ := sandbox.StdinPipe()
	if err := sandbox.Start(); err != nil {
		t.Fatal(err)
	}
	defer sandbox.Wait()
	defer input.Close()
	pid := sandbox.Process.Pid
	if !startedOutside(pid, "another") {
		t.Error("a process whose parent is outside does not count")
	}
	if found := Sessions(map[string]int{"/": 0}); len(found) > 0 { // every process is in this container
		t.Errorf("the sandbox is %d; found %v", pid, found)
	}
}

func TestAKernelsOwnPortsAreNotThoseOfItsCells(t *testing.T) {
	for _, c := range []struct{ listening, named, cells []uint16 }{
		{[]uint16{40001, 40002, 50000, 7860, 45000}, []uint16{40002, 40001}, []uint16{7860, 45000}},
		{[]uint16{8050, 9001, 9002, 50000}, []uint16{9001, 9002}, []uint16{8050}}, // as VS Code starts it
		{[]uint16{40001, 40002, 7860}, nil, []uint16{7860}},
	} {
		var ports []protocol.ListeningPort
		for _, number := range c.listening {
			ports = append(ports, protocol.ListeningPort{Port: int(number)})
		}
		markCells(ports, c.named)
		for _, p := range ports {
			if p.Cell != slices.Contains(c.cells, uint16(p.Port)) {
				t.Errorf("%v: %+v", c, p)
			}
		}
	}
}
