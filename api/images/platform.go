package images

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"

	"github.com/containerd/platforms"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

// A name means one image in the cluster, and so one platform. An engine with containerd's store keeps further
// platforms under the name, in the index that it has pulled. These variants stay on that host until a
// container needs one.

// Variant is the image that a name has for one platform, and a host that has it.
type Variant struct{ ID, Node string }

// FindVariant asks all hosts with the image whether they have it for the wanted platform.
func (a *Images) FindVariant(ctx context.Context, found ledger.FoundImage, wanted platforms.Platform) (_ Variant, ok bool) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	list := a.allCopies(found)
	answers := make(chan Variant, len(list))
	for _, c := range list {
		go func() { answers <- a.variantOn(ctx, c, wanted) }()
	}
	for range list {
		if v := <-answers; v.Node != "" {
			return v, true
		}
	}
	return Variant{}, false
}

// variantOn returns the variant that one host has, or an empty one.
func (a *Images) variantOn(ctx context.Context, c imageCopy, wanted platforms.Platform) Variant {
	if a.awaitEngine(ctx, c.ID) != nil {
		return Variant{}
	}
	defer a.Hosts.AwaitConnecting(ctx, c.ID)()
	ctx, cancel := context.WithTimeout(ctx, StallLimit)
	defer cancel()
	said, _ := a.Hosts.Do(ctx, http.MethodGet, c.ID, "/images/"+c.Ref+"/json", url.Values{"platform": {string(wire.Raw(wanted))}})
	var image struct{ ID string }
	// The classic store ignores the parameter.
	if is := PlatformOf(said); is.Architecture == "" || !PlatformSuits(is, wanted) || json.Unmarshal(said, &image) != nil {
		return Variant{}
	}
	return Variant{image.ID, c.ID}
}

// hasPlatform reports whether the cluster has the image for the platform of a pull. A pull that names none
// asks for that of any host.
func (a *Images) hasPlatform(c *fleet.Call, found ledger.FoundImage) bool {
	asked := []string{c.URL.Query().Get("platform")}
	if asked[0] == "" {
		asked = slices.Compact(slices.Sorted(maps.Values(a.Hosts.Machines(c.Context()))))
	}
	wanted, _ := platforms.ParseAll(asked) // the pull has checked its own
	if len(wanted) == 0 || platforms.Any(wanted...).Match(PlatformOf(a.InspectImage(c.Context(), found.Name))) {
		return true
	}
	return slices.ContainsFunc(wanted, func(p platforms.Platform) bool {
		_, ok := a.FindVariant(c.Context(), found, p)
		return ok
	})
}

// samePlatform returns an error if the client asks for a platform for which the cluster lacks the image, or if no
// host with the image answers.
func (a *Images) samePlatform(c *fleet.Call, found ledger.FoundImage) error {
	_, err := a.Copies(c.Context(), found, found.Name)
	asked := c.URL.Query().Get("platform")
	if err != nil || asked == "" || a.hasPlatform(c, found) {
		return err
	}
	is := PlatformOf(a.InspectImage(c.Context(), found.Name))
	return &ledger.Refusal{Code: ledger.Conflict, Message: fmt.Sprintf(
		`image %s already exists for %s, not for %s: if no registry has that image, save it under another name with "ddocker tag"; `+
			`then run "ddocker rmi %s" and pull again`, found.Name, platforms.Format(is), asked, found.Name)}
}

// PlatformSuits reports whether an image for one platform can be used where another is wanted. An unknown
// platform suits. Finer differences are left to the engine.
func PlatformSuits(is, wanted platforms.Platform) bool {
	return is.Architecture == "" || is.OS == wanted.OS && is.Architecture == wanted.Architecture || platforms.Only(wanted).Match(is)
}

// PlatformOf returns the platform from an engine's description of an image.
func PlatformOf(said []byte) (is platforms.Platform) {
	var image struct{ Os, Architecture, Variant string }
	if json.Unmarshal(said, &image) == nil && image.Architecture != "" {
		is = platforms.Normalize(platforms.Platform{OS: image.Os, Architecture: image.Architecture, Variant: image.Variant})
	}
	return is
}
