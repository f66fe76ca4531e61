package ledger

import (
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
		useAll(p)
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
