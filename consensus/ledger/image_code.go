package ledger

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"ddocker/protocol"
)

var (
	codeName = regexp.MustCompile(`^code\.ddocker/[a-z0-9-]+:[0-9a-f]{16}$`)
	baseName = regexp.MustCompile(`^code\.ddocker/archive/base:[0-9a-f]{16}$`)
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
		if i := l.images[name]; i == nil || i.Owner == owner && i.ID != "" {
			return name
		}
	}
}

// IsCodeName reports whether a name has the form of [Ledger.CodeName].
func IsCodeName(name string) bool { return codeName.MatchString(name) }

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
func (p *Placement) HasArchivedCode() bool { return p.Archive != nil && p.Archive.Base != p.ImageID }

// MemberWithCodeOn returns a member on the node that was made of the code image with this ID, or nil. Dormant members come last.
func (l *Ledger) MemberWithCodeOn(node, id string) *Placement {
	for _, p := range slices.Concat(l.Live(node), sortByID(l.unpackedDormant(node)), l.packed.list(term{termCode, id})) {
		if p.Node == node && p.Job != nil && p.ImageID == id && IsCodeName(p.Image) {
			return p
		}
	}
	return nil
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
