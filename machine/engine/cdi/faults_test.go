package cdi_test

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"ddocker/machine/engine/cdi"
)

func TestAFaultOfTheSpecificationGivesNoAliasAndNamesTheFileThatCounts(t *testing.T) {
	const all = "GPU-a GPU-b MIG-c"
	for _, c := range []struct{ old, now, gpus, problem string }{
		{"", "", "", ""},
		{"/dev/nvidia1", "/dev/nvidia5", "GPU-b", "says that GPU GPU-b is /dev/nvidia5, and the driver says /dev/nvidia1"},
		{"/dev/nvidia2", "/dev/nvidia0", "MIG-c", "says that GPU MIG-c is /dev/nvidia0"},
		{"/dev/nvidia1", "/dev/dxg", "GPU-b", "lacks /dev/nvidia1"},
		{"/dev/nvidia-uvm", "/dev/nvidia-modeset", all, "lacks /dev/nvidia-uvm"},
		{"/dev/nvidiactl", "/dev/nvidia-modeset", all, "lacks /dev/nvidiactl"},
		{"major: 1", "major: 511", all, "says that /dev/nvidia-uvm is device 511:3, and it is 1:3"},
		{"minor: 3", "minor: 0", all, "is device 1:0"},
		{"cap9, hostPath: /dev/null", "cap9, hostPath: /dev/null/gone", "MIG-c", "names /dev/null/gone, which does not exist"},
		{"libcuda.so.550.1", "libEGL_nvidia.so.550.1", all, "libEGL_nvidia.so.550.1, which does not exist"},
		{"libcuda.so.550.1", "libcuda.so.580.1", all, "has the libraries of driver 580.1, and 550.1 is loaded"},
		{"/bin/sh", "LIB/libcuda.so.550.1", all, "which is not executable"},
	} {
		dirs, d := machine(t), driver() // the first directory has a good one
		d.Version = "550.1"
		put(t, dirs[1], "nvidia.yaml", strings.ReplaceAll(toolkit, c.old, c.now))
		faults, file := dirs.Faults(d), dirs[1]+"/nvidia.yaml"
		_, left, err := dirs.Write(cdi.Aliases{"GPU-a": {GPUs: []string{"GPU-a"}}, "GPU-b": {GPUs: []string{"GPU-b"}}, "MIG-c": {GPUs: []string{"MIG-c"}}}, d)
		want := strings.Fields(c.gpus)
		if err != nil || !slices.Equal(slices.Sorted(maps.Keys(faults)), want) || !slices.Equal(slices.Sorted(maps.Keys(left)), want) {
			t.Errorf("with %q the faults are %v, left out are %v, error: %v", c.now, faults, left, err)
		}
		for _, f := range faults {
			if !strings.Contains(f.Problem, file) || !strings.Contains(f.Problem, c.problem) || !strings.HasSuffix(f.Remedy, "nvidia-ctk cdi generate --output="+file) {
				t.Errorf("with %q: %v", c.now, f)
			}
		}
	}
}

func TestAGPUThatEnginesDoNotFindIsAFault(t *testing.T) {
	for _, c := range []struct{ name, text, problem, remedy string }{
		{"nvidia.yaml", strings.ReplaceAll(toolkit, "GPU-a", "GPU-z"), "DIR/nvidia.yaml lacks GPU GPU-a", "nvidia-ctk cdi generate --output=DIR/nvidia.yaml"},
		{"nvidia.yaml", "{", "DIR/nvidia.yaml cannot be read", "nvidia-ctk cdi generate --output=DIR/nvidia.yaml"},
		{"nvidia.yaml", toolkit + "\nfutureField: 1\n", "field futureField not found", "nvidia-ctk cdi generate --output=DIR/nvidia.yaml"},
		{"nvidia.yaml", strings.NewReplacer("GPU-", "gpu", "MIG-", "mig").Replace(toolkit), "lacks GPU GPU-a: it has no UUIDs", "nvidia-ctk cdi generate --output=DIR/nvidia.yaml"},
		{"my copy.yaml", toolkit, "name the same GPUs", "mv 'DIR/my copy.yaml' 'DIR/my copy.yaml.off'"},
	} {
		dirs := machine(t)
		put(t, dirs[0], c.name, c.text)
		f, here := dirs.Faults(driver())["GPU-a"], strings.NewReplacer("DIR", dirs[0])
		if f == nil || !strings.Contains(f.Problem, here.Replace(c.problem)) || f.Remedy != here.Replace(c.remedy) {
			t.Errorf("%s: %v", c.problem, f)
		}
	}
}

func TestOnlyTheSpecificationThatCountsIsJudged(t *testing.T) {
	if faults := (cdi.Dirs{t.TempDir()}).Faults(driver()); len(faults) > 0 {
		t.Errorf("without any: %v", faults)
	}
	dirs := machine(t)
	put(t, dirs[0], "nvidia.yaml", strings.ReplaceAll(toolkit, "major: 1", "major: 511"))
	put(t, dirs[1], "nvidia.yaml", toolkit)
	if faults := dirs.Faults(driver()); len(faults) > 0 {
		t.Errorf("with an old one in the first directory: %v", faults)
	}
}

func TestAnAliasHasNoDeviceNumbersAndNoGPUThatCannotBeChecked(t *testing.T) {
	dirs := machine(t)
	write(t, dirs, cdi.Aliases{"p": {GPUs: []string{"GPU-a"}}})
	if text, err := os.ReadFile(filepath.Join(dirs[1], "ddocker.json")); err != nil || strings.Contains(string(text), "major") {
		t.Errorf("%s, %v", text, err)
	}
	if _, left, err := dirs.Write(dirs.Read(), cdi.Driver{}); err != nil || left["p"] == nil {
		t.Errorf("left out: %v, error: %v", left, err)
	}
}

func TestTheRemedyDoesNotWriteADuplicateAgain(t *testing.T) {
	dirs := machine(t)
	put(t, dirs[0], "a copy.yaml", toolkit)
	put(t, dirs[0], "z copy.yaml", toolkit)
	if got := dirs.Remedy(); got != "nvidia-ctk cdi generate --output="+dirs[0]+"/nvidia.yaml" {
		t.Error(got)
	}
}
