package cdi

import (
	"encoding/json"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	registry "tags.cncf.io/container-device-interface/pkg/cdi"
	specs "tags.cncf.io/container-device-interface/specs-go"

	"ddocker/internal/durable"
)

// A host without an agent has lasting aliases. They are in the first directory, which outlives a reboot.

func (d Dirs) lastingFile() string { return filepath.Join(d[0], file) }

// WriteLasting defines aliases that need no agent, until the next [Dirs.Write]. They have no limits.
//
// Hook is the path of NVIDIA's hook. The aliases then do what an engine does for --gpus, so they follow changes of driver and
// hardware. Without a hook they are copies from NVIDIA's specification, and the error tells of those that it lacks.
func (d Dirs) WriteLasting(gpus map[string][]string, hook string) error {
	var spec *specs.Spec
	var lacking error
	if hook != "" {
		spec = composeWithHook(gpus, hook)
	} else {
		spec, lacking = d.composeCopies(gpus)
	}
	var err error
	if spec.Version, err = specs.MinimumRequiredVersion(spec); err != nil {
		return err
	}
	text, err := json.Marshal(spec)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(d[0], 0o755); err != nil {
		return err
	}
	return errors.Join(durable.Write(d.lastingFile(), text), lacking)
}

func composeWithHook(gpus map[string][]string, hook string) *specs.Spec {
	spec := &specs.Spec{Kind: kind, ContainerEdits: specs.ContainerEdits{
		Env:   []string{"NVIDIA_DRIVER_CAPABILITIES=all"}, // NVIDIA's specification gives all libraries, too
		Hooks: []*specs.Hook{{HookName: registry.PrestartHook, Path: hook, Args: []string{hook, "prestart"}, Env: []string{"PATH=" + systemPath}}},
	}}
	for _, alias := range slices.Sorted(maps.Keys(gpus)) {
		edits := specs.ContainerEdits{Env: []string{visible + strings.Join(gpus[alias], ",")}}
		spec.Devices = append(spec.Devices, specs.Device{Name: alias, ContainerEdits: edits})
	}
	return spec
}

// systemPath is the PATH that systemd gives an engine, and the engine its hooks.
const systemPath = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

func (d Dirs) composeCopies(gpus map[string][]string) (spec *specs.Spec, lacking error) {
	all, driver := Aliases{}, Driver{GPUs: map[string]string{}}
	for alias, uuids := range gpus {
		all[alias] = Alias{GPUs: uuids}
		for _, uuid := range uuids {
			driver.GPUs[uuid] = ""
		}
	}
	spec, left := compose(d.load(), all, driver)
	spec.Devices[0].Name = edition + "lasting"
	if len(left) > 0 {
		lacking = left[slices.Sorted(maps.Keys(left))[0]] // one remedy serves all
	}
	return spec, lacking
}

// readLasting takes the GPUs from the devices, because annotations have no room for thousands of ended jobs.
func (d Dirs) readLasting() Aliases {
	all := Aliases{}
	for _, device := range readSpec(d.lastingFile()).Devices {
		for _, variable := range device.ContainerEdits.Env {
			if uuids, ok := strings.CutPrefix(variable, visible); ok {
				all[device.Name] = Alias{GPUs: strings.Split(uuids, ",")}
			}
		}
	}
	return all
}

// dropLasting keeps an engine from starting containers, after a reboot, on GPUs that the cluster has given to others.
func (d Dirs) dropLasting() error {
	if _, err := os.Stat(d.lastingFile()); len(d) == 1 || errors.Is(err, fs.ErrNotExist) {
		return nil // with one directory, Write has replaced the file
	}
	return os.Remove(d.lastingFile())
}
