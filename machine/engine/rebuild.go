package engine

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/mount"
)

// object is a JSON object of which only some members matter.
type object = map[string]json.RawMessage

// defaultNetworks are the networks that exist on every engine. They need no endpoint settings.
var defaultNetworks = []string{"default", "bridge", "host", "none"}

// gpuRule matches a device cgroup rule for one GPU.
var gpuRule = regexp.MustCompile(`^c 195:([0-9]|[1-9][0-9]|1[0-9][0-9]) `)

// Rebuild returns the body of a create that recreates the inspected container. It leaves out what
// the cluster had granted, which the next grant replaces, and what the engine had chosen.
//
// Restart is the container's restart policy if its engine does not have it at the moment. A container
// that is recreated beside the old one takes over its host name, and its anonymous volumes by their names.
func Rebuild(inspection []byte, restart string, beside bool) ([]byte, error) {
	var in struct {
		ID              string
		Config          object
		HostConfig      object
		NetworkSettings struct{ Networks map[string]object }
		Mounts          []container.MountPoint
	}
	if err := json.Unmarshal(inspection, &in); err != nil {
		return nil, fmt.Errorf("read the inspection of a container: %w", err)
	}
	if in.Config == nil || in.HostConfig == nil {
		return nil, errors.New("the inspection of the container lacks its configuration")
	}
	short := in.ID[:min(len(in.ID), 12)]
	// Engines fill in these fields, and refuse them together with a namespace that is not the container's own.
	joins := strings.HasPrefix(string(in.HostConfig["NetworkMode"]), `"container:`)
	if joins || string(in.HostConfig["UTSMode"]) == `"host"` || !beside && string(in.Config["Hostname"]) == quoted(short) {
		delete(in.Config, "Hostname")
	}
	if joins {
		delete(in.Config, "ExposedPorts")
	}
	delete(in.HostConfig, "CpusetCpus")
	dropGPUFiles(in.HostConfig)
	if mounts := in.HostConfig["Mounts"]; mounts != nil {
		in.HostConfig["Mounts"] = WithoutDataBinds(mounts)
	}
	if restart != "" {
		in.HostConfig["RestartPolicy"] = encoded(ParseRestart(restart))
	}
	if beside {
		addVolumes(in.HostConfig, in.Mounts)
	}
	endpoints := map[string]object{}
	for name, at := range in.NetworkSettings.Networks {
		endpoints[name] = askedEndpoint(at, short)
	}
	in.Config["HostConfig"] = encoded(in.HostConfig)
	DropDefaults(in.Config)
	in.Config["NetworkingConfig"] = encoded(map[string]any{"EndpointsConfig": endpoints})
	return json.Marshal(in.Config)
}

// dropGPUFiles removes the devices and the device rules of single GPUs, and the rules of a grant.
func dropGPUFiles(host object) {
	var devices []struct{ PathOnHost string }
	var whole []json.RawMessage
	if json.Unmarshal(host["Devices"], &devices) == nil && json.Unmarshal(host["Devices"], &whole) == nil {
		var kept []json.RawMessage
		for i, d := range devices {
			if !GPUFile.MatchString(d.PathOnHost) {
				kept = append(kept, whole[i])
			}
		}
		host["Devices"] = encoded(kept)
	}
	var rules []string
	if json.Unmarshal(host["DeviceCgroupRules"], &rules) == nil {
		host["DeviceCgroupRules"] = encoded(slices.DeleteFunc(WithoutGrantRules(rules), gpuRule.MatchString))
	}
}

// addVolumes names the volumes that the container has and did not ask for by a name.
func addVolumes(host object, mounts []container.MountPoint) {
	var binds []string
	var asked []struct{ Type, Source, Target string }
	json.Unmarshal(host["Binds"], &binds) // null is an empty list
	json.Unmarshal(host["Mounts"], &asked)
	named := map[string]bool{}
	for _, bind := range binds {
		if parts := strings.Split(bind, ":"); len(parts) > 1 {
			named[parts[1]] = true
		}
	}
	for _, m := range asked {
		named[m.Target] = named[m.Target] || m.Source != "" || m.Type != string(mount.TypeVolume)
	}
	kept := []json.RawMessage{}
	json.Unmarshal(host["Mounts"], &kept)
	for _, m := range mounts {
		if m.Type != mount.TypeVolume || named[m.Destination] {
			continue
		}
		mode := ""
		if !m.RW {
			mode = ":ro"
		}
		binds = append(binds, m.Name+":"+m.Destination+mode)
		for i := range asked {
			if asked[i].Target == m.Destination {
				kept[i] = nil
			}
		}
	}
	host["Binds"] = encoded(binds)
	host["Mounts"] = encoded(slices.DeleteFunc(kept, func(m json.RawMessage) bool { return m == nil }))
}

// askedEndpoint returns the settings that the client gave for a container on a network, without
// those that the engine chose.
func askedEndpoint(at object, short string) object {
	asked := object{}
	for _, key := range []string{"IPAMConfig", "Links", "DriverOpts", "GwPriority", "MacAddress"} {
		if at[key] != nil && string(at[key]) != `""` {
			asked[key] = at[key]
		}
	}
	// Engines before 28 derive the MAC address from the IP address. On another host, another container may have both.
	if ip, err := netip.ParseAddr(strings.Trim(string(at["IPAddress"]), `"`)); err == nil {
		if derived := append(net.HardwareAddr{0x02, 0x42}, ip.AsSlice()...); string(at["MacAddress"]) == quoted(derived.String()) {
			delete(asked, "MacAddress")
		}
	}
	var aliases []string
	json.Unmarshal(at["Aliases"], &aliases) // null is an empty list
	aliases = slices.DeleteFunc(aliases, func(alias string) bool { return alias == short })
	if len(aliases) > 0 {
		asked["Aliases"] = encoded(aliases)
	}
	return asked
}

// FirstEndpoint returns the body of a create with only the network that its network mode names,
// because engines before 25 accept no more. The endpoint settings of the other networks are returned
// in later, to be connected afterwards.
func FirstEndpoint(body []byte) (first []byte, later map[string]json.RawMessage, err error) {
	var top object
	var parts struct {
		NetworkingConfig struct{ EndpointsConfig map[string]json.RawMessage }
		HostConfig       struct{ NetworkMode string }
	}
	if err := errors.Join(json.Unmarshal(body, &top), json.Unmarshal(body, &parts)); err != nil {
		return nil, nil, err
	}
	host, later := parts.HostConfig, parts.NetworkingConfig.EndpointsConfig
	kept := object{}
	if at, ok := later[host.NetworkMode]; ok {
		kept[host.NetworkMode] = at
		delete(later, host.NetworkMode)
	}
	if slices.Contains(defaultNetworks, host.NetworkMode) {
		for _, name := range defaultNetworks[1:] {
			delete(later, name)
		}
	}
	top["NetworkingConfig"] = encoded(map[string]any{"EndpointsConfig": kept})
	first, err = json.Marshal(top)
	return first, later, err
}

func quoted(text string) string { return `"` + text + `"` }

// encoded returns a value that always encodes as JSON.
func encoded(value any) json.RawMessage {
	text, err := json.Marshal(value)
	if err != nil {
		panic(strings.TrimSpace(err.Error()))
	}
	return text
}
