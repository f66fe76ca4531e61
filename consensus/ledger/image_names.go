package ledger

import (
	"cmp"
	"slices"
	"strconv"
	"time"
)

func (l *Ledger) nameImage(c *NameImage) Result {
	i := c.Image
	if !exactName(i.Name) || i.ID == "" {
		return refuse(Invalid, "invalid image name %q", i.Name)
	}
	old := l.images[i.Name]
	moves := old != nil && old.ID != i.ID && old.ID != "" && old.ID == c.Was && (old.Owner == "" || old.Owner == i.Owner)
	if old != nil && old.ID != i.ID && !moves && (old.Claim == "" || old.Claim != c.Claim) {
		return Result{Refusal: l.imageTaken(old)}
	}
	if l.takesArchivedName(&i) {
		return refuse(Conflict, "the name %s belongs to the code of a job: choose another name", i.Name)
	}
	// A name ends when its last copy does. A name without any copy would never end.
	if l.nodes[i.Node] == nil && len(l.holders[i.ID]) == 0 || c.Renew && old == nil {
		return refuse(Unknown, "No such image: %s", i.ID)
	}
	if c.Renew {
		renewed := *old
		renewed.Created = l.at.UTC()
		l.images[i.Name] = &renewed
		return Result{Image: &renewed}
	}

	isTag := i.Node == ""
	if owner := l.findRemovedOwner(&i); owner != "" {
		i.Owner, isTag = owner, true
	}
	i.Shared, i.Borrowed, i.Lender = l.sharesNewName(c, old), false, ""
	if isTag {
		l.weighTag(&i)
	}
	if old != nil && old.ID == i.ID && c.Was == i.ID && old.Owner == "" { // the node published the name before it knew who built the image
		mine := *old
		mine.Owner, mine.Shared = i.Owner, i.Shared
		l.images[i.Name] = &mine
	}
	if moves {
		// In old logs, an image that lost its name to another one was removed.
		l.removeName(old, Removal{Moved: !l.replaysBelow(7)})
	}
	named := l.setImage(i, l.at)
	l.noteHolding(i.Node, i.ID, i.Name, named.Size())
	l.markBaseUsed(named)
	if !isTag && l.isOthersImage(i.ID, i.Owner) { // the owner has made an image that had the name already
		l.addImageOwner(i.ID, i.Owner)
	}
	return Result{Image: named}
}

// findRemovedOwner returns the former owner of a name that a node keeps for a container after its removal, or "". Without an
// owner, the name would open the image to all.
func (l *Ledger) findRemovedOwner(i *Image) string {
	// In old logs, the name came back without an owner.
	if l.replaysBelow(36) || i.Owner != "" || l.images[i.Name] != nil {
		return ""
	}
	for _, r := range l.removals {
		if r.Name == i.Name && r.ID == i.ID {
			return r.Owner
		}
	}
	return ""
}

func (l *Ledger) merge(c *Merge) Result {
	n := l.nodes[c.Node]
	if n == nil {
		return refuse(Unknown, "node %s is not in the cluster", c.Node)
	}
	for _, i := range c.Images[:min(MaxMerge, len(c.Images))] {
		i.Node, i.Shared, i.Borrowed, i.Lender = c.Node, false, false, ""
		if l.mergeable(n, &i) {
			l.reclaim(n, &i)
			l.setImage(i, l.at)
		}
	}
	l.dropReturnedImages(n)
	return Result{}
}

// mergeable reports whether image i of the node gets its name in the cluster, or adds layers that
// the cluster does not know yet.
func (l *Ledger) mergeable(n *Node, i *Image) bool {
	old := l.images[i.Name]
	if old != nil && (old.ID != i.ID || len(old.Layers) > 0) {
		return false
	}
	if l.takesArchivedName(i) {
		return false
	}
	h := n.Holding(i.ID)
	return exactName(i.Name) && h != nil && slices.Contains(h.Names, i.Name) && !l.Removing(n.Node, i.Name, i.ID)
}

