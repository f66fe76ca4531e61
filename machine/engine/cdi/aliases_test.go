package cdi_test

import (
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	registry "tags.cncf.io/container-device-interface/pkg/cdi"

	"ddocker/machine/engine/cdi"
)

// The device files are /dev/null, which is 1:3, under other names. LIB stands for a directory with libraries.
const toolkit = `
cdiVersion: 0.5.0
kind: nvidia.com/gpu
devices:
  - {name: "0", containerEdits: {deviceNodes: [{path: /dev/nvidia0, hostPath: /dev/null}]}}
  - {name: GPU-a, containerEdits: {deviceNodes: [{path: /dev/nvidia0, hostPath: /dev/null}]}}
  - {name: GPU-b, containerEdits: {deviceNodes: [{path: /dev/nvidia1, hostPath: /dev/null}]}}
  - {name: MIG-c, containerEdits: {deviceNodes: [{path: /dev/nvidia2, hostPath: /dev/null}, {path: /dev/nvidia-caps/nvidia-cap9, hostPath: /dev/null}]}}
containerEdits:
  env: [NVIDIA_VISIBLE_DEVICES=void]
  deviceNodes: [{path: /dev/nvidiactl, hostPath: /dev/null}, {path: /dev/nvidia-uvm, hostPath: /dev/null, major: 1, minor: 3}]
  hooks: [{hookName: createContainer, path: /bin/sh}]
  mounts: [{hostPath: LIB/libcuda.so.550.1, containerPath: /lib/libcuda.so.550}, {hostPath: tmpfs, containerPath: /x, type: tmpfs}]
`

// driver returns a driver that agrees with toolkit.
func driver() cdi.Driver {
	return cdi.Driver{GPUs: map[string]string{"GPU-a": "/dev/nvidia0", "GPU-b": "/dev/nvidia1", "MIG-c": "/dev/nvidia2"}}
}

func put(t *testing.T, dir, name, text string) {
	t.Helper()
	if err := os.MkdirAll(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, name), []byte(strings.ReplaceAll(text, "LIB", filepath.Dir(dir))), 0o600); err != nil {
		t.Fatal(err)
	}
}

// machine returns directories with the toolkit's specification. The last one does not exist yet.
func machine(t *testing.T) cdi.Dirs {
	root := t.TempDir()
	dirs := cdi.Dirs{filepath.Join(root, "etc"), filepath.Join(root, "run")}
	put(t, root, "libcuda.so.550.1", "")
	put(t, root, "libcuda.so.580.1", "")
	put(t, dirs[0], "nvidia.yaml", toolkit)
	return dirs
}

func write(t *testing.T, dirs cdi.Dirs, all cdi.Aliases) (proof string) {
	t.Helper()
	proof, left, err := dirs.Write(all, driver())
	if err != nil || len(left) > 0 {
		t.Fatalf("left out: %v, error: %v", left, err)
	}
	return proof
}

// gives returns the files that an engine would give for a CDI name; nil if it does not know the name.
func gives(dirs cdi.Dirs, name string) (files []string) {
	cache, _ := registry.NewCache(registry.WithSpecDirs(dirs...), registry.WithAutoRefresh(false))
	device := cache.GetDevice(name)
	if device == nil {
		return nil
	}
	for _, node := range device.ContainerEdits.DeviceNodes {
		files = append(files, node.Path)
	}
	return append(files, device.GetSpec().ContainerEdits.Mounts[0].ContainerPath)
}

func TestAnAliasGivesItsGPUsAndTheDriver(t *testing.T) {
	dirs, all := machine(t), cdi.Aliases{"1two": {GPUs: []string{"GPU-a", "GPU-b"}}, "mig": {GPUs: []string{"MIG-c"}}}
	write(t, dirs, all)
	for alias, want := range map[string][]string{
		"1two": {"/dev/nvidia0", "/dev/nvidia1", "/lib/libcuda.so.550"},
		"mig":  {"/dev/nvidia2", "/dev/nvidia-caps/nvidia-cap9", "/lib/libcuda.so.550"},
	} {
		if got := gives(dirs, cdi.Prefix+alias); !slices.Equal(got, want) {
			t.Errorf("%s gives %q, want %q", alias, got, want)
		}
	}
	if got := dirs.Read(); !reflect.DeepEqual(got, all) {
		t.Errorf("read %v, want %v", got, all)
	}
	write(t, dirs, cdi.Aliases{})
	if files, _ := os.ReadDir(dirs[1]); len(files) > 0 {
		t.Errorf("without aliases, %v is left", files)
	}
}

func TestTheProofChangesWithTheFile(t *testing.T) {
	dirs := machine(t)
	first := write(t, dirs, cdi.Aliases{"p": {GPUs: []string{"GPU-a"}}})
	if again := write(t, dirs, cdi.Aliases{"p": {GPUs: []string{"GPU-a"}}}); again != first || gives(dirs, first) == nil {
		t.Errorf("the proof was %s, and is %s without a change", first, again)
	}
	second := write(t, dirs, cdi.Aliases{"p": {GPUs: []string{"GPU-b"}}})
	if second == first || gives(dirs, first) != nil {
		t.Error("the proof is the same with another GPU")
	}
	put(t, dirs[1], "nvidia.yaml", strings.ReplaceAll(toolkit, "550", "580"))
	third := write(t, dirs, dirs.Read())
	if got := gives(dirs, cdi.Prefix+"p"); third == second || !slices.Equal(got, []string{"/dev/nvidia1", "/lib/libcuda.so.580"}) {
		t.Errorf("after an upgrade of the driver, the alias gives %q", got)
	}
	put(t, dirs[1], "ddocker.json", "{")
	if fourth := write(t, dirs, cdi.Aliases{"p": {GPUs: []string{"GPU-b"}}}); fourth == third || gives(dirs, fourth) == nil {
		t.Error("a damaged file was not rewritten")
	}
}

func TestAnOutdatedSpecificationGivesNoWrongGPU(t *testing.T) {
	dirs := machine(t)
	all := cdi.Aliases{"right": {GPUs: []string{"GPU-a"}}, "moved": {GPUs: []string{"GPU-b"}}, "new": {GPUs: []string{"GPU-d"}}}
	_, left, err := dirs.Write(all, cdi.Driver{GPUs: map[string]string{"GPU-a": "/dev/nvidia0", "GPU-d": "/dev/nvidia1", "GPU-b": "/dev/nvidia2"}})
	if got := dirs.Read(); err != nil || left["moved"] == nil || left["new"] == nil || len(got) != 1 || got["right"].GPUs == nil {
		t.Errorf("written: %v, left out: %v, error: %v", got, left, err)
	}
}

func TestTheGPUsOfAnAliasStayKnownWithoutNVIDIAsSpecification(t *testing.T) {
	dirs, all := machine(t), cdi.Aliases{"p": {GPUs: []string{"GPU-a"}}}
	write(t, dirs, all)
	put(t, dirs[0], "nvidia.yaml", "")
	_, left, err := dirs.Write(all, driver())
	if got := dirs.Read(); err != nil || left["p"] == nil || !reflect.DeepEqual(got, all) || gives(dirs, cdi.Prefix+"p") != nil {
		t.Errorf("read: %v, left out: %v, error: %v", got, left, err)
	}
}
