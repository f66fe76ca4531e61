package disk

import (
	"context"
	"os"
	"testing"

	"ddocker/protocol"
)

const gib = 1 << 30

func TestADiskClosesAtTheMarkAndOpensAboveIt(t *testing.T) {
	const space, inodes = protocol.ShortOfSpace, protocol.ShortOfInodes
	for name, c := range map[string]struct {
		buffer    *int64
		disk      Space
		was, want protocol.DiskShortage
	}{
		"at a twentieth":   {disk: Space{Free: 5, Total: 100}},
		"below":            {disk: Space{Free: 4, Total: 100}, want: space},
		"a large disk":     {disk: Space{Free: 20 * gib, Total: 4000 * gib}},
		"not open yet":     {disk: Space{Free: 74, Total: 1000}, was: space, want: space},
		"open again":       {disk: Space{Free: 75, Total: 1000}, was: space},
		"few inodes":       {disk: Space{Free: 50, Total: 100, FreeFiles: 9, TotalFiles: 1000}, want: inodes},
		"still few inodes": {disk: Space{Free: 50, Total: 100, FreeFiles: 14, TotalFiles: 1000}, was: inodes, want: inodes},
		"a buffer":         {buffer: new(int64(30)), disk: Space{Free: 29, Total: 100}, want: space},
		"switched off":     {buffer: new(int64(0)), disk: Space{Total: 100, TotalFiles: 1000}, was: space},
		"no size":          {buffer: new(int64(30))},
	} {
		if got := (Rule{Buffer: c.buffer}).Shortage(c.disk, c.was); got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

func TestEachPurposeHasItsRoom(t *testing.T) {
	for _, c := range []struct {
		purpose    Purpose
		buffer     *int64
		free, want int64 // GiB of 1000
	}{
		{ForUnused, nil, 500, 95}, {ForReplica, nil, 500, 350}, {ForFiles, nil, 500, 470},
		{ForImage, nil, 500, 480}, {ForCode, nil, 500, 480}, {"unknown", nil, 500, 480},
		{ForUnused, nil, 200, 0}, {ForUnused, nil, 100, -50},
		{ForImage, nil, 10, -10}, {ForCode, nil, 10, 10}, {ForLocal, nil, 10, 10},
		{ForFiles, new(int64(0)), 500, 498}, {ForReplica, new(int64(200 * gib)), 500, 200},
	} {
		got := Rule{Buffer: c.buffer, ImagePercent: 85}.Usable(c.purpose, Space{Free: c.free * gib, Total: 1000 * gib})
		if off := got.Bytes - c.want*gib; max(off, -off) > gib/4 {
			t.Errorf("%+v: got %.1f GiB", c, float64(got.Bytes)/gib)
		}
	}
}

// mounts is an engine whose containerd may have a disk of its own.
type mounts map[string]Space

func (mounts) DataDirs(context.Context) ([]Dir, error) {
	return []Dir{{Path: "docker"}, {Path: "missing"}, {Path: "containerd", HasImages: true}}, nil
}

func (mounts) Sync(context.Context, string) error { return nil }

func (m mounts) Space(dir string) (Space, error) {
	if s, ok := m[dir]; ok {
		return s, nil
	}
	return Space{}, os.ErrNotExist
}

func TestAFileSystemIsReadOnce(t *testing.T) {
	m := NewMonitor(mounts{"docker": {Device: 1}, "containerd": {Device: 1}})
	if err := m.Locate(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got := m.Read(); len(got) != 1 || !got[0].HasImages {
		t.Errorf("got %+v", got)
	}
}
