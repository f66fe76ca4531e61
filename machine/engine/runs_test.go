package engine

import (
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
