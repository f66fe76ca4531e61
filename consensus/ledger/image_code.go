package ledger

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"ddocker/protocol"
)

var (
	codeName = regexp.MustCompile(`^code\.ddocker/[a-z0-9-]+:[0-9a-f]{16}$`)
	baseName = regexp.MustCompile(`^code\.ddocker/archive/base:[0-9a-f]{16}$`)
	longID   = regexp.MustCompile(`^sha256:[0-9a-f]{12,64}$`)
	nameWord = regexp.MustCompile(`[a-z0-9]+`)
)

// CodeName returns the name of the owner's image that has a submitted directory. Content is a text that
// identifies the image. Any user may give an image any free name, so a name that another one has is passed over.
func (l *Ledger) CodeName(owner, content string) string {
	words := strings.Join(nameWord.FindAllString(strings.ToLower(owner), -1), "-")
	if words == "" || len(words) > 64 {
		words = "user"
	}
	for try := 0; ; try++ {
		sum := sha256.Sum256(fmt.Appendf(nil, "%q %q %d", owner, content, try))
		name := protocol.CodePrefix + fmt.Sprintf("%s:%x", words, sum[:8])
		if archived := l.FindArchivedCode(name); len(archived) > 0 && archived[0].Owner != owner {
			continue
		}
		if i := l.images[name]; i == nil || i.Owner == owner && i.ID != "" {
			return name
		}
	}
}

// IsCodeName reports whether a name has the form of [Ledger.CodeName].
func IsCodeName(name string) bool { return codeName.MatchString(name) }

// CodeLayers returns those layers of a code image that have the submitted directory, the whole one first.
func (i *Image) CodeLayers() []Layer {
	count := 1
	if i.HasChanges {
		count = 2
	}
	return i.Layers[max(0, len(i.Layers)-count):]
}

// BaseName returns the name that keeps the image of an [Archived.Base] in its engines. The name has no owner, and is not shared.
func (l *Ledger) BaseName(id string) string {
	for try := 0; ; try++ {
		sum := sha256.Sum256(fmt.Appendf(nil, "%s %d", id, try))
		name := protocol.CodePrefix + fmt.Sprintf("archive/base:%x", sum[:8])
		if i := l.images[name]; i == nil || i.ID == id {
			return name
		}
	}
}

// IsBaseName reports whether a name has the form of [Ledger.BaseName].
func IsBaseName(name string) bool { return baseName.MatchString(name) }

// KeepsBase reports whether a node has an image, and the image has a name.
func (l *Ledger) KeepsBase(node, id string) bool { return l.holders[id][node] && len(l.named[id]) > 0 }

// ImagesWithLayer returns the IDs of the named images that have the layer with this chain ID, the smallest first.
func (l *Ledger) ImagesWithLayer(chain string) (ids []string) {
	all := l.Images()
	slices.SortStableFunc(all, func(a, b *Image) int { return cmp.Compare(a.Size(), b.Size()) })
	for _, i := range all {
		if slices.ContainsFunc(i.Layers, func(layer Layer) bool { return layer.Chain == chain }) {
			ids = append(ids, i.ID)
		}
	}
	return ids
}

// HasArchivedCode reports whether the member's host can make its image again from the archive.
func (p *Placement) HasArchivedCode() bool {
	return p.Archive != nil && p.Archive.Base != "" && p.Archive.Base != p.ImageID
}

// MembersWithCode returns the members that were made of a code image, given its name or at least twelve digits of its ID. Those
// that have never changed their owner come first.
func (l *Ledger) MembersWithCode(ref string) []*Placement {
	key, prefix := ref, "sha256:"+strings.TrimPrefix(ref, "sha256:")
	if longID.MatchString(prefix) {
		key = Short(ref)
	} else if !IsCodeName(ref) {
		return nil
	}

	members := slices.DeleteFunc(l.unpackedAnd(term{termCode, key}), func(p *Placement) bool {
		isMeant := p.Image == ref || strings.HasPrefix(p.ImageID, prefix)
		return !isMeant || p.Job == nil || !IsCodeName(p.Image)
	})
	slices.SortFunc(members, byClaimToCode)
	return members
}

func byClaimToCode(a, b *Placement) int {
	return cmp.Or(a.Given.Compare(b.Given), cmp.Compare(a.ID, b.ID))
}

// ArchivedWithCode returns those of [Ledger.MembersWithCode] that are archived.
func (l *Ledger) ArchivedWithCode(ref string) []*Placement {
	return slices.DeleteFunc(l.MembersWithCode(ref), func(p *Placement) bool { return !p.HasArchivedCode() })
}

// FindArchivedCode is [Ledger.ArchivedWithCode] for an image that has left the cluster. It returns nil for any other.
func (l *Ledger) FindArchivedCode(ref string) []*Placement {
	if l.images[ref] != nil {
		return nil
	}
	return slices.DeleteFunc(l.ArchivedWithCode(ref), func(p *Placement) bool { return l.images[p.Image] != nil })
}

