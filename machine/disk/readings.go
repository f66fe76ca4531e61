package disk

import (
	"cmp"
	"slices"

	"ddocker/protocol"
)

// Last returns the result of the latest [Monitor.Read], without touching a disk. The caller must not change it.
func (m *Monitor) Last() []Disk {
	if disks := m.last.Load(); disks != nil {
		return *disks
	}
	return nil
}

// Paths returns the engine's directories, its data root first.
func (m *Monitor) Paths() (paths []string) {
	for _, dir := range *m.dirs.Load() {
		paths = append(paths, dir.Path)
	}
	return paths
}

// IsOn reports whether a directory is on a disk.
func (m *Monitor) IsOn(path string, d Disk) bool {
	space, err := m.source.Space(path)
	return err == nil && space.Device == d.Device
}

// Fullest returns the disk that closes the host, or else the disk with the smallest part free. Was is as in [Rule.Shortage].
func (r Rule) Fullest(disks []Disk, was protocol.DiskShortage) Disk {
	if len(disks) == 0 {
		return Disk{}
	}
	rank := func(d Disk) float64 {
		switch {
		case r.Shortage(d.Space, was) != "":
			return -1
		case d.Total == 0:
			return 1
		}
		return float64(d.Free) / float64(d.Total)
	}
	return slices.MinFunc(disks, func(a, b Disk) int { return cmp.Compare(rank(a), rank(b)) })
}

// ToFree returns how much must be removed from a disk until a host with this shortage opens.
func (r Rule) ToFree(s Space, shortage protocol.DiskShortage) Mark {
	switch shortage {
	case protocol.ShortOfSpace:
		return Mark{Bytes: max(0, r.OpensAt(s).Bytes-s.Free)}
	case protocol.ShortOfInodes:
		return Mark{Files: max(0, r.OpensAt(s).Files-s.FreeFiles)}
	}
	return Mark{}
}
