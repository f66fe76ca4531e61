package engine

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"ddocker/machine/engine/enginetest"
)

// machine writes files of a machine, given as path to content, and returns their root directory.
func machine(t *testing.T, files map[string]string) (root string) {
	t.Helper()
	root = t.TempDir()
	for name, content := range files {
		path := filepath.Join(root, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(content), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	return root
}

func TestCoresAreTheEnginesOwnThatAreOnline(t *testing.T) {
	root := machine(t, map[string]string{
		"proc/77/comm":                  "dockerd\n",
		"proc/77/status":                "Name:\tdockerd\nCpus_allowed:\tff\nCpus_allowed_list:\t2-7\nMems_allowed:\t1\n",
		"sys/devices/system/cpu/online": "0-3,6\n",
	})
	if got := daemon(root, 77).cores(); !slices.Equal(got, []int{2, 3, 6}) {
		t.Errorf("cores are %v", got)
	}
	if got := (process{}).cores(); got != nil {
		t.Errorf("an unknown process has the cores %v", got)
	}
}

func TestCoresAreThoseOfTheCgroupForContainers(t *testing.T) {
	const v2, v1 = "sys/fs/cgroup/lab.slice/lab-docker.slice/cpuset.cpus.effective", "sys/fs/cgroup/cpuset/jobs/cpuset.effective_cpus"
	for name, c := range map[string]struct {
		files map[string]string
		want  []int
	}{
		"a slice with AllowedCPUs": {map[string]string{
			"proc/77/root/etc/docker/daemon.json": `{"cgroup-parent": "lab-docker.slice"}`, v2: "2-3\n",
		}, []int{2, 3}},
		"on the command line": {map[string]string{
			"proc/77/cmdline": "dockerd\x00--cgroup-parent\x00lab-docker.slice\x00", v2: "0-1\n",
		}, []int{0, 1}},
		"in another file, with cgroup v1": {map[string]string{
			"proc/77/cmdline":              "dockerd\x00--config-file=/srv/docker.json\x00",
			"proc/77/root/srv/docker.json": `{"cgroup-parent": "/jobs"}`, v1: "1,3\n",
		}, []int{1, 3}},
		"a slice that nobody has used yet": {map[string]string{"proc/77/cmdline": "dockerd\x00--cgroup-parent=new.slice\x00"}, []int{0, 1, 2, 3}},
		"another slice":                    {map[string]string{v2: "2-3\n"}, []int{0, 1, 2, 3}},
	} {
		t.Run(name, func(t *testing.T) {
			c.files["proc/77/comm"], c.files["proc/77/status"] = "dockerd\n", "Cpus_allowed_list:\t0-3\n"
			c.files["sys/devices/system/cpu/online"] = "0-3\n"
			if got := daemon(machine(t, c.files), 77).cores(); !slices.Equal(got, c.want) {
				t.Errorf("cores are %v, want %v", got, c.want)
			}
		})
	}
}

func TestMemoryForHugePagesIsNotOffered(t *testing.T) {
	path := filepath.Join(t.TempDir(), "sock")
	l, err := net.Listen("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- enginetest.New(enginetest.Config{Memory: 64 << 30}).Serve(ctx, l) }()
	e, err := New(Config{Host: "unix://" + path})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { cancel(); e.Close(); <-ended }()
	e.root = machine(t, map[string]string{
		fmt.Sprintf("proc/%d/comm", os.Getpid()):                   "dockerd\n",
		"sys/kernel/mm/hugepages/hugepages-2048kB/nr_hugepages":    "1024\n",
		"sys/kernel/mm/hugepages/hugepages-1048576kB/nr_hugepages": "30\n",
	})
	if space, err := e.Capacity(ctx); err != nil || space.Memory != 32<<30 {
		t.Errorf("the capacity is %d bytes, %v", space.Memory, err)
	}
}

func TestSocketOfSystemdLeadsToTheOnlyDockerd(t *testing.T) {
	files := map[string]string{"proc/1/comm": "systemd\n", "proc/50/comm": "bash\n", "proc/77/comm": "dockerd\n"}
	if got := daemon(machine(t, files), 1).pid; got != 77 {
		t.Errorf("the engine's PID is %d, want 77", got)
	}
	files["proc/78/comm"] = "dockerd\n"
	if got := daemon(machine(t, files), 1).pid; got != 0 {
		t.Errorf("with two engines, the PID is %d, want none", got)
	}
	if got := daemon(machine(t, files), 78).pid; got != 78 {
		t.Errorf("the engine's PID is %d, want 78, which has opened the socket", got)
	}
}
