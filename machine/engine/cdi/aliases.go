package cdi

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	registry "tags.cncf.io/container-device-interface/pkg/cdi"
	specs "tags.cncf.io/container-device-interface/specs-go"
)

// Prefix and an alias form the name by which a container asks its engine for the alias.
const Prefix = kind + "="

const (
	kind = "ddocker/gpu"
	file = "ddocker.json"
	// visible begins the variable that tells a container its GPUs.
	visible = "NVIDIA_VISIBLE_DEVICES="
	// edition begins the name of the file's first device, which gives nothing. The rest of the name
	// changes whenever the file does.
	edition = "edition-"
)

// gpuFile matches the device file of an NVIDIA GPU.
var gpuFile = regexp.MustCompile(`^/dev/nvidia[0-9]+$`)

// Alias is what an alias means.
type Alias struct {
	GPUs  []string // UUIDs
	Limit int64    // of the container's memory on each of them, in MiB; 0 for none
}

// String returns the form in which the file notes the alias.
func (a Alias) String() string {
	return strings.TrimSuffix(fmt.Sprint(strings.Join(a.GPUs, ","), ";", a.Limit), ";0")
}

// Aliases are by name.
type Aliases map[string]Alias

// Dirs are the directories in which an engine looks for specifications. There is at least one. Later
// ones take precedence, and the aliases are in the last one.
type Dirs []string

// Read returns the aliases. If the file is missing, as after a reboot, or damaged, there are only the lasting ones.
func (d Dirs) Read() Aliases {
	all := Aliases{}
	for alias, noted := range d.written().Annotations {
		uuids, limit, _ := strings.Cut(noted, ";")
		mib, _ := strconv.ParseInt(limit, 10, 64) // most have none
		all[alias] = Alias{strings.Split(uuids, ","), mib}
	}
	if len(all) == 0 {
		return d.readLasting()
	}
	return all
}

func (d Dirs) written() specs.Spec { return readSpec(filepath.Join(d[len(d)-1], file)) }

func readSpec(path string) (spec specs.Spec) {
	text, err := os.ReadFile(path)
	if err != nil || json.Unmarshal(text, &spec) != nil {
		return specs.Spec{}
	}
	return spec
}

// Write replaces all aliases. Each gives a container what the specification of NVIDIA's toolkit says
// about its GPUs now. An alias is left out if the specification has a [Fault] for one of its GPUs; left
// says why. If it had these GPUs before, Read still shows them: its container may run.
// Only one Write may run at a time.
//
// Engines read the file a moment later. They have done so when they list the device named by proof,
// which is empty if there is no alias.
func (d Dirs) Write(all Aliases, driver Driver) (proof string, left map[string]error, err error) {
	defer func() {
		if err == nil {
			err = d.dropLasting()
		}
	}()
	toolkit := d.load()
	cache := toolkit.cache
	spec, left := compose(toolkit, all, driver)
	old, had := d.written(), d.Read()
	for alias, means := range all {
		if left[alias] == nil || slices.Equal(had[alias].GPUs, means.GPUs) {
			spec.Annotations[alias] = means.String()
		}
	}
	if len(spec.Annotations) == 0 {
		return "", left, cache.RemoveSpec(file)
	}
	if spec.Version, err = specs.MinimumRequiredVersion(spec); err != nil {
		return "", nil, err
	}
	if len(old.Devices) > 0 {
		if spec.Devices[0].Name = old.Devices[0].Name; same(spec, &old) {
			return Prefix + old.Devices[0].Name, left, nil
		}
	}
	spec.Devices[0].Name = edition + rand.Text()
	return Prefix + spec.Devices[0].Name, left, cache.WriteSpec(spec, file)
}

// compose returns the specification of the aliases, and why some are left out.
func compose(toolkit *specifications, all Aliases, driver Driver) (spec *specs.Spec, left map[string]error) {
	nothing := specs.ContainerEdits{Env: []string{"DDOCKER_CDI="}} // a device must change something
	spec = &specs.Spec{Kind: kind, Annotations: map[string]string{}, Devices: []specs.Device{{Name: edition, ContainerEdits: nothing}}}
	if toolkit.top != nil {
		spec.ContainerEdits = withoutNumbers(toolkit.top.ContainerEdits)
	}
	left = map[string]error{}
	for _, alias := range slices.Sorted(maps.Keys(all)) {
		if edits, err := editsOf(toolkit, all[alias], driver); err != nil {
			left[alias] = err
		} else {
			spec.Devices = append(spec.Devices, specs.Device{Name: alias, ContainerEdits: withoutNumbers(edits)})
		}
	}
	return spec, left
}

// editsOf returns what gives a container the GPUs of an alias, apart from what all GPUs have in common.
func editsOf(toolkit *specifications, a Alias, driver Driver) (edits specs.ContainerEdits, err error) {
	sum := registry.ContainerEdits{ContainerEdits: &edits}
	for _, uuid := range a.GPUs {
		if fault := toolkit.faultOf(uuid, driver); fault != nil {
			return edits, fault
		}
		device := toolkit.device(uuid)
		if device.GetSpec() != toolkit.top { // aliases have the common part of only one file
			return edits, toolkit.lack(uuid)
		}
		sum.Append(&registry.ContainerEdits{ContainerEdits: &device.ContainerEdits})
	}
	edits.Env = append(edits.Env, visible+strings.Join(a.GPUs, ","))
	if a.Limit > 0 {
		edits.Env = append(edits.Env, limitVariables(a.Limit)...)
	}
	return edits, nil
}

// withoutNumbers returns the edits without device numbers, so that the engine reads them from the host's files at
// each start. They change when a module of the driver is loaded again.
func withoutNumbers(edits specs.ContainerEdits) specs.ContainerEdits {
	edits.DeviceNodes = slices.Clone(edits.DeviceNodes)
	for i, node := range edits.DeviceNodes {
		bare := *node
		bare.Major, bare.Minor = 0, 0
		edits.DeviceNodes[i] = &bare
	}
	return edits
}

func same(a, b *specs.Spec) bool {
	left, errLeft := json.Marshal(a)
	right, errRight := json.Marshal(b)
	return errLeft == nil && errRight == nil && bytes.Equal(left, right)
}
