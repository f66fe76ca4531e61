package ledger

import "slices"

// ShareImage shares names of one image with all users, or ends that.
type ShareImage struct {
	Names []string `json:"names"`
	// ID is the image for which the names must still stand.
	ID     string `json:"id"`
	Shared bool   `json:"shared,omitempty"`
}

// IsImageShared reports whether all users see this name and may use it, whatever the setting "visibility" says. They may also use
// a member's tag of a public image, but that name is the member's own business.
func (l *Ledger) IsImageShared(i *Image) bool {
	isMeantForAll := i.Registry || l.RoleOf(i.Owner) == Admin
	return i.opens() || isMeantForAll && !IsBaseName(i.Name) && l.IsImagePublic(i.ID)
}

// opens reports whether the name lets all users read its image.
func (i *Image) opens() bool {
	return !IsBaseName(i.Name) && (i.Owner == "" || i.Shared && !i.Borrowed)
}

// SharedImageNames returns the shared names of the image with the ID, sorted.
func (l *Ledger) SharedImageNames(id string) []string {
	return slices.DeleteFunc(slices.Clone(l.named[id]), func(name string) bool { return !l.IsImageShared(l.images[name]) })
}

// sharesByDefault reports whether the owner's new images are stored as shared.
func (l *Ledger) sharesByDefault(owner string) bool {
	// In old logs, an administrator's images were shared. At first that was not stored, but followed from the role.
	return !l.replaysBelow(32) && l.replaysBelow(36) && l.RoleOf(owner) == Admin
}

// sharesNewName decides Image.Shared for a name that an image gets. Old has the name now, or is its claim, or nil.
func (l *Ledger) sharesNewName(c *NameImage, old *Image) bool {
	switch {
	case c.Private, IsCodeName(c.Image.Name):
		return false
	case old != nil && old.Owner != "": // the owner's choice outlasts a rebuild
		return old.Shared
	case old != nil && old.ID != "" && old.ID != c.Image.ID && !l.replaysBelow(36): // in old logs, the default decided
		return l.RoleOf(c.Image.Owner) == Admin // a new version of an image that the hosts had for everybody
	case c.Claim != "" && !c.Image.Registry: // the claim is gone, and may have been private
		return false
	case old == nil && !l.replaysBelow(36): // in old logs, the default decided
		earlier := l.findRebuilt(l.NodeName(c.Image.Node), c.Image.Name)
		return earlier != nil && earlier.Owner == c.Image.Owner && earlier.Shared && !earlier.Borrowed
	}
	return l.sharesByDefault(c.Image.Owner)
}

// weighTag decides what a name gives its owner that is new for an image of the cluster. Reading an image does not make it one's own.
func (l *Ledger) weighTag(i *Image) {
	isSharedByAdmin := i.Shared && l.RoleOf(i.Owner) == Admin
	switch {
	case l.replaysBelow(36), i.Owner == "": // in old logs, all names were alike
	case l.IsImagePublic(i.ID): // it stays so without its present names
		l.markPublic(i.ID)
	case l.isOthersImage(i.ID, i.Owner) && !isSharedByAdmin:
		i.Borrowed = true
		for _, name := range l.named[i.ID] {
			if other := l.images[name]; other.opens() {
				i.Lender = name
			} else if other.Owner == i.Owner && i.Lender == "" {
				i.Lender = other.Lender
			}
		}
	}
}

// endLoans closes the tags that other users have made of any version of a name, whose present image has the ID.
func (l *Ledger) endLoans(lender, id string) {
	for name, old := range l.images {
		if old.Lender != "" && (old.ID == id || old.Lender == lender) {
			i := *old
			i.Lender = ""
			l.images[name] = &i
		}
	}
}

func (l *Ledger) shareImage(c *ShareImage) Result {
	for _, name := range c.Names {
		switch i := l.images[name]; {
		case i == nil || i.ID != c.ID || c.ID == "":
			return Result{Refusal: NoImage(name)}
		case i.Owner == "" && !c.Shared:
			return refuse(Conflict, `image %[1]s has no owner, so all users can use it: first run "ddocker chown USER image %[1]s"`, name)
		}
	}

	for _, name := range c.Names {
		i := *l.images[name]
		if !c.Shared && !i.Borrowed {
			l.endLoans(name, c.ID)
		}

		// The API lets only the image's owners and administrators share a borrowed name.
		i.Shared = c.Shared
		if c.Shared {
			i.Borrowed, i.Lender = false, ""
		}
		l.images[name] = &i
	}

	// A copy that returns with its host must not bring back the old value.
	l.lostImages = slices.Clone(l.lostImages)
	for at, lost := range l.lostImages {
		// In old logs, an earlier version of the name stayed shared.
		isMeant := lost.ID == c.ID || !c.Shared && !l.replaysBelow(36)
		if isMeant && slices.Contains(c.Names, lost.Name) {
			l.lostImages[at].Shared = c.Shared
		}
	}
	return Result{}
}
