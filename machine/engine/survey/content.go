package survey

import (
	"context"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"

	"github.com/docker/docker/api/types"
	"github.com/docker/docker/api/types/container"

	"ddocker/machine/disk"
	"ddocker/machine/engine"
	"ddocker/protocol"
)

// Content is what an engine keeps on one disk. What is on another disk, or could not be measured, has the size 0.
type Content struct {
	Containers []Container
	Volumes    []Volume
	// Images has only the images and the build cache.
	Images types.DiskUsage
	// HasBackups says that backups are on this disk. The ledger has their sizes.
	HasBackups bool
	// EngineAnswered is false if only the logs are known. IsComplete says that everything was measured.
	EngineAnswered, IsComplete bool
}

// Volume is a volume of the engine.
type Volume struct {
	Name  string
	Owner string // not set here: engines do not know it
	Size  int64  // bytes; 0 if its driver does not say
	Files int64  // as in Container
}

// InFiles returns the containers and volumes with their numbers of files as their sizes.
func (c Content) InFiles() (counted Content) {
	for _, box := range c.Containers {
		box.Size, box.Logs = box.Files, 0
		counted.Containers = append(counted.Containers, box)
	}
	for _, v := range c.Volumes {
		counted.Volumes = append(counted.Volumes, Volume{Name: v.Name, Size: v.Files})
	}
	return counted
}

// measure asks for one kind of thing at a time, because an engine without free space may fail at any of them, and old engines
// refuse two such requests at once. It calls publish whenever it knows more.
func (s *Contents) measure(ctx context.Context, q Question, publish func(Content)) {
	paths := s.Disks.Paths()
	if len(paths) == 0 {
		return
	}
	root := paths[0]
	hasVolumes := s.Disks.IsOn(filepath.Join(root, "volumes"), q.Disk)
	found := Content{HasBackups: hasVolumes || q.Disk.HasImages}
	var logs map[string]int64
	if s.Disks.IsOn(filepath.Join(root, "containers"), q.Disk) {
		logs, _ = Logs(root) // only root may read them
	}
	for _, id := range slices.Sorted(maps.Keys(logs)) { // a full disk may have stopped the engine
		found.Containers = append(found.Containers, Container{ID: id, Name: id[:min(len(id), 12)], Logs: logs[id]})
	}
	publish(found)
	listing, cancel := context.WithTimeout(ctx, listTime)
	defer cancel()
	all, err := list(engine.WithArchived(listing), s.engine, container.ListOptions{All: true})
	if err != nil {
		return
	}
	for i := range all {
		all[i].Logs = logs[all[i].ID]
	}
	found.Containers, found.EngineAnswered = all, true

	isComplete := true
	for _, step := range []struct {
		isNeeded bool
		add      func(context.Context, *engine.Engine, *Content) error
	}{
		{q.Disk.HasImages, measureContainers},
		{hasVolumes, measureVolumes},
		{q.Disk.HasImages, measureImages},
		{q.Disk.HasImages && q.Shortage == protocol.ShortOfInodes, countInContainers},
		{hasVolumes && q.Shortage == protocol.ShortOfInodes, countInVolumes},
	} {
		publish(found)
		if step.isNeeded && step.add(ctx, s.engine, &found) != nil {
			isComplete = false
		}
	}
	if s.MeasureScratch != nil && s.Disks.IsOn(root, q.Disk) {
		addScratchLayers(s.MeasureScratch(ctx, root), &found)
	}
	found.IsComplete = isComplete
	publish(found)
}

// addScratchLayers counts the changes in scratch mounts as files of their containers.
func addScratchLayers(layers map[string]disk.Mark, found *Content) {
	for i := range found.Containers {
		if box := &found.Containers[i]; box.Running {
			box.Size += layers[box.placement].Bytes
			box.Files += layers[box.placement].Files
		}
	}
}

// measureContainers asks for each container, because a single fault would fail a whole list with sizes.
func measureContainers(ctx context.Context, e *engine.Engine, found *Content) (failed error) {
	c, err := e.Client(ctx)
	if err != nil {
		return err
	}
	for i := range found.Containers {
		box := &found.Containers[i]
		if in, _, err := c.ContainerInspectWithRaw(ctx, box.ID, true); err == nil && in.SizeRw != nil && *in.SizeRw >= 0 {
			box.Size = *in.SizeRw
		} else if dirs, err := e.Directories(ctx, box.ID, nil); err == nil {
			box.Size, _ = walk(ctx, dirs.Layer)
		} else if !engine.IsNotFound(err) {
			failed = err
		}
	}
	return failed
}

func measureVolumes(ctx context.Context, e *engine.Engine, found *Content) error {
	used, err := askUsage(ctx, e, types.VolumeObject)
	if err != nil {
		return countInVolumes(ctx, e, found)
	}
	for _, v := range used.Volumes {
		if v.UsageData != nil && v.Name != engine.StagesVolume {
			found.Volumes = append(found.Volumes, Volume{Name: v.Name, Size: max(0, v.UsageData.Size)})
		}
	}
	return nil
}

func measureImages(ctx context.Context, e *engine.Engine, found *Content) error {
	used, err := askUsage(ctx, e, types.ImageObject, types.BuildCacheObject)
	found.Images = types.DiskUsage{LayersSize: used.LayersSize, Images: used.Images, BuildCache: used.BuildCache}
	return err
}

func askUsage(ctx context.Context, e *engine.Engine, kinds ...types.DiskUsageObject) (types.DiskUsage, error) {
	c, err := e.Client(ctx)
	if err != nil {
		return types.DiskUsage{}, err
	}
	return c.DiskUsage(ctx, types.DiskUsageOptions{Types: kinds})
}

func countInContainers(ctx context.Context, e *engine.Engine, found *Content) error {
	for i, box := range found.Containers {
		if dirs, err := e.Directories(ctx, box.ID, nil); err == nil { // some storage drivers hide them
			_, found.Containers[i].Files = walk(ctx, dirs.Layer)
		}
	}
	return ctx.Err()
}

// countInVolumes measures the volumes without the engine, which counts no files.
func countInVolumes(ctx context.Context, e *engine.Engine, found *Content) error {
	dirs, err := e.VolumeDirs(ctx)
	if err != nil {
		return err
	}
	found.Volumes = nil
	for name, dir := range dirs {
		bytes, files := walk(ctx, dir)
		found.Volumes = append(found.Volumes, Volume{Name: name, Size: bytes, Files: files})
	}
	return ctx.Err()
}

// walk adds up what it can read below a directory. It follows no links.
func walk(ctx context.Context, dir string) (bytes, files int64) {
	filepath.WalkDir(dir, func(_ string, entry fs.DirEntry, err error) error {
		if err != nil {
			return nil // it was removed meanwhile
		}
		files++
		if info, err := entry.Info(); err == nil && !info.IsDir() {
			bytes += info.Size()
		}
		return ctx.Err()
	})
	return bytes, files
}
