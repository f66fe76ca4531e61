package ledger

import "path"

// ImageMount records which image a mount meant when its container was created. Every later container of the placement mounts that
// image, whatever has become of the name.
type ImageMount struct {
	// Source is the reference as the user wrote it, and Target the path in the container.
	Source string `json:"source"`
	Target string `json:"target"`
	ID     string `json:"id"`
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
