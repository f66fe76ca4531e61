package images

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"net/http"
	"regexp"
	"strings"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// An environment is an ordinary image. The client installs its packages in a container, whose host then adds them to the base.
// For an update, that container is one of an earlier environment, and only its changes are added.

// nameWord matches the parts of a user's name that an image's name can have.
var nameWord = regexp.MustCompile(`[a-z0-9]{1,32}`)

// findEnvironment answers with the caller's environment for a base and the digest of some packages.
func (a *Images) findEnvironment(w http.ResponseWriter, c *fleet.Call) error {
	ref, digest := c.URL.Query().Get("fromImage"), c.URL.Query().Get("digest")
	if !wire.Reference.MatchString(ref) || !wire.ImageID.MatchString(digest) {
		return wire.Invalid("an environment needs the name of an image, and the SHA-256 digest of its packages")
	}

	ref = a.ResolveHostPrefix(c, ref)
	if err := a.CheckImage(c, ref); err != nil {
		return err
	}
	base, err := a.FindPublished(c.Context(), ref)
	if err != nil {
		return err
	}

	found := a.chooseEnvironment(c.Context(), a.Who(c).Name, base.ID, digest)
	if !found.Exists { // this replica may be behind, and an installation takes minutes
		if err := a.Cfg.Log.Read(c.Context()); err != nil {
			return err
		}
		found = a.chooseEnvironment(c.Context(), a.Who(c).Name, base.ID, digest)
	}

	// An installer starts soonest where its image is.
	found.BaseID = base.ID
	for _, held := range a.allCopies(ledger.FoundImage{ID: cmp.Or(a.findID(found.Name), base.ID)}) {
		if a.Hosts.Answers(held.ID) {
			found.Hosts = append(found.Hosts, held.Name)
		}
	}
	wire.Reply(w, http.StatusOK, found)
	return nil
}

// findID returns the ID of the image with a name, or "".
func (a *Images) findID(name string) string {
	return ledger.See(a.Cfg.Log, func(l *ledger.Ledger) string { return cmp.Or(l.Image(name), &ledger.Image{}).ID })
}

// chooseEnvironment passes over a name that another user has taken, whose image could have anything in it. It also passes over
// an image that is only on hosts which do not answer, so that a dead host holds up no job.
func (a *Images) chooseEnvironment(ctx context.Context, user, baseID, digest string) protocol.Environment {
	repository := "user"
	if words := nameWord.FindAllString(strings.ToLower(user), 4); len(words) > 0 {
		repository = strings.Join(words, "-")
	}

	for try := 0; ; try++ {
		sum := sha256.Sum256(fmt.Appendf(nil, "%q %s %s %d", user, baseID, digest, try))
		name := fmt.Sprintf("%s%s:%x", protocol.PackagesPrefix, repository, sum[:8])

		i := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) *ledger.Image { return l.Image(name) })
		if i == nil {
			return protocol.Environment{Name: name}
		}
		if i.Owner != user || i.ID == "" {
			continue
		}
		if _, err := a.Copies(ctx, ledger.FoundImage{ID: i.ID, Name: name}, name); err == nil {
			return protocol.Environment{Name: name, Exists: true}
		}
	}
}
