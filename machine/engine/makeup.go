package engine

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/mount"

	"ddocker/protocol"
)

// Makeup is what a container has besides its writable layer, as far as a copy of it must know.
type Makeup struct {
	// Volumes has the names of the volumes of the local driver, by their paths in the container. It leaves out those for
	// which the container itself names a device. Binds are the paths of directories of the host, sorted.
	Volumes map[string]string
	Binds   []string
	// Omitted is what else no copy has: other mounts, and a log that the engine does not keep.
	Omitted []protocol.Omission
	Restart string // see Container
	// AutoRemove is as in Details. Joins says that it has a namespace, a link or the volumes of another container.
	AutoRemove, Joins bool
}

// ReadMakeup reads the inspection of a container.
func ReadMakeup(inspection []byte) (Makeup, error) {
	var in struct {
		HostConfig container.HostConfig
		Mounts     []container.MountPoint
	}
	if err := json.Unmarshal(inspection, &in); err != nil {
		return Makeup{}, fmt.Errorf("read the inspection of a container: %w", err)
	}
	h := &in.HostConfig
	has := Makeup{Volumes: map[string]string{}, Restart: restartPolicy(h.RestartPolicy), AutoRemove: h.AutoRemove}
	has.Joins = h.NetworkMode.IsContainer() || h.PidMode.IsContainer() || h.IpcMode.IsContainer() || len(h.VolumesFrom)+len(h.Links) > 0
	omitted := map[string]protocol.OmissionReason{}
	for at := range h.Tmpfs {
		omitted[at] = protocol.OmitMemory
	}
	for _, m := range in.Mounts {
		switch {
		case IsDataLink(m.Source): // any host can fetch a dataset
		case m.Type == mount.TypeBind:
			has.Binds = append(has.Binds, m.Destination)
		case m.Type == mount.TypeTmpfs:
			omitted[m.Destination] = protocol.OmitMemory
		case m.Type == mount.TypeImage:
			omitted[m.Destination] = protocol.OmitImage
		case m.Type == mount.TypeVolume && cmp.Or(m.Driver, "local") == "local":
			has.Volumes[m.Destination] = m.Name
		default:
			omitted[m.Destination] = protocol.OmitRemote
		}
	}
	for _, m := range h.Mounts {
		if o := m.VolumeOptions; o != nil && o.DriverConfig != nil && o.DriverConfig.Options["device"] != "" {
			delete(has.Volumes, m.Target)
			omitted[m.Target] = protocol.OmitRemote
		}
	}
	for _, at := range slices.Sorted(maps.Keys(omitted)) {
		has.Omitted = append(has.Omitted, protocol.Omission{Path: at, Why: omitted[at]})
	}
	if IsLogExternal(h.LogConfig) {
		has.Omitted = append(has.Omitted, protocol.Omission{Why: protocol.OmitLog})
	}
	slices.Sort(has.Binds)
	return has, nil
}

// ReplaceVolumes returns the body of a create with new names for the volumes in renamed, and with an anonymous volume in place
// of each other named one that is not kept.
func ReplaceVolumes(body []byte, renamed map[string]string, kept []string) ([]byte, error) {
	return editVolumes(body, renamed, func(name string) bool { return slices.Contains(kept, name) })
}

// RenameVolumes is [ReplaceVolumes], but keeps all other volumes.
func RenameVolumes(body []byte, renamed map[string]string) ([]byte, error) {
	return editVolumes(body, renamed, func(string) bool { return true })
}

func editVolumes(body []byte, renamed map[string]string, isKept func(name string) bool) ([]byte, error) {
	var top object
	var parts struct {
		Volumes    map[string]struct{}
		HostConfig object
	}
	var asked struct {
		HostConfig struct {
			Binds  []string
			Mounts []object
		}
	}
	if err := errors.Join(json.Unmarshal(body, &top), json.Unmarshal(body, &parts), json.Unmarshal(body, &asked)); err != nil || parts.HostConfig == nil {
		return body, err
	}
	if parts.Volumes == nil {
		parts.Volumes = map[string]struct{}{}
	}
	for i, bind := range asked.HostConfig.Binds {
		if name, rest, found := strings.Cut(bind, ":"); found && renamed[name] != "" {
			asked.HostConfig.Binds[i] = renamed[name] + ":" + rest
		}
	}
	binds := slices.DeleteFunc(asked.HostConfig.Binds, func(bind string) bool {
		fields := strings.Split(bind, ":")
		if len(fields) < 2 || strings.HasPrefix(bind, "/") || isKept(fields[0]) {
			return false
		}
		parts.Volumes[fields[1]] = struct{}{}
		return true
	})
	for _, m := range asked.HostConfig.Mounts {
		var name string
		json.Unmarshal(m["Source"], &name) // an anonymous volume has none
		switch {
		case string(m["Type"]) != quoted(string(mount.TypeVolume)):
		case renamed[name] != "":
			m["Source"] = encoded(renamed[name])
		case !isKept(name):
			delete(m, "Source")
		}
	}
	parts.HostConfig["Binds"], parts.HostConfig["Mounts"] = encoded(binds), encoded(asked.HostConfig.Mounts)
	top["Volumes"], top["HostConfig"] = encoded(parts.Volumes), encoded(parts.HostConfig)
	return json.Marshal(top)
}
