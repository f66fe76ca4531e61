package ledger

import (
	"maps"
	"slices"
)

// An image has one ID and any number of names, so who may read it is a question about the ID. Its owners are those of its
// names that are not borrowed, and the users in its ImageRecord.

// ImageRecord is what the names of an image do not tell about who may read it. It ends with the image's last copy.
type ImageRecord struct {
	// Users have made or pulled the image without getting a name for it, or have had a name of it. Sorted.
	Users []string `json:"users,omitempty"`
	// Public says that anybody can pull the image, or that it had no owner.
	Public bool `json:"public,omitempty"`
}

// RecordImage adds to the [ImageRecord] of an image that some node has listed.
type RecordImage struct {
	ID     string `json:"id"`
	User   string `json:"user,omitempty"`
	Public bool   `json:"public,omitempty"`
}

func (l *Ledger) recordImage(c *RecordImage) Result {
	if len(l.holders[c.ID]) == 0 {
		return Result{Refusal: NoImage(c.ID)}
	}

	l.addImageOwner(c.ID, c.User)
	if c.Public {
		l.markPublic(c.ID)
	}
	return Result{}
}

// ImageOwners returns the users who have made, loaded or pulled an image. The owner of its oldest name comes first.
func (l *Ledger) ImageOwners(id string) (owners []string) {
	var oldest uint64
	for _, name := range l.named[id] {
		switch i := l.images[name]; {
		case i.Owner == "" || i.Borrowed:
		case len(owners) == 0 || i.Index < oldest:
			oldest = i.Index
			owners = slices.Insert(slices.DeleteFunc(owners, func(user string) bool { return user == i.Owner }), 0, i.Owner)
		case !slices.Contains(owners, i.Owner):
			owners = append(owners, i.Owner)
		}
	}

	for _, user := range l.imageRecords[id].Users {
		if !slices.Contains(owners, user) {
			owners = append(owners, user)
		}
	}
	return owners
}

// IsImagePublic reports whether an image is everybody's under any name: it was pulled without a login, or it is a host's own.
func (l *Ledger) IsImagePublic(id string) bool {
	// The base of an archive has no owner either, but may have the layers of a private image.
	isOwnerless := func(name string) bool { return l.images[name].Owner == "" && !IsBaseName(name) }
	if l.imageRecords[id].Public || slices.ContainsFunc(l.named[id], isOwnerless) {
		return true
	}
	return len(l.named[id]) == 0 && len(l.imageRecords[id].Users) == 0 && l.hasHostName(id)
}

// hasHostName reports whether an engine has a tag for an image that the cluster has not given it, as for a namesake.
func (l *Ledger) hasHostName(id string) bool {
	for node := range l.holders[id] {
		for _, name := range l.nodes[node].Holding(id).Names {
			if exactName(name) && !IsBaseName(name) && !l.mayBeUsersBuild(node, name) && !l.Removing(node, name, id) {
				return true
			}
		}
	}
	return false
}

// mayBeUsersBuild reports whether an engine's tag may be that of an image which a user is making. The engine tags it before the
// ledger hears whose it is.
func (l *Ledger) mayBeUsersBuild(node, name string) bool {
	if i := l.images[name]; i != nil {
		isPublicPull := i.Registry && l.imageRecords[i.ID].Public
		return i.ID == "" || i.Owner != "" && !isPublicPull
	}
	return l.findRebuilt(l.NodeName(node), name) != nil
}

// ImageContents returns who may read an image, as far as it concerns the user. Of several owners, it names the user.
func (l *Ledger) ImageContents(id, user string) Contents {
	contents := Contents{Shared: l.IsImagePublic(id)}
	owners := l.ImageOwners(id)
	if slices.Contains(owners, user) {
		contents.Owner = user
	} else if len(owners) > 0 {
		contents.Owner = owners[0]
	}

	for _, name := range l.named[id] {
		i := l.images[name]
		isLent := i.Lender != "" && i.Owner == user
		contents.Shared = contents.Shared || i.opens() || isLent
	}
	return contents
}

// isOthersImage reports whether an image has owners, and the user is none of them.
func (l *Ledger) isOthersImage(id, user string) bool {
	owners := l.ImageOwners(id)
	return len(owners) > 0 && !slices.Contains(owners, user)
}

func (l *Ledger) addImageOwner(id, user string) {
	r := l.imageRecords[id]
	if at, has := slices.BinarySearch(r.Users, user); !has && user != "" {
		r.Users = slices.Insert(slices.Clone(r.Users), at, user)
		l.setImageRecord(id, r)
	}
}

func (l *Ledger) dropImageOwner(id, user string) {
	r := l.imageRecords[id]
	r.Users = slices.DeleteFunc(slices.Clone(r.Users), func(other string) bool { return other == user })
	l.setImageRecord(id, r)
}

func (l *Ledger) markPublic(id string) {
	l.setImageRecord(id, ImageRecord{Users: l.imageRecords[id].Users, Public: true})
}

func (l *Ledger) setImageRecord(id string, r ImageRecord) {
	switch {
	case l.replaysBelow(36): // in old logs, only names had owners
	case len(l.holders[id]) == 0, len(r.Users) == 0 && !r.Public:
		delete(l.imageRecords, id)
	default:
		l.imageRecords[id] = r
	}
}

// keepReaders lets those who could read an image through a name go on when the name has gone. Sharing ends with the name.
func (l *Ledger) keepReaders(gone *Image) {
	switch {
	case gone.Borrowed, IsBaseName(gone.Name):
	case gone.Owner != "":
		l.addImageOwner(gone.ID, gone.Owner)
	case len(l.ImageOwners(gone.ID)) == 0:
		l.markPublic(gone.ID)
	}
}

// giveImage gives a name to another user, and with it the image.
func (l *Ledger) giveImage(name, to string) {
	i := *l.images[name]
	// In old logs, the bases of archived members were shared like other names without an owner.
	isBase := !l.replaysBelow(33) && IsBaseName(name)
	// In old logs, sharing was not stored, but followed from the owner's role.
	i.Shared = !l.replaysBelow(32) && !isBase && (i.Shared || i.Owner == "")

	if !i.Borrowed {
		l.dropImageOwner(i.ID, i.Owner)
	}
	i.Owner = to
	l.images[name] = &i
}

// giveUnnamedImages completes a Chown of all that a user has.
func (l *Ledger) giveUnnamedImages(c *Chown) {
	for id, r := range maps.Clone(l.imageRecords) {
		if slices.Contains(r.Users, c.From) && c.TakesAll(KindImage, c.From) {
			l.dropImageOwner(id, c.From)
			l.addImageOwner(id, c.To)
		}
	}
}
