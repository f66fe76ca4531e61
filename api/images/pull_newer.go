package images

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	named "github.com/distribution/reference"
	"github.com/docker/docker/api/types/registry"
	"github.com/docker/docker/pkg/jsonmessage"
	"github.com/opencontainers/go-digest"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

// registryPatience is how long a registry may take to say which image has a name.
const registryPatience = 20 * time.Second

// pullNewer lets this node's engine pull the name from its registry if the registry has another image
// than the cluster. It asks the registry only if the image was pulled from there or pushed there, or
// if the name includes a registry and the image was not made in the cluster. So a stranger's image
// with the same name never replaces an image that was made here.
// If done is false, the caller uses the cluster's image. Why then says why that image may not be the
// newest, or is "".
func (a *Images) pullNewer(c *fleet.Call, ref named.NamedTagged, found ledger.FoundImage, out *wire.Messages) (done bool, why string, err error) {
	from := a.origin(c.Context(), ref, found)
	if !from.registry {
		return false, "", nil
	}
	owner, mine := a.movable(c, found.Name)
	switch {
	case !mine && owner == "":
		return false, "it has no owner, and only admins may replace it", nil
	case !mine:
		return false, a.Tell(c, ledger.Sentencef("it belongs to %s, and only %s and admins may replace it", ledger.NameUser(owner), ledger.NameUser(owner))), nil
	}
	newest, err := a.askRegistry(c.Context(), found.Name, c.Header.Get(registry.AuthHeader))
	var refused *wire.StatusError
	switch {
	case c.Context().Err() != nil:
		return false, "", c.Context().Err()
	case errors.As(err, &refused) && refused.Status == http.StatusNotFound:
		return false, "its registry does not have it", nil
	case err != nil && !CredentialError.MatchString(err.Error()):
		return false, "its registry did not provide it: " + err.Error(), nil
	case err != nil || !slices.Contains(from.digests, newest):
	case a.hasPlatform(c, found):
		return false, "", nil
	case from.index != "" && from.index != a.Cfg.Self && !c.HandedOver && !out.Begun:
		a.HandOver(out.W, c, from.index) // there the platform joins the others; here it would take the name from them
		return true, "", nil
	}
	return true, "", a.pullOver(c, found, owner, out) // with wrong credentials the engine reports the error in its own words
}

// CredentialError matches the errors of registries and engines about wrong or missing credentials. It
// must not match "unauthenticated pull rate limit".
var CredentialError = regexp.MustCompile(`(?i)unauthori[sz]ed|\bauthenticat|denied|forbidden|basic auth|docker login`)

// movable reports whether the caller may give the name to another image. If so, owner is the name's
// owner afterwards; if not, its present owner.
func (a *Images) movable(c *fleet.Call, name string) (owner string, may bool) {
	who := a.Who(c)
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		if i := l.Image(name); i != nil {
			owner = i.Owner
		}
	})
	if owner == "" && who.Admin() {
		return who.Name, true
	}
	return owner, who.Admin() || owner == who.Name && owner != ""
}

// origin says what a registry has to do with an image.
type origin struct {
	registry bool     // the image was pulled by its name, or pushed
	digests  []string // the image's digests in the repository, as engines know them
	index    string   // a node that has the image in an index of platforms: this one if possible
}

// The media types of an index, in OCI's form and in Docker's.
const (
	typeIndex = "application/vnd.oci.image.index.v1+json"
	typeList  = "application/vnd.docker.distribution.manifest.list.v2+json"
)

// dockerHub is the registry of names that do not include one.
const dockerHub = "docker.io"

// originVersion is the first API version in which engines with a containerd store say which digests a
// registry knows. Such engines give every name a digest.
const originVersion = "1.53"

// origin asks the engines that have the image where it comes from.
func (a *Images) origin(ctx context.Context, ref named.Named, found ledger.FoundImage) (from origin) {
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		i := l.Image(found.Name)
		from.registry = i != nil && i.ID == found.ID && (i.Registry || i.Owner == "" && named.Domain(ref) != dockerHub)
	})
	for _, one := range a.Hosts.Each(ctx, "/v"+originVersion+"/images/"+found.ID+"/json", nil) {
		var is struct {
			RepoDigests []string
			Descriptor  *struct{ MediaType string } // only set by a containerd store
			Identity    struct{ Pull []struct{ Repository string } }
		}
		if one.Err != nil || json.Unmarshal(one.Body, &is) != nil {
			continue
		}
		isIndex := is.Descriptor != nil && (is.Descriptor.MediaType == typeIndex || is.Descriptor.MediaType == typeList)
		if isIndex && from.index != a.Cfg.Self {
			from.index = one.ID
		}
		for _, text := range is.RepoDigests {
			d, err := named.ParseNormalizedNamed(text)
			if digested, ok := d.(named.Digested); err == nil && ok && d.Name() == ref.Name() {
				from.digests = append(from.digests, digested.Digest().String())
				from.registry = from.registry || is.Descriptor == nil
			}
		}
		for _, p := range is.Identity.Pull {
			from.registry = from.registry || p.Repository == ref.Name()
		}
	}
	return from
}

