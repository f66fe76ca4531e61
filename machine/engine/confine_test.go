package engine

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

// The cases are /proc/PID/cgroup of a container's first process, for both versions of cgroups and
// for both drivers.
func TestAContainerIsConfinedInItsOwnCgroup(t *testing.T) {
	const id = "5c2fb1e5a0d7c61b07c5ac2b1b0a1d5a3e0a4f3c7d9e8b6a5f4e3d2c1b0a9f8e"
	for name, c := range map[string]struct{ groups, file string }{
		"version 2, systemd":  {"0::/system.slice/docker-" + id + ".scope\n", "system.slice/docker-" + id + ".scope"},
		"version 2, cgroupfs": {"0::/docker/" + id + "\n", "docker/" + id},
		"version 1, systemd": {
			"11:cpuset:/system.slice/docker-" + id + ".scope\n1:name=systemd:/system.slice/docker-" + id + ".scope\n0::/\n",
			"cpuset/system.slice/docker-" + id + ".scope",
		},
		"version 1, cgroupfs": {"12:devices:/docker/" + id + "\n9:cpuset:/docker/" + id + "\n0::/system.slice/containerd.service\n", "cpuset/docker/" + id},
	} {
		t.Run(name, func(t *testing.T) {
			root := t.TempDir()
			proc, group := filepath.Join(root, "proc/7"), filepath.Join(root, "sys/fs/cgroup", c.file)
			if err := errors.Join(os.MkdirAll(proc, 0o700), os.MkdirAll(group, 0o700), os.WriteFile(filepath.Join(proc, "cgroup"), []byte(c.groups), 0o600)); err != nil {
				t.Fatal(err)
			}
			list := filepath.Join(group, "cpuset.cpus")
			// With version 2, the file exists only if some container in the same slice has cores of its own.
			if err := confine(root, 7, "2-3"); !errors.Is(err, fs.ErrNotExist) {
				t.Errorf("without a list: %v", err)
			}
			if err := os.WriteFile(list, []byte("0-3\n"), 0o600); err != nil {
				t.Fatal(err)
			}
			if err := confine(root, 7, "2-3"); err != nil {
				t.Fatal(err)
			}
			if got, err := os.ReadFile(list); string(got) != "2-3" {
				t.Errorf("it may run on %q, %v", got, err)
			}
		})
	}
}
