package engine

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestCPUTimeIsThatOfTheContainersOwnCgroup(t *testing.T) {
	const id, v1, v2 = "c0ffee", "1500000000\n", "usage_usec 1500000\nuser_usec 7\n"
	const rootless = "user.slice/user-1000.slice/user@1000.service/user.slice/docker-c0ffee.scope"
	for _, c := range []struct{ name, groups, file, text string }{
		{"version 1", "3:cpuset:/docker/c0ffee\n2:cpu,cpuacct:/docker/c0ffee\n", "cpu,cpuacct/docker/c0ffee/cpuacct.usage", v1},
		{"both versions", "0::/docker/c0ffee\n2:cpuacct:/docker/c0ffee\n", "cpuacct/docker/c0ffee/cpuacct.usage", v1},
		{"version 2", "0::/docker/c0ffee\n", "docker/c0ffee/cpu.stat", v2},
		{"systemd outside and inside", "0::/system.slice/docker-c0ffee.scope/init.scope\n", "system.slice/docker-c0ffee.scope/cpu.stat", v2},
		{"rootless", "0::/" + rootless + "\n", rootless + "/cpu.stat", v2},
		{"rootless without cgroups", "0::/user.slice\n", "user.slice/cpu.stat", ""},
		{"an empty file", "0::/docker/c0ffee\n", "docker/c0ffee/cpu.stat", ""},
	} {
		root := machine(t, map[string]string{"sys/fs/cgroup/" + c.file: c.text})
		used, err := new(Engine).CPUTime(&Run{counter: findCounter(root, c.groups, id)})
		if (err != nil) != (c.text == "") || err == nil && used != 1500*time.Millisecond {
			t.Errorf("%s: got %s, %v", c.name, used, err)
		}
	}
}

func TestTreeTimesIncludeChildrenAndNestedCgroups(t *testing.T) {
	e := &Engine{root: t.TempDir()}
	put := func(name, text string) {
		path := filepath.Join(e.root, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o644)); err != nil {
			t.Fatal(err)
		}
	}
	start := func(pid, parent, ignored int) {
		put(fmt.Sprint("proc/", pid, "/stat"), fmt.Sprintf("%d (a) b) S %d %s10 20 30 40 %s%d 0", pid, parent, strings.Repeat("0 ", 9), strings.Repeat("0 ", 15), ignored))
	}
	put("group/cgroup.procs", "20\n99\n") // 99 has ended
	put("group/init.scope/cgroup.procs", "10\n11\n12\n")
	for pid, parent := range map[int]int{10: 5, 11: 10, 12: 11, 20: 5} {
		start(pid, parent, 0)
	}
	run := &Run{pid: 10, counter: filepath.Join(e.root, "group/cpu.stat")}
	if got := e.TreeTimes(run); !maps.Equal(got, TreeTimes{10: 3 * time.Second, 20: time.Second}) {
		t.Errorf("got %v", got)
	}
	start(11, 10, 1<<16)
	if got := e.TreeTimes(run); got != nil {
		t.Errorf("got %v, although a process ignores SIGCHLD", got)
	}
}
