package create

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/node/host"
)

// GpuMeans returns how the GPUs of a placement are written into the body of its create. Image is
// the image's name in the engine. For a container without GPUs, this host's GPUs are hidden only
// if the container or its image asks for GPUs. Otherwise its environment is the same as on any
// other host.
func (n *Creator) GpuMeans(p *ledger.Placement, image string, body []byte, registered int) GPUAccess {
	way, hide := n.GPUs.Access(registered)
	if len(p.Grant.GPUs) > 0 && n.makeAlias(p, body) {
		return GPUAccess{Way: engine.ByAlias, Enforced: n.isLimitable(p)}
	}
	if !hide || len(p.Grant.GPUs) > 0 {
		return GPUAccess{Way: way, Hide: hide, Numbers: n.NumbersOf(p.Grant.GPUs)}
	}
	var said struct{ Env []string }
	from, err := n.Cfg.Engine.ImageConfig(n.Life, image)
	if err == nil {
		err = json.Unmarshal(body, &said)
	}
	return GPUAccess{Way: way, Hide: err != nil || engine.NamesGPUs(slices.Concat(from.Env, said.Env))}
}

// KeepsGPUsOnUpdate reports whether the container keeps its GPUs when the engine updates it. It does if
// the engine knows all their devices. These may have other numbers than when it was created.
func (n *Creator) KeepsGPUsOnUpdate(p *ledger.Placement, c *engine.Container) bool {
	if len(p.Grant.GPUs) == 0 || slices.Contains(c.Rules, engine.AllGPUs) {
		return true
	}
	now := n.NumbersOf(p.Grant.GPUs)
	return len(now) > 0 && !slices.ContainsFunc(now, func(number string) bool { return !slices.Contains(c.Rules, engine.GrantRule(number)) })
}

// NumbersOf returns the kernel's device numbers of the GPUs, sorted.
func (n *Creator) NumbersOf(uuids []string) (numbers []string) {
	for _, g := range n.Cfg.Machine.GPUs().GPUs {
		if slices.Contains(uuids, g.UUID) {
			numbers = append(numbers, g.Numbers...)
		}
	}
	slices.Sort(numbers)
	return slices.Compact(numbers)
}

// ReplaceGPUFiles returns the names of GPUs with each device file replaced by its GPU's UUID. Files
// that belong to no GPU are left out.
func ReplaceGPUFiles(names []string, files map[string]string) (out []string) {
	for _, name := range names {
		if engine.GPUFile.MatchString(name) {
			name = files[name]
		}
		if name != "" {
			out = append(out, name)
		}
	}
	return out
}

// WriteGPUFiles adds the device files of the granted GPUs to the body of a create, if the body names
// the driver's own file or has a rule for its devices. A container that asks for those needs the
// files of its GPUs, too. GPUs has the UUIDs of this host's GPUs by their files.
func WriteGPUFiles(body []byte, granted []string, gpus map[string]string) ([]byte, error) {
	const driver, major = "/dev/nvidiactl", "c 195:"
	files := slices.DeleteFunc(slices.Sorted(maps.Keys(gpus)), func(file string) bool { return !slices.Contains(granted, gpus[file]) })
	if len(files) == 0 || !bytes.Contains(body, []byte(driver)) && !bytes.Contains(body, []byte(major)) {
		return body, nil
	}
	var top, host host.Object
	if err := json.Unmarshal(body, &top); err != nil {
		return nil, fmt.Errorf("read the request: %w", err)
	}
	var devices []map[string]string
	var rules []string
	if err := errors.Join(top.Get("HostConfig", &host), host.Get("Devices", &devices), host.Get("DeviceCgroupRules", &rules)); err != nil {
		return nil, err
	}
	if slices.ContainsFunc(devices, func(d map[string]string) bool { return d["PathOnHost"] == driver }) {
		for _, file := range files {
			devices = append(devices, map[string]string{"PathOnHost": file, "PathInContainer": file, "CgroupPermissions": "rwm"})
		}
		host.Set("Devices", devices)
	}
	if slices.ContainsFunc(engine.WithoutGrantRules(rules), func(r string) bool { return strings.HasPrefix(r, major) }) {
		for _, file := range files {
			if rule := engine.GrantRule("195:" + strings.TrimPrefix(file, "/dev/nvidia")); !slices.Contains(rules, rule) {
				rules = append(rules, rule)
			}
		}
		host.Set("DeviceCgroupRules", rules)
	}
	top.Set("HostConfig", host)
	return json.Marshal(top)
}
