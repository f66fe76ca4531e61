package request

import (
	"encoding/json"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"ddocker/api/options"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/sched"
)

// Sources returns what the container mounts of its host: paths, and names of volumes.
func (spec *Spec) Sources() (paths []string) {
	for _, b := range spec.HostConfig.Binds {
		if source, _, ok := strings.Cut(b, ":"); ok {
			paths = append(paths, source)
		}
	}
	for _, m := range spec.HostConfig.Mounts {
		if m.Source != "" && (m.Type == "bind" || m.Type == "volume") {
			paths = append(paths, m.Source)
		}
		if dir := Directory(m.VolumeOptions.DriverConfig.Name, m.VolumeOptions.DriverConfig.Options); dir != "" {
			paths = append(paths, dir)
		}
	}
	return paths
}

// Volumes returns the names of the volumes that the container mounts, each once.
func (spec *Spec) Volumes() (names []string) {
	for _, source := range spec.Sources() {
		if source != "" && !strings.HasPrefix(source, "/") {
			names = append(names, source)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// VolumeRequest is a volume that a container mounts. Name is empty for a new anonymous one. Driver and Options are those with
// which the container would create the volume.
type VolumeRequest struct {
	Name, At, Driver string
	Options          map[string]string
}

// MountedVolumes returns all volumes that the container gets, sorted by their paths. OfImage has the paths of the image's VOLUMEs.
func (spec *Spec) MountedVolumes(ofImage map[string]struct{}) (list []VolumeRequest) {
	h, covered := &spec.HostConfig, map[string]bool{}
	mount := func(v VolumeRequest, isVolume bool) {
		if v.At = path.Clean(v.At); isVolume && !covered[v.At] {
			list = append(list, v)
		}
		covered[v.At] = true
	}
	for _, b := range h.Binds {
		parts := strings.Split(b, ":")
		if len(parts) == 1 {
			parts = []string{"", b}
		}
		mount(VolumeRequest{Name: parts[0], At: parts[1], Driver: h.VolumeDriver}, !path.IsAbs(parts[0]))
	}
	for _, m := range h.Mounts {
		driver := m.VolumeOptions.DriverConfig
		mount(VolumeRequest{m.Source, m.Target, driver.Name, driver.Options}, m.Type == "volume")
	}
	for _, d := range spec.Data {
		mount(VolumeRequest{At: d.Target}, false)
	}
	for at := range h.Tmpfs {
		mount(VolumeRequest{At: at}, false)
	}
	for _, paths := range []map[string]struct{}{spec.VolumePaths, ofImage} {
		for at := range paths {
			mount(VolumeRequest{At: at, Driver: h.VolumeDriver}, true)
		}
	}
	slices.SortFunc(list, func(x, y VolumeRequest) int { return strings.Compare(x.At, y.At) })
	return list
}

// Targets returns the paths in the container at which the body mounts something, except VolumePaths: those give way to any mount.
func (spec *Spec) Targets() []string {
	h := &spec.HostConfig
	targets := slices.Sorted(maps.Keys(h.Tmpfs))
	for _, b := range h.Binds {
		parts := strings.Split(b, ":")
		targets = append(targets, parts[min(1, len(parts)-1)])
	}
	for _, m := range h.Mounts {
		targets = append(targets, m.Target)
	}
	for i := range targets {
		targets[i] = path.Clean(targets[i])
	}
	return targets
}

// Describes reports whether the container's own mounts have the options with which the volume is made.
func (spec *Spec) Describes(volume string) bool {
	return slices.ContainsFunc(spec.HostConfig.Mounts, func(m mountRequest) bool {
		return (m.Source == volume || m.Source == "") && len(m.VolumeOptions.DriverConfig.Options) > 0
	})
}

// MountedImages returns the references to the images that are mounted, each once.
func (spec *Spec) MountedImages() (refs []string) {
	for _, m := range spec.HostConfig.Mounts {
		if m.Type == wire.UsageImages && m.Source != "" {
			refs = append(refs, m.Source)
		}
	}
	slices.Sort(refs)
	return slices.Compact(refs)
}

// Networks returns the references to the container's networks, without those that every engine has.
func (spec *Spec) Networks() []string {
	refs := append(slices.Collect(maps.Keys(spec.NetworkingConfig.EndpointsConfig)), spec.HostConfig.NetworkMode)
	refs = slices.DeleteFunc(refs, func(ref string) bool {
		return ref == "" || ref == "default" || strings.HasPrefix(ref, "container:") || slices.Contains(wire.Predefined, ref)
	})
	slices.Sort(refs)
	return slices.Compact(refs)
}

// Companions returns the containers with which this one shares a namespace, volumes or links.
func (spec *Spec) Companions() (refs []string) {
	h := &spec.HostConfig
	for _, mode := range []string{h.NetworkMode, h.IpcMode, h.PidMode} {
		if ref, ok := strings.CutPrefix(mode, "container:"); ok {
			refs = append(refs, ref)
		}
	}
	for _, from := range slices.Concat(h.VolumesFrom, h.Links) {
		ref, _, _ := strings.Cut(from, ":")
		refs = append(refs, ref)
	}
	return refs
}

// EngineSocket reports whether a path is one at which containers expect the Docker socket of their
// host.
func EngineSocket(source string) bool {
	return slices.Contains([]string{"/var/run/docker.sock", "/run/docker.sock"}, path.Clean(source))
}

// BelowAny reports whether a path is one of the shared paths, or below one.
func BelowAny(source string, shared []string) bool {
	source = path.Clean(source)
	return slices.ContainsFunc(shared, func(s string) bool {
		s = path.Clean(s)
		return source == s || strings.HasPrefix(source, strings.TrimSuffix(s, "/")+"/")
	})
}

// FromOptions returns the spec that additional_options add to the containers of every host.
func FromOptions(overlay *options.Overlay) (*Spec, error) {
	body := map[string]json.RawMessage{}
	if err := overlay.Apply(body); err != nil {
		return nil, err
	}
	var spec Spec
	if err := json.Unmarshal(wire.Raw(body), &spec); err != nil {
		return nil, fmt.Errorf("read additional_options: %w", err)
	}
	return &spec, nil
}

// HostPaths returns the directories and files of the host that the container mounts. The engine's socket
// does not count: every host has one.
func (spec *Spec) HostPaths() []string {
	return slices.DeleteFunc(spec.Sources(), func(source string) bool { return !strings.HasPrefix(source, "/") || EngineSocket(source) })
}

// systemPaths mean the same on every host, although their files may differ.
var systemPaths = []string{"/etc/localtime", "/etc/timezone", "/usr/share/zoneinfo", "/sys/fs/cgroup"}

// DataPaths returns the [Spec.HostPaths] whose files the container needs on another host, too. Socket is the agent's.
func (spec *Spec) DataPaths(socket string) []string {
	return slices.DeleteFunc(spec.HostPaths(), func(source string) bool { return source == socket || BelowAny(source, systemPaths) })
}

// NamedHostReason returns the HostReason of a request that names its host, as with --node. All users may read it.
func NamedHostReason(host string) string { return "the request names host " + host }

// RestrictToHost restricts the request to one host. If it is restricted to another host already, the
// refusal gives the reasons for both.
func RestrictToHost(r *sched.Request, host, why string) error {
	if r.Host != "" && r.Host != host {
		return &ledger.Refusal{Code: ledger.Invalid, Message: fmt.Sprintf(
			"the container needs both host %s (%s) and host %s (%s): create the container and what it uses on one host, with the same --node or label ddocker.node", r.Host, r.HostReason, host, why)}
	}
	r.Host, r.HostReason = host, why
	return nil
}
