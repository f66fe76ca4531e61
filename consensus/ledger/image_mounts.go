package ledger

import (
	"path"
	"slices"
)

// ImageMount records which image a mount meant when its container was created. Every later container of the placement mounts that
// image, whatever has become of the name.
type ImageMount struct {
	// Source is the reference as the user wrote it, and Target the path in the container.
	Source string `json:"source"`
	Target string `json:"target"`
	ID     string `json:"id"`
}

// KeepsImageMounts reports whether the ledger is at level 24.
func (l *Ledger) KeepsImageMounts() bool { return l.level >= level24 }

// ofImageMounts reports whether the command has an [ImageMount].
func (c *Command) ofImageMounts() bool {
	switch {
	case c.Inherit != nil:
		return slices.ContainsFunc(c.Inherit.Containers, func(lost LostEntry) bool { return len(lost.Placement.ImageMounts) > 0 })
	case c.Move != nil && c.Move.Beside != nil:
		return len(c.Move.Beside.ImageMounts) > 0
	}
	return c.Reserve != nil && len(c.Reserve.ImageMounts) > 0
}

// ImageAt returns the ID of the image that a placement, which may be nil, mounts at a path. It returns "" if that is not recorded.
func (p *Placement) ImageAt(target string) string {
	if p == nil {
		return ""
	}
	for _, m := range p.ImageMounts {
		if path.Clean(m.Target) == path.Clean(target) {
			return m.ID
		}
	}
	if p.Job != nil && len(p.Mounted) == 1 { // a job from below level 24
		return p.Mounted[0]
	}
	return ""
}

// ImageMountedByJob returns the ID of the image that a job's members mount by a reference, or "".
func (l *Ledger) ImageMountedByJob(job JobKey, source string) string {
	for _, p := range l.Members(job.Name) {
		for _, m := range p.ImageMounts {
			if m.Source == source && p.Owner == job.Owner {
				return m.ID
			}
		}
	}
	return ""
}
