package ledger

import (
	"encoding/json"
	"slices"
	"strings"
)

// IsCache reports whether a new container gets the volume as a cache, of which each host has its own. Name is the
// engines' name, and the volume need not exist yet. The first such container sets [Object.Cache].
func (l *Ledger) IsCache(name string) bool {
	o := l.Object(Volume, name)
	if o != nil && o.Cache {
		return true
	}
	return l.listsCache(name) && (o == nil || l.mayBecomeCache(o))
}

// IsDisposable reports whether a volume is a cache that the settings still list. An administrator may have taken a cache off
// that list to keep its files.
func (l *Ledger) IsDisposable(name string) bool { return l.listsCache(name) && l.IsCache(name) }

func (l *Ledger) listsCache(name string) bool {
	plain, _, _ := strings.Cut(name, "--") // see PrivateVolume
	return slices.Contains(l.settings.CacheVolumes(), plain)
}

// mayBecomeCache reports whether other hosts can create their own instances of a volume. A placeholder would be in the way.
func (l *Ledger) mayBecomeCache(o *Object) bool {
	if !o.Filled {
		return true
	}
	// In old logs, a volume that had moved stayed an ordinary one.
	return !l.replaysBelow(25) && !l.mayHavePlaceholder(o)
}

// mayHavePlaceholder reports whether any host but its home may still have something under the name of a volume that has moved.
func (l *Ledger) mayHavePlaceholder(o *Object) bool {
	if o.Transfer != nil || len(o.Stranded) > 0 {
		return true
	}
	nodes := l.HostsOf(o)
	for _, instance := range o.On {
		nodes = append(nodes, instance.Node)
	}
	for i := range l.lost {
		if lost := &l.lost[i]; !lost.Quiet && slices.Contains(lost.Placement.Volumes, o.Name) {
			nodes = append(nodes, lost.Placement.Node)
		}
	}
	for i := range l.displaced {
		if d := &l.displaced[i]; slices.Contains(d.Volumes, o.Name) && d.Host != l.NodeName(o.Home) {
			return true
		}
	}
	return slices.ContainsFunc(nodes, func(node string) bool { return node != o.Home })
}

// usesAsCache reports whether a reservation gets an existing volume as a cache. The volume may have begun to move since the
// proposer asked [Ledger.IsCache].
func (l *Ledger) usesAsCache(c *Reserve, o *Object) bool {
	if !c.caches(o.key()) {
		return false
	}
	// In old logs, only the proposer checked this.
	return l.replaysBelow(25) || l.mayBecomeCache(o)
}

// Backing says where the files of a volume are stored.
type Backing uint8

// The backings.
const (
	BackingDisk      Backing = iota // the engine's own directory; only such a volume moves or has a backup
	BackingPlugin                   // a volume plugin
	BackingDirectory                // a directory or device of one host
	BackingOverlay                  // an overlay of directories of one host
	BackingMount                    // a file server, or something else that every host can mount
)

// BackingOf returns the backing of a volume with this driver and these options.
func BackingOf(driver string, options map[string]string) Backing {
	device, kind := options["device"], options["type"]
	isPath := strings.HasPrefix(device, "/") && !strings.HasPrefix(device, "//")
	switch {
	case driver != "" && driver != "local":
		return BackingPlugin
	case device == "":
		return BackingDisk
	case strings.HasPrefix(kind, "nfs"), kind == "cifs", kind == "smb3", kind == "ceph":
		return BackingMount
	case isPath:
		return BackingDirectory
	case kind == "overlay":
		return BackingOverlay
	}
	return BackingMount
}

// IsHostPath reports whether the files are at paths of one host, outside its engine.
func (b Backing) IsHostPath() bool { return b == BackingDirectory || b == BackingOverlay }

// Backing returns the backing of a volume, as far as its specification tells.
func (o *Object) Backing() Backing { return BackingOf(o.driver()) }

func (o *Object) driver() (name string, options map[string]string) {
	var spec struct {
		Driver     string
		DriverOpts map[string]string
	}
	json.Unmarshal(o.Spec, &spec) // a volume without a specification is a plain one
	return spec.Driver, spec.DriverOpts
}
