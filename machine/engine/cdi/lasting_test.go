package cdi_test

import (
	"os"
	"slices"
	"strings"
	"testing"

	registry "tags.cncf.io/container-device-interface/pkg/cdi"

	"ddocker/machine/engine/cdi"
)

func TestLastingAliasesOutliveARebootUntilAnAgentWrites(t *testing.T) {
	for _, hook := range []string{"", "/bin/hook"} {
		dirs := machine(t)
		reboot := func() *registry.Device {
			if err := os.RemoveAll(dirs[1]); err != nil {
				t.Fatal(err)
			}
			cache, _ := registry.NewCache(registry.WithSpecDirs(dirs...), registry.WithAutoRefresh(false))
			return cache.GetDevice(cdi.Prefix + "1a")
		}
		if err := dirs.WriteLasting(map[string][]string{"1a": {"GPU-b"}}, hook); err != nil {
			t.Fatal(err)
		}
		device := reboot()
		if device == nil || !slices.Equal(dirs.Read()["1a"].GPUs, []string{"GPU-b"}) {
			t.Fatalf("hook %q: after a reboot the device is %v, and the aliases are %v", hook, device, dirs.Read())
		}
		if namesLibraries := len(device.GetSpec().ContainerEdits.Mounts) > 0; namesLibraries != (hook == "") {
			t.Errorf("hook %q: the alias names the driver's libraries: %t", hook, namesLibraries)
		}
		write(t, dirs, dirs.Read())
		if reboot() != nil {
			t.Errorf("hook %q: the alias lasts beside an agent", hook)
		}
	}
}

func TestAMissingGPUSpoilsOnlyItsOwnLastingAlias(t *testing.T) {
	dirs := machine(t)
	err := dirs.WriteLasting(map[string][]string{"good": {"GPU-a"}, "bad": {"GPU-gone"}}, "")
	if err == nil || !strings.Contains(err.Error(), "lacks GPU GPU-gone") {
		t.Errorf("error: %v", err)
	}
	if files := gives(dirs, cdi.Prefix+"good"); !slices.Contains(files, "/dev/nvidia0") {
		t.Errorf("the other alias gives %v", files)
	}
}
