package images

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"slices"
	"strings"
	"sync"
	"time"

	named "github.com/distribution/reference"
	"github.com/docker/docker/api/types/registry"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

// The cluster has one copy of an image, whoever has pulled it. So its registry decides who else may read it: everybody if it
// answers without a login, and otherwise each user with whose login it answers.

// loginHintLife is how long the agent remembers that a registry has not given an image without a login.
const loginHintLife = time.Minute

// hasLogin reports whether a request may have credentials for a registry. Without a login, clients send an empty object.
func hasLogin(c *fleet.Call) bool {
	if c.Row.Path == wire.PathBuild { // its logins are in another header, or in its session
		return true
	}
	header := c.Header.Get(registry.AuthHeader)
	if header == "" {
		return false
	}

	var login registry.AuthConfig
	text, err := base64.RawURLEncoding.DecodeString(strings.TrimRight(header, "="))
	if err != nil || json.Unmarshal(text, &login) != nil {
		return true
	}
	return login != registry.AuthConfig{ServerAddress: login.ServerAddress}
}

// isOffered reports whether the registry of a name or a digest gives the image to a login, which may be "".
func (a *Images) isOffered(ctx context.Context, ref, login string) bool {
	_, err := a.askRegistry(ctx, ref, login)
	return err == nil
}

// needsNoLogin reports whether anybody can pull what the call has pulled.
func (a *Images) needsNoLogin(ctx context.Context, c *fleet.Call, ref string) bool {
	return !hasLogin(c) || a.isOffered(ctx, ref, "")
}

// notePublic records an image that the call has pulled as everybody's, if it is. After a failure, its next user finds that out.
func (a *Images) notePublic(ctx context.Context, c *fleet.Call, name, id string) {
	if a.needsNoLogin(ctx, c, name) {
		a.markPublic(ctx, id)
	}
}

// markPublic reports whether the ledger has recorded that.
func (a *Images) markPublic(ctx context.Context, id string) bool {
	_, err := a.Decide(ctx, ledger.Command{RecordImage: &ledger.RecordImage{ID: id, Public: true}})
	if err != nil {
		a.Log.Warn("cannot record that an image needs no login", "image", ledger.Short(id), "err", err)
	}
	return err == nil
}

// proveAccess lets the caller pull a name that the cluster has. If the image is another user's, the registry must give it to the caller too.
func (a *Images) proveAccess(c *fleet.Call, ref named.NamedTagged, found ledger.FoundImage) error {
	isSeen := !a.hidesName(c, found)
	if isSeen && a.readsID(c, found.ID) {
		return nil
	}

	ctx := c.Context()
	if a.origin(ctx, ref, found).registry && a.isOffered(ctx, found.Name, c.Header.Get(registry.AuthHeader)) {
		record := ledger.RecordImage{ID: found.ID, User: c.Caller.Name, Public: a.needsNoLogin(ctx, c, found.Name)}
		_, err := a.Decide(ctx, ledger.Command{RecordImage: &record})
		return err
	}
	if !isSeen {
		return takenByStranger(found.Name)
	}
	return a.checkContents(c, found.Name, a.findContents(c, found.Name, found))
}

// refusePrivate reconsiders the refusal of an image, which may be nil, if the image is from a registry. It returns nil if that needs
// no login. For a reference that the caller can pull, it returns the refusal that makes clients do so.
func (a *Images) refusePrivate(c *fleet.Call, ref string, found ledger.FoundImage, refusal error) error {
	if refusal == nil {
		return nil
	}

	sources := a.listSources(c.Context(), ref, found)
	if _, isAsked := a.PullHints.Get("login " + found.ID); !isAsked && len(sources) > 0 {
		if a.openIfPublic(c.Context(), found.ID, sources) {
			return nil
		}
		a.PullHints.Put("login "+found.ID, "", loginHintLife)
	}

	canPull := slices.Contains(sources, found.Name) || slices.Contains(sources, ref)
	if !canPull || found.Name != "" && found.Node != "" || wire.IsUnknown(refusal) {
		return refusal
	}
	return ledger.Refuse(ledger.Unknown, ledger.Sentencef("%s: pull it with your own login (%s)", ledger.NoImage(ref).Message, wire.SentenceOf(refusal)))
}

// surveyLife is how long [Images.findPublicPulls] remembers that it has asked about an image.
const surveyLife = 24 * time.Hour

// findPublicPulls asks the registries about this node's pulled images that the caller may not read. The ledger does not know whether
// pulls from before level 36 needed a login, and BuildKit gets its policy before a build names its bases.
func (a *Images) findPublicPulls(c *fleet.Call) {
	var asking sync.WaitGroup
	for _, h := range a.listHiddenHoldings(c, a.Cfg.Self) {
		sources := a.listPulledNames(h.ID)
		if _, isAsked := a.PullHints.Get("survey " + h.ID); isAsked || len(sources) == 0 {
			continue
		}

		asking.Go(func() {
			if !a.openIfPublic(c.Context(), h.ID, sources) && c.Context().Err() == nil {
				a.PullHints.Put("survey "+h.ID, "", surveyLife)
			}
		})
	}
	asking.Wait()
}

// openIfPublic reports whether a registry gives an image without a login, and the ledger has recorded that.
func (a *Images) openIfPublic(ctx context.Context, id string, sources []string) bool {
	isOpen := func(source string) bool { return a.isOffered(ctx, source, "") }
	return slices.ContainsFunc(sources[:min(len(sources), maxSources)], isOpen) && a.markPublic(ctx, id)
}

// maxSources is how many names of one image are looked up in registries.
const maxSources = 3

// listSources returns the names, or the digest, by which an image was pulled or pushed. That of the reference comes first.
func (a *Images) listSources(ctx context.Context, ref string, found ledger.FoundImage) (sources []string) {
	if parsed, err := named.ParseNormalizedNamed(ref); err == nil {
		if _, hasDigest := parsed.(named.Digested); hasDigest {
			return []string{ref}
		}
		// The ledger lacks the mark if the pull's agent has crashed.
		if found.Name != "" && found.Node == "" && a.origin(ctx, parsed, found).registry {
			sources = append(sources, found.Name)
		}
	}

	return append(sources, slices.DeleteFunc(a.listPulledNames(found.ID), func(name string) bool { return name == found.Name })...)
}

// listPulledNames returns the names of an image that the ledger knows to be a registry's.
func (a *Images) listPulledNames(id string) []string {
	return ledger.See(a.Cfg.Log, func(l *ledger.Ledger) []string {
		return slices.DeleteFunc(slices.Clone(l.ImageNames(id)), func(name string) bool { return !l.Image(name).Registry })
	})
}