// setImage adds a name to the ledger, or completes it. It keeps what is already known about the
// name.
func (l *Ledger) setImage(i Image, at time.Time) *Image {
	old, layers := l.images[i.Name], i.Layers
	if old != nil && old.ID == i.ID {
		registry := i.Registry
		i = *old
		i.Registry = i.Registry || registry
	} else {
		i.Claim, i.Commit, i.Created, i.Index, i.Layers = "", false, at.UTC(), l.index, nil
		i.Used = l.isMarkedUsed(i.ID)
		if old != nil { // old is the claim
			i.Owner, i.Node, i.Index = cmp.Or(i.Owner, old.Owner), cmp.Or(i.Node, old.Node), old.Index
		}
	}
	if len(i.Layers) == 0 {
		i.Layers = layers
	}
	if len(i.Layers) == 0 {
		i.Layers = l.layers(i.ID)
	}
	l.addName(&i)
	l.forgetRemoval(i.Name, i.ID)
	return &i
}

func (l *Ledger) addName(i *Image) {
	l.changeNames(i.ID, func() {
		l.images[i.Name] = i
		names := l.named[i.ID]
		if at, ok := slices.BinarySearch(names, i.Name); !ok {
			l.named[i.ID] = slices.Insert(slices.Clone(names), at, i.Name)
		}
	})
}

func (l *Ledger) dropName(i *Image) {
	l.changeNames(i.ID, func() {
		delete(l.images, i.Name)
		names := slices.DeleteFunc(slices.Clone(l.named[i.ID]), func(n string) bool { return n == i.Name })
		if l.named[i.ID] = names; len(names) == 0 {
			delete(l.named, i.ID)
		}
	})
}

func (l *Ledger) unname(c *Unname) Result {
	i := l.images[c.Name]
	isRenewed := i != nil && !c.Created.IsZero() && !c.Created.Equal(i.Created)
	if i == nil || i.ID != c.ID || c.ID == "" || isRenewed {
		return refuse(Unknown, "No such image: %s", c.Name)
	}
	force := c.Force
	isUsed := l.ImageUser(c.ID) != "" || l.isKeptForArchived(i, !c.Created.IsZero())
	if len(l.named[c.ID]) == 1 && !force && isUsed {
		var ignored map[string]bool
		// In old logs, a displaced container held the name of its image.
		if force = !l.replaysBelow(20); force { // displaced containers keep the image, but not its name
			ignored = l.DisplacedIDs()
		}
		if user := l.nameImageUser(c.ID, ignored); user.Words != "" {
			return Result{Refusal: RefuseUsedName(c.Name, c.ID, user)}
		}
	}
	l.removeName(i, Removal{Force: force})
	return Result{}
}

// RefuseUsedName returns the refusal to remove the last name of an image that has a user, as from [Ledger.NameImageUser].
func RefuseUsedName(name, id string, user Phrase) *Refusal {
	return Refuse(Conflict, Sentencef("conflict: unable to remove repository reference %s (must force) - %s is using its referenced image %s",
		strconv.Quote(name), user, Short(id)))
}

// removeName deletes a name, and completes and records its removal from the nodes.
func (l *Ledger) removeName(i *Image, r Removal) {
	r.Name, r.ID, r.Index, r.Nodes = i.Name, i.ID, l.index, l.mayHave(i.ID)
	// In old logs, a removal did not record the owner.
	if !l.replaysBelow(12) && i.Owner != "" {
		r.Owner, r.Registry = i.Owner, i.Registry
	}
	l.addRemoval(r)
	l.dropName(i)
	l.keepReaders(i)
}

// forgetLost deletes the names of those of the given images that no node has any more.
func (l *Ledger) forgetLost(had []Holding) {
	for _, h := range had {
		if len(l.holders[h.ID]) > 0 {
			continue
		}
		for _, name := range l.named[h.ID] {
			l.dropName(l.images[name])
		}
		delete(l.imageRecords, h.ID)
	}
}

// ReplacedImage returns the ID of the owner's image that has the name, and that would lose it if the owner
// gave the name to another image. It returns "" if there is none.
func (l *Ledger) ReplacedImage(name, owner string) (was string) {
	if old := l.images[name]; old != nil && old.Owner == owner && owner != "" {
		was = old.ID
	}
	return was
}
