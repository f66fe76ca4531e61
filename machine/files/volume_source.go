package files

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"ddocker/machine/engine"
	"ddocker/machine/files/tree"
)

// volumeRoot is the only path in the Parts of a volume that is copied by itself. No container can mount a volume there.
const volumeRoot = "/"

func isWholeVolume(volumes []string) bool { return slices.Equal(volumes, []string{volumeRoot}) }

// VolumeFacts is what a node says about one of its volumes.
type VolumeFacts struct {
	// Identity tells the files from those of an earlier or later volume of the name. It is empty for a placeholder.
	Identity string              `json:"identity,omitempty"`
	Labels   map[string]string   `json:"labels,omitempty"`
	Options  map[string]string   `json:"options,omitempty"`
	Users    []engine.VolumeUser `json:"users,omitempty"`
	// IsPlaceholder says that the node has none of the files, and Sealed for which transfer it has sealed them, if it has.
	IsPlaceholder bool   `json:"isPlaceholder,omitempty"`
	Sealed        uint64 `json:"sealed,omitempty"`
	// WasMoved says that the cluster has brought the files to this node.
	WasMoved bool `json:"wasMoved,omitempty"`
	// HasMounts says that the volume cannot move: see [ErrMounted].
	HasMounts bool `json:"hasMounts,omitempty"`
	// Remap is that of [engine.Storage]. Files move only between hosts that have the same.
	Remap string `json:"remap,omitempty"`
	// Size is only a part of the size if the volume is TooLarge.
	Size     Size `json:"size"`
	TooLarge bool `json:"tooLarge,omitempty"`
}

// IsRunning reports whether a container runs on the volume.
func (f *VolumeFacts) IsRunning() bool {
	return slices.ContainsFunc(f.Users, func(u engine.VolumeUser) bool { return u.Running })
}

// volumeQuestion has the arguments of ExamineVolume.
type volumeQuestion struct {
	Name  string `json:"name"`
	Limit int64  `json:"limit"`
}

// ExamineVolume asks a node about one of its volumes. It stops measuring beyond limit bytes. With 0 there is no limit, and
// below that nothing is measured. The error is [ErrUnsupported] for the volume of a plugin or a device.
func (s *Store) ExamineVolume(ctx context.Context, node, name string, limit int64) (facts VolumeFacts, err error) {
	if node != s.cfg.Self {
		timeout := measureTimeout
		if limit < 0 {
			timeout = callTimeout
		}
		err = s.call(ctx, node, pathVolume, timeout, volumeQuestion{name, limit}, &facts)
		return facts, err
	}
	facts, dir, err := s.findVolume(ctx, name)
	if err != nil || facts.IsPlaceholder || limit < 0 {
		return facts, err
	}
	has, err := tree.Measure(ctx, tree.Source{Dir: dir, Limit: limit})
	facts.Size, facts.TooLarge = Size{Volumes: has.Bytes, Files: has.Files, Mounts: has.Mounts}, limit > 0 && has.Bytes > limit
	return facts, s.classify(err)
}

// findVolume returns the directory that has a volume's files, live or sealed. It is "" if the volume is only a placeholder.
func (s *Store) findVolume(ctx context.Context, name string) (facts VolumeFacts, path string, err error) {
	v, err := s.cfg.Disks.Volume(ctx, name)
	if err != nil {
		return facts, "", s.classify(err)
	}
	dir := volumeDir(v.Dir)
	facts, path = VolumeFacts{Labels: v.Labels, Options: v.Options, Users: v.Users, Remap: v.Remap, HasMounts: dir.hasMounts()}, v.Dir
	if dir.isPlaceholder() {
		if facts.Sealed, err = dir.sealed(); facts.Sealed == 0 {
			facts.IsPlaceholder = true
			return facts, "", err
		}
		path = dir.beside(suffixSealed, facts.Sealed)
	}
	id, err := tree.Identify(path)
	facts.WasMoved = exists(v.Dir + suffixMoved)
	facts.Identity = fmt.Sprintf("%s %d %d", name, id.Inode, id.Born)
	return facts, path, err
}

// checkSource returns an error unless the facts are those of the files that a pass is meant to read.
func (f *VolumeFacts) checkSource(from Source, identity string) error {
	switch {
	case f.IsPlaceholder, f.Sealed != from.Transfer:
		return fmt.Errorf("volume %s: %w", from.Volume, ErrPlaceholder)
	case identity != "" && f.Identity != identity:
		return fmt.Errorf("volume %s was replaced while it was copied", from.Volume)
	}
	return nil
}

// describeVolume is describeSource for a volume. The inspection's ID is the volume's identity.
func (s *Store) describeVolume(ctx context.Context, from Source, before *inspection) (Description, inspection, error) {
	facts, err := s.ExamineVolume(ctx, from.Node, from.Volume, -1)
	if before == nil {
		before = &inspection{}
	}
	if err == nil {
		err = facts.checkSource(from, before.ID)
	}
	facts.Users = nil // a stage outlives them
	return Description{Volume: &facts}, inspection{ID: facts.Identity}, err
}

// directories returns those of the container, volume or piece that a question names. None is a placeholder.
func (s *Store) directories(ctx context.Context, q question) (engine.Directories, error) {
	if q.Stage != "" {
		r, err := s.readPart(q.Stage, part{name: q.Part})
		if err != nil {
			return engine.Directories{}, err
		}
		return engine.Directories{Volumes: map[string]string{volumeRoot: r.path(r.Generation, part{name: q.Part})}, Remap: r.Storage.Remap}, nil
	}
	if q.Volume != "" {
		facts, dir, err := s.findVolume(ctx, q.Volume)
		if err == nil {
			err = facts.checkSource(Source{Volume: q.Volume, Transfer: q.Transfer}, q.Container)
		}
		return engine.Directories{Volumes: map[string]string{volumeRoot: dir}, Remap: facts.Remap}, err
	}
	dirs, err := s.cfg.Disks.Directories(ctx, q.Container, q.Volumes)
	for at, dir := range dirs.Volumes {
		if volumeDir(dir).isPlaceholder() {
			err = errors.Join(err, part{volume: at}.explain(ErrPlaceholder))
		}
	}
	return dirs, err
}
