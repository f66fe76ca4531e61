package request

import (
	"encoding/json"
	"errors"
	"path"
	"slices"
	"strings"

	"ddocker/api/wire"
)

// Mount is a path of the host or a named volume that a container mounts.
type Mount struct {
	Source, Subpath, Target string
	ReadOnly                bool
}

// IsVolume reports whether Source is the name of a volume.
func (m Mount) IsVolume() bool { return m.Source != "" && !path.IsAbs(m.Source) }

// ListMounts returns the mounts in the body of a create.
func ListMounts(body map[string]json.RawMessage) (list []Mount, err error) {
	err = RenameSources(body, func(m Mount) string {
		list = append(list, m)
		return m.Source
	})
	return list, err
}

// IsReadOnly reports whether the options behind a mount, such as "ro,z", forbid writing.
func IsReadOnly(mode string) bool { return slices.Contains(strings.Split(mode, ","), "ro") }

// RenameSources changes what the body of a create mounts of its host. It calls rename for each path
// and each name of a volume.
func RenameSources(body map[string]json.RawMessage, rename func(Mount) string) error {
	var host map[string]json.RawMessage
	var binds []string
	var mounts []map[string]json.RawMessage
	err := DecodeField(body, "HostConfig", &host)
	if err == nil && host != nil {
		err = errors.Join(DecodeField(host, "Binds", &binds), DecodeField(host, "Mounts", &mounts))
	}
	if err != nil {
		return wire.Invalid("%s", err)
	}
	changed := false
	for i, b := range binds {
		if source, rest, ok := strings.Cut(b, ":"); ok {
			target, mode, _ := strings.Cut(rest, ":")
			if renamed := rename(Mount{source, "", target, IsReadOnly(mode)}); renamed != source {
				binds[i], changed = renamed+":"+rest, true
			}
		}
	}
	for _, m := range mounts {
		var is mountRequest
		if json.Unmarshal(wire.Raw(m), &is) != nil || is.Source == "" || is.Type == wire.UsageImages {
			continue
		}
		if renamed := rename(Mount{is.Source, is.VolumeOptions.Subpath, is.Target, is.ReadOnly}); renamed != is.Source {
			m["Source"], changed = wire.Raw(renamed), true
		}
	}
	if !changed {
		return nil
	}
	if binds != nil {
		host["Binds"] = wire.Raw(binds)
	}
	if mounts != nil {
		host["Mounts"] = wire.Raw(mounts)
	}
	body["HostConfig"] = wire.Raw(host)
	return nil
}

// MountVolume makes the body of a create mount a volume by its name, in place of a new anonymous one at the path.
func MountVolume(body map[string]json.RawMessage, name, at string) error {
	host := map[string]json.RawMessage{}
	var mounts []map[string]json.RawMessage
	if err := errors.Join(DecodeField(body, "HostConfig", &host), DecodeField(host, "Mounts", &mounts)); err != nil || host == nil {
		return wire.Invalid("read the request's HostConfig: %v", err)
	}
	i := slices.IndexFunc(mounts, func(m map[string]json.RawMessage) bool {
		target, _ := wire.StringField(m, "Target") // the engine refuses another type
		return path.Clean(target) == at
	})
	if i < 0 {
		i, mounts = len(mounts), append(mounts, map[string]json.RawMessage{"Type": wire.Raw("volume"), "Target": wire.Raw(at)})
	}
	mounts[i]["Source"] = wire.Raw(name)
	host["Mounts"] = wire.Raw(mounts)
	body["HostConfig"] = wire.Raw(host)
	return nil
}
