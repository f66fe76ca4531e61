package engine

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"regexp"
	"slices"

	"github.com/docker/docker/api/types/container"
)

// DataLink names the symbolic link through which the containers of a placement mount a version of a dataset.
type DataLink struct {
	Placement, Version string // IDs
	// Layer is "" for a read-only mount. A scratch mount has a link of its own, which leads to a writable layer: see [LayerAt].
	Layer string
	// FormerDir is where a container expects the link if the engine's directory has moved since its create. Otherwise it is "".
	FormerDir string
}

var dataLinkPath = regexp.MustCompile(`/mounts/([\w-]+)\.([\w-]+)\.(?:dataset|(\w+)\.scratch)$`)

// LayerAt returns the [DataLink.Layer] of the scratch mount at a path in a container.
func LayerAt(target string) string {
	hash := sha256.Sum256([]byte(target))
	return hex.EncodeToString(hash[:8])
}

// IsScratch reports whether containers may write through the link.
func (l DataLink) IsScratch() bool { return l.Layer != "" }

// Name returns the name of the link's file.
func (l DataLink) Name() string {
	if l.IsScratch() {
		return l.Placement + "." + l.Version + "." + l.Layer + ".scratch"
	}
	return l.Placement + "." + l.Version + ".dataset"
}

// ParseDataLink reads the source of a bind on any host. Users can imitate such a path, so the result must not give any right.
func ParseDataLink(source string) (link DataLink, ok bool) {
	match := dataLinkPath.FindStringSubmatch(source)
	if match == nil {
		return DataLink{}, false
	}
	return DataLink{Placement: match[1], Version: match[2], Layer: match[3]}, true
}

// ParseDataLinkName reads the result of [DataLink.Name].
func ParseDataLinkName(name string) (link DataLink, ok bool) { return ParseDataLink("/mounts/" + name) }

// IsDataLink reports whether [ParseDataLink] accepts a source.
func IsDataLink(source string) bool { return dataLinkPath.MatchString(source) }

// FindDataBinds returns the sources of a container's datasets, by their paths in the container.
func FindDataBinds(mounts []container.MountPoint) (sources map[string]string) {
	for _, m := range mounts {
		if !IsDataLink(m.Source) {
			continue
		}
		if sources == nil {
			sources = map[string]string{}
		}
		sources[m.Destination] = m.Source
	}
	return sources
}

// WithoutDataBinds returns the Mounts of a HostConfig without the datasets.
func WithoutDataBinds(mounts []byte) []byte {
	var all []json.RawMessage
	json.Unmarshal(mounts, &all) // none, if it fails
	own := slices.DeleteFunc(all, func(text json.RawMessage) bool {
		var m struct{ Source string }
		return json.Unmarshal(text, &m) == nil && IsDataLink(m.Source)
	})
	if len(own) == len(all) {
		return mounts
	}
	return encoded(own)
}