// ArchivedCode describes a code image that has left the cluster, as it would return.
type ArchivedCode struct {
	Name, ID, Owner string
	Size            int64
	Created         time.Time // of its oldest member
	Nodes           []string  // whose archives have it
}

// ListArchivedCode returns all images that [Ledger.FindArchivedCode] finds, in no order. It decodes all dormant members.
func (l *Ledger) ListArchivedCode() []*ArchivedCode {
	byName, firstMember := map[string]*ArchivedCode{}, map[string]*Placement{}
	add := func(p *Placement) {
		if !p.HasArchivedCode() || l.images[p.Image] != nil {
			return
		}

		code := byName[p.Image]
		if code == nil {
			code = &ArchivedCode{Name: p.Image, Created: p.Created}
			byName[p.Image] = code
		}
		if first := firstMember[p.Image]; first == nil || byClaimToCode(p, first) < 0 {
			firstMember[p.Image] = &Placement{ID: p.ID, Given: p.Given}
			code.ID, code.Owner = p.ImageID, p.Owner
		}

		code.Size = max(code.Size, p.Archive.ImageSize)
		if p.Created.Before(code.Created) {
			code.Created = p.Created
		}
		if !slices.Contains(code.Nodes, p.Node) {
			code.Nodes = append(code.Nodes, p.Node)
		}
	}

	for _, p := range l.placements {
		add(p)
	}
	for m := range l.packed.on("") {
		add(m.decode())
	}
	return slices.Collect(maps.Values(byName))
}

// takesArchivedName reports whether an image would get the name of other, archived code. A retry with new code would build on it.
func (l *Ledger) takesArchivedName(i *Image) bool {
	members := l.FindArchivedCode(i.Name)
	return len(members) > 0 && !slices.ContainsFunc(members, func(p *Placement) bool { return p.ImageID == i.ID })
}

// nameArchivedUser is nameImageUser for the members that have the image in their archives.
func (l *Ledger) nameArchivedUser(id string, ignored map[string]bool) Phrase {
	for _, p := range l.ArchivedWithCode(id) {
		if !ignored[p.Container] {
			return NameContainer("container "+p.Name+" on host "+l.NodeName(p.Node), p.Owner)
		}
	}
	return Phrase{}
}

// isKeptForArchived reports whether archived members keep their code from a removal. They let it expire if it can come back as it is.
func (l *Ledger) isKeptForArchived(i *Image, isExpiry bool) bool {
	members := l.ArchivedWithCode(i.ID)
	if len(members) == 0 {
		return false
	}

	// Restored code is private to its first member's owner. Level 32 has shared the older code of admins unasked.
	isShared := i.Shared && l.RoleOf(i.Owner) != Admin
	isOthers := i.Owner != "" && i.Owner != members[0].Owner
	// The code's image may be the last with the layers of a base that a host has lost.
	lacksBase := slices.ContainsFunc(members, func(p *Placement) bool { return !l.KeepsBase(p.Node, p.Archive.Base) })
	return !isExpiry || isShared || isOthers || lacksBase
}

// CodeUses returns the IDs of the images that containers, lost containers and backups need. Each has the leader's time when
// a container that exists was last given the image, or the zero time.
func (l *Ledger) CodeUses() map[string]time.Time {
	uses := map[string]time.Time{}
	use := func(id string, at time.Time) {
		if !at.Before(uses[id]) {
			uses[id] = at
		}
	}
	useAll := func(p *Placement) {
		var made time.Time
		if p.IsMade() {
			made = p.Created
		}
		if m := p.Migrated; m != nil && m.Why == "" { // code that was restored for a move awaits nothing else
			made = m.At
		}
		use(p.ImageID, made)
		if p.Archive != nil {
			use(p.Archive.Base, made)
		}
		if code := p.Code(); code != nil {
			use(code.ImageID, code.Given)
		}
		if named := l.images[p.Image]; named != nil { // a recreated container may have an image of its own files
			use(named.ID, made)
		}
		for _, id := range p.Mounted {
			use(id, made)
		}
	}
	for _, p := range l.placements {
		if !p.IsDormant() {
			useAll(p)
		}
	}
	for needed := range l.dormantImages() {
		use(needed.image, time.Time{})
	}
	for i := range l.lost {
		if !l.lost[i].Quiet {
			useAll(&l.lost[i].Placement)
		}
	}
	for p := range l.CopiedOrLost() {
		for _, c := range slices.DeleteFunc(p.Copying().Points(), l.isAbsent) {
			useAll(p)
			use(c.Image, time.Time{})
		}
	}
	for _, n := range l.nodes {
		for i := range n.Observed.Containers {
			use(n.Observed.Containers[i].ImageID, time.Time{})
		}
	}
	return uses
}
