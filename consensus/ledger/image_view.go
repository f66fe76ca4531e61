package ledger

import (
	"cmp"
	"iter"
	"maps"
	"slices"
)

// Image returns the image with the name, even if it is still being made, or nil.
func (l *Ledger) Image(name string) *Image { return l.images[name] }

// Images returns all image names, sorted by name.
func (l *Ledger) Images() []*Image { return slices.SortedFunc(maps.Values(l.images), byImageName) }

// AllImages returns all image names, in any order.
func (l *Ledger) AllImages() iter.Seq[*Image] { return maps.Values(l.images) }

// SelectImages returns the image names that a function selects, sorted by name. The function is called in any order.
func (l *Ledger) SelectImages(selects func(*Image) bool) (list []*Image) {
	for _, i := range l.images {
		if selects(i) {
			list = append(list, i)
		}
	}
	slices.SortFunc(list, byImageName)
	return list
}

func byImageName(a, b *Image) int { return cmp.Compare(a.Name, b.Name) }

// ImageNames returns the cluster's names of the image with the ID, sorted.
func (l *Ledger) ImageNames(id string) []string { return l.named[id] }

// OldestName returns the entry for the first name of an image, or a zero Image if it has none. Its owner
// counts as the image's: any user can give an image another name.
func (l *Ledger) OldestName(id string) (oldest Image) {
	for _, name := range l.named[id] {
		if i := l.images[name]; oldest.Name == "" || i.Index < oldest.Index {
			oldest = *i
		}
	}
	return oldest
}

// ImageHolders returns the IDs of the nodes that have the image, as far as the ledger knows,
// sorted.
func (l *Ledger) ImageHolders(id string) []string { return slices.Sorted(maps.Keys(l.holders[id])) }

// HasCopies reports whether at least so many live nodes have the image.
func (l *Ledger) HasCopies(id string, copies int, alive func(node string) bool) bool {
	for node := range l.holders[id] {
		if copies <= 0 {
			break
		}
		if alive(node) {
			copies--
		}
	}
	return copies <= 0
}

// Namesakes returns the names that stand for different images on the node and in the cluster, each
// with the ID of the node's image.
func (l *Ledger) Namesakes(node string) map[string]string {
	n := l.nodes[node]
	if n == nil {
		return nil
	}
	other := map[string]string{}
	for _, h := range n.Observed.Images {
		for _, name := range h.Names {
			i := l.images[name]
			if i != nil && i.ID != "" && i.ID != h.ID && !l.Removing(node, name, h.ID) {
				other[name] = h.ID
			}
		}
	}
	return other
}

// Removals returns the removals of names that the node must still carry out.
func (l *Ledger) Removals(node string) (list []Removal) {
	for _, r := range l.removals {
		if r.has(node) {
			list = append(list, r)
		}
	}
	return list
}

// Claims returns the names of the images that are being made on the node, sorted by name.
func (l *Ledger) Claims(node string) []*Image {
	return l.SelectImages(func(i *Image) bool { return i.Claim != "" && i.Node == node })
}

// ImageUser describes a container that was made from the image or mounts it, with its host. It
// returns "" if there is none.
func (l *Ledger) ImageUser(id string) string {
	for _, h := range l.hosts {
		if user := l.imageUserOn(l.nodes[h.ID], id); user != "" {
			return user
		}
	}
	return ""
}

// NameImageUser returns the phrase for the container of [Ledger.ImageUser], such as "container web on host gpu1".
func (l *Ledger) NameImageUser(id string) Phrase { return l.nameImageUser(id, nil) }

// nameImageUser is NameImageUser without some containers, by their IDs.
func (l *Ledger) nameImageUser(id string, ignored map[string]bool) Phrase {
	for _, h := range l.hosts {
		if name, owner := l.firstUser(l.nodes[h.ID], id, ignored); name != "" {
			return NameContainer("container "+name+" on host "+h.Name, owner)
		}
	}
	return l.nameArchivedUser(id, ignored)
}

// UsesImage reports whether the placement's container was made from the image, mounts it, or gets it as new code.
func (p *Placement) UsesImage(id string) bool {
	if p.IsDormant() {
		return slices.Contains(p.archivedImages(), id)
	}
	isBase := p.Archive != nil && p.Archive.Base == id && id != ""
	return isBase || p.ImageID == id || slices.Contains(p.Mounted, id) || p.Code() != nil && p.Code().ImageID == id
}

// ListImages returns the IDs of the images that the placement's container has, mounts or gets, and of its base in the archive.
func (p *Placement) ListImages() []string {
	ids := append([]string{p.ImageID}, p.Mounted...)
	if p.Archive != nil {
		ids = append(ids, p.Archive.Base)
	}
	if code := p.Code(); code != nil {
		ids = append(ids, code.ImageID)
	}
	return ids
}

// IsImageUsed reports whether the image has a user other than the containers with these IDs.
func (l *Ledger) IsImageUsed(id string, ignored map[string]bool) bool {
	return l.nameImageUser(id, ignored).Words != ""
}

func (l *Ledger) imageUserOn(n *Node, id string) string {
	if name, _ := l.firstUser(n, id, nil); name != "" {
		return name + " on host " + n.Name
	}
	return ""
}

// firstUser returns the name and the owner of a container on the node that uses the image, or "".
func (l *Ledger) firstUser(n *Node, id string, ignored map[string]bool) (first, owner string) {
	for _, p := range n.held { // map order is random: take the first by name
		if p.UsesImage(id) && !ignored[p.Container] && (first == "" || p.Name < first) {
			first, owner = p.Name, p.Owner
		}
	}
	if first == "" {
		first, owner = l.packed.findImageUser(n.Node, id, ignored)
	}
	for i := range n.Observed.Containers {
		if o := &n.Observed.Containers[i]; first == "" && o.ImageID == id && !ignored[o.ID] {
			first = o.Name
		}
	}
	if first == "" && l.holders[id][n.Node] {
		if p := l.CopyOnImage(n.Node, id); p != nil && p.Backup == nil {
			return p.Name + "'s standby", p.Owner
		} else if p != nil {
			return p.Name + "'s backup", p.Owner
		}
	}
	return first, owner
}

// ImageUsers counts the containers that were made from each image, by image ID. It counts only
// containers of owners for which sees returns true. A container that the cluster did not create
// has the owner "".
func (l *Ledger) ImageUsers(sees func(owner string) bool) map[string]int {
	users := map[string]int{}
	for use, n := range l.dormantImages() {
		if sees(use.owner) {
			users[use.image] += n
		}
	}
	for _, p := range l.placements {
		if p.IsDormant() {
			continue
		}
		if p.ImageID != "" && sees(p.Owner) {
			users[p.ImageID]++
		}
		if code := p.Code(); code != nil && code.ImageID != p.ImageID && sees(p.Owner) {
			users[code.ImageID]++
		}
	}
	for _, n := range l.nodes {
		for i := range n.Observed.Containers {
			if id := n.Observed.Containers[i].ImageID; id != "" && sees("") {
				users[id]++
			}
		}
	}
	return users
}