// notePushed records in the ledger that the registry has these images. The host that pushed them may
// forget it together with its copy.
func (a *Images) notePushed(ctx context.Context, repo named.Named, images []ledger.FoundImage) {
	ctx, cancel := publishing(ctx)
	defer cancel()
	for _, f := range images {
		i := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) *ledger.Image { return l.Image(f.Name) })
		if i == nil || i.ID != f.ID || i.Registry || !a.origin(ctx, repo, f).registry {
			continue
		}
		known := ledger.Image{Name: i.Name, ID: i.ID, Owner: i.Owner, Registry: true}
		if _, err := a.Decide(ctx, ledger.Command{NameImage: &ledger.NameImage{Image: known}}); err != nil {
			a.Log.Debug("cannot record that the image was pushed", "image", i.Name, "err", err)
		}
	}
}

// askRegistry returns the digest that the name has in its registry. This node's engine asks for it, with a client's login or with "".
func (a *Images) askRegistry(ctx context.Context, name, login string) (string, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, registryPatience, fmt.Errorf("no answer within %s", registryPatience))
	defer cancel()
	u := url.URL{Scheme: "http", Host: "ddocker", Path: "/distribution/" + name + "/json"}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, u.String(), nil)
	if err != nil {
		return "", err
	}
	if login != "" {
		req.Header.Set(registry.AuthHeader, login)
	}
	resp, err := a.Local.Open(req, "")
	if err != nil {
		return "", cmp.Or(context.Cause(ctx), err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return "", wire.ReadError(resp)
	}
	var is struct {
		Descriptor struct{ Digest digest.Digest }
	}
	if err := json.NewDecoder(resp.Body).Decode(&is); err != nil {
		return "", fmt.Errorf("read its answer: %w", err)
	}
	return is.Descriptor.Digest.String(), nil
}

// pullOver lets this node's engine pull a name that the cluster has for another image, and then moves
// the name in the cluster. This also happens if the client does not wait for the end of the pull.
func (a *Images) pullOver(c *fleet.Call, found ledger.FoundImage, owner string, out *wire.Messages) error {
	had := a.hasNamed(c.Context(), a.Cfg.Self, found)
	before, _, _, _ := a.Cfg.Engine.ImageLayers(c.Context(), found.Name) // "" if the engine does not have the name
	pulled := a.relay(c, c.URL.Query(), http.NoBody, out, func(m jsonmessage.JSONMessage) bool {
		return strings.HasPrefix(m.Status, "Status: ") // hide the engine's result: it is about this host only
	})
	ctx, cancel := publishing(c.Context())
	defer cancel()
	now, _, _, err := a.Cfg.Engine.ImageLayers(ctx, found.Name)
	if pulled != nil && (err != nil || now == before) {
		return pulled
	}
	if err == nil {
		err = a.Cfg.Images.MoveName(ctx, ledger.Image{ID: now, Name: found.Name, Owner: owner, Registry: true})
	}
	if ledger.RefusalIn(err) != nil && now != before {
		err = errors.Join(err, a.untagHere(ctx, found.Name, now))
	}
	if err != nil {
		return err
	}
	a.notePublic(ctx, c, found.Name, a.Cfg.ClusterImage(ctx, now))
	a.follow(ctx)
	means, _ := a.imageInLedger(found.Name)
	if had && means.ID == found.ID {
		out.Status("", "Status: Image is up to date for %s", found.Name)
	} else {
		out.Status("", "Status: Downloaded newer image for %s", found.Name)
	}
	return pulled
}

// follow waits until all hosts that answer know the current ledger and their engines agree with it.
// Then a name means the same image on every host.
func (a *Images) follow(ctx context.Context) {
	var nodes []string
	for _, one := range a.Hosts.All() {
		nodes = append(nodes, one.ID)
	}
	index := ledger.See(a.Cfg.Log, (*ledger.Ledger).Index)
	a.Settle(ctx, nodes, index)
}
