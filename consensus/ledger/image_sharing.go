package ledger

import "slices"

// ShareImage shares names of one image with all users, or ends that.
type ShareImage struct {
	Names []string `json:"names"`
	// ID is the image for which the names must still stand.
	ID     string `json:"id"`
	Shared bool   `json:"shared,omitempty"`
}

// IsImageShared reports whether all users may use the image by this name, whatever the setting "visibility" says.
// A name without an owner is always shared, except that of an archive's base, which may have the layers of a private image.
func (l *Ledger) IsImageShared(i *Image) bool {
	// In old logs, the bases of archived members were shared like other names without an owner.
	isBase := !l.replaysBelow(33) && IsBaseName(i.Name)
	return !isBase && l.sharesImageOf(i.Owner, i.Shared)
}

func (l *Ledger) sharesImageOf(owner string, stored bool) bool {
	// In old logs, a name was shared while its owner was an administrator.
	if l.replaysBelow(32) {
		return owner == "" || l.RoleOf(owner) == Admin
	}
	return owner == "" || stored
}

// SharedImageNames returns the shared names of the image with the ID, sorted.
func (l *Ledger) SharedImageNames(id string) []string {
	return slices.DeleteFunc(slices.Clone(l.named[id]), func(name string) bool { return !l.IsImageShared(l.images[name]) })
}

// sharesByDefault reports whether the owner's new images are stored as shared. Administrators provide images for everybody.
func (l *Ledger) sharesByDefault(owner string) bool {
	// In old logs, sharing was not stored, but followed from the owner's role.
	return !l.replaysBelow(32) && l.RoleOf(owner) == Admin
}

// sharesNewName decides Image.Shared for a name that an image gets. Old has the name now, or is its claim, or nil.
func (l *Ledger) sharesNewName(c *NameImage, old *Image) bool {
	switch {
	case c.Private, IsCodeName(c.Image.Name):
		return false
	case old != nil && old.Owner != "": // the owner's choice outlasts a rebuild
		return old.Shared
	case c.Claim != "" && !c.Image.Registry: // the claim is gone, and may have been private
		return false
	}
	return l.sharesByDefault(c.Image.Owner)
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
		i.Shared = c.Shared
		l.images[name] = &i
	}

	// A copy that returns with its host must not bring back the old value.
	l.lostImages = slices.Clone(l.lostImages)
	for at, lost := range l.lostImages {
		if lost.ID == c.ID && slices.Contains(c.Names, lost.Name) {
			l.lostImages[at].Shared = c.Shared
		}
	}
	return Result{}
}

// shareAdminImages stores what followed from the owner's role below level 32.
func (l *Ledger) shareAdminImages() {
	for name, old := range l.images {
		i := *old
		i.Shared = l.sharesByDefault(i.Owner)
		l.images[name] = &i
	}

	l.lostImages = slices.Clone(l.lostImages)
	for at, lost := range l.lostImages {
		l.lostImages[at].Shared = l.sharesByDefault(lost.Owner)
	}
}
