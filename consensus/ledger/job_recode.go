package ledger

import "time"

// A member gets new code without a new placement. The ledger only notes the image. The holder recreates the container with
// it before the next start, so moves and restores need not know of it.

// NewCode is the image of a submitted directory that a member must have at its starts.
type NewCode struct {
	Image   string    `json:"image"`
	ImageID string    `json:"imageID"`
	Given   time.Time `json:"given"` // the leader's time
}

// Recode gives new code to a member that has no place, and to the other members of its gang. Any node may propose it.
type Recode struct {
	Placement string `json:"placement"`
	// Image is the name of a code image of the member's owner. Without one, the member alone keeps the code of its container.
	Image string `json:"image,omitempty"`
}

// Code returns the new code of a member, or nil.
func (p *Placement) Code() *NewCode {
	if p.Job == nil {
		return nil
	}
	return p.Job.Code
}

func (l *Ledger) recode(c *Recode) Result {
	p, image := l.Placement(c.Placement), l.images[c.Image]
	switch {
	case p == nil:
		return refuse(Unknown, goneWords, c.Placement)
	case p.Job == nil || !IsCodeName(p.Image):
		return refuse(Invalid, "container %s is not a member of a job with a submitted directory, so it cannot get new code", p.Name)
	case c.Image == "":
		return l.setCode(p, nil)
	case !IsCodeName(c.Image) || image == nil || image.ID == "" || image.Owner != p.Owner:
		return refuse(Invalid, "container %s can get only a directory that its owner has sent", p.Name)
	}
	members := []*Placement{p}
	if p.Gang() != nil {
		members = l.Peers(p)
	}
	for _, m := range members {
		if !m.Rests() {
			return refuse(Busy, `container %s is running, and keeps its code: stop it first with "ddocker jobs stop %s"`, m.Name, m.Name)
		}
	}
	for _, m := range members {
		if m.Job.Code != nil || m.ImageID != image.ID {
			l.setCode(m, &NewCode{Image: image.Name, ImageID: image.ID, Given: l.at.UTC()})
		}
	}
	return Result{}
}

func (l *Ledger) setCode(old *Placement, code *NewCode) Result {
	p := *old
	p.changeJob(func(job *Job) { job.Code = code })
	return l.replace(&p)
}

// takeCode names the new code as the image of a placement's copy, if its container was made with that.
func (p *Placement) takeCode() {
	if code := p.Code(); code != nil && code.ImageID == p.ImageID {
		p.Image = code.Image
		p.changeJob(func(job *Job) { job.Body = "" }) // it names the old image
	}
}

// NewestCode returns the name of the code image that the members of a job have got last, or "" if they have no directory.
func NewestCode(members []*Placement) (image string) {
	var given time.Time
	for _, p := range members {
		if code := p.Code(); code != nil && code.Given.After(given) {
			image, given = code.Image, code.Given
		} else if image == "" && IsCodeName(p.Image) {
			image = p.Image
		}
	}
	return image
}

// HasMemberWithCode reports whether a user's job has the code image with this ID. After a chown, the image is another user's.
func (l *Ledger) HasMemberWithCode(owner, imageID string) bool {
	for _, p := range l.unpackedAnd(term{termCode, Short(imageID)}) {
		isMadeOfIt := p.Job != nil && p.ImageID == imageID && IsCodeName(p.Image)
		if p.Owner == owner && (isMadeOfIt || p.Code() != nil && p.Code().ImageID == imageID) {
			return true
		}
	}
	return false
}
