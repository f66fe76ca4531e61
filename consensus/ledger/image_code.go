package ledger

import (
	"crypto/sha256"
	"fmt"
	"regexp"
	"strings"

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
