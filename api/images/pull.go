package images

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/containerd/platforms"
	named "github.com/distribution/reference"
	"github.com/docker/docker/pkg/streamformatter"
	"github.com/opencontainers/go-digest"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/disk"
	"ddocker/machine/image"
)

// createImage pulls or imports an image, depending on the query.
func (a *Images) createImage(w http.ResponseWriter, c *fleet.Call) error {
	c = c.WithoutForm()
	query := c.URL.Query()
	switch {
	case query.Get("fromImage") != "":
		return a.pull(w, c)
	case query.Get("fromSrc") != "":
		return a.importImage(w, c)
	default:
		return a.hereAwake(w, c)
	}
}

// hereAwake passes the request to this node's engine if the engine answers.
func (a *Images) hereAwake(w http.ResponseWriter, c *fleet.Call) error {
	if err := a.awaitEngine(c.Context(), a.Cfg.Self); err != nil {
		return err
	}
	a.Here(w, c)
	return nil
}

// pull pulls an image. If the cluster has an image with the name, it is copied from a host that has
// it, unless the registry has a newer one. Otherwise this node's engine pulls it from the registry.
func (a *Images) pull(w http.ResponseWriter, c *fleet.Call) error {
	query := c.URL.Query()
	ref, err := pullReference(query.Get("fromImage"), query.Get("tag"))
	if asked := query.Get("platform"); err == nil && asked != "" {
		_, err = platforms.Parse(asked)
	}
	if err != nil {
		return wire.Refusef(http.StatusBadRequest, "%s", err)
	}
	tagged, ok := ref.(named.NamedTagged)
	if digested, ok := ref.(named.Canonical); ok {
		return a.pullDigest(w, c, digested)
	}
	if !ok {
		return a.pullAll(w, c, ref)
	}
	out := &wire.Messages{W: w}
	if err := a.pullName(c, tagged, out); err != nil {
		out.Fail(err)
	}
	return nil
}

// pullReference reads a name as the engine does: tag may be a digest, and an empty tag means all tags.
func pullReference(name, tag string) (named.Named, error) {
	ref, err := named.ParseNormalizedNamed(strings.TrimSuffix(name, ":"))
	if err != nil || tag == "" {
		return ref, err
	}
	if d, err := digest.Parse(tag); err == nil {
		return named.WithDigest(named.TrimNamed(ref), d)
	}
	return named.WithTag(ref, tag)
}

// pullName pulls one name. If another node is making the image at the moment, it waits for that.
func (a *Images) pullName(c *fleet.Call, ref named.NamedTagged, out *wire.Messages) error {
	name := named.FamiliarString(ref)
	if err := a.awaitEngine(c.Context(), a.pullTarget(name)); err != nil {
		return err
	}
	for {
		found, err := a.FindPublished(c.Context(), name)
		var taken *ledger.Refusal
		switch {
		case err == nil && found.Name != "":
			if err := a.proveAccess(c, ref, found); err != nil {
				return err
			}
			return a.notePulled(name, a.pullKnown(c, ref, found, out))
		case err != nil && (!errors.As(err, &taken) || taken.Code != ledger.Unknown):
			return err
		}
		claimed, err := a.pullUpstream(c, name, out)
		if claimed {
			return a.notePulled(name, err)
		}
		if !errors.As(err, &taken) || taken.Code != ledger.Conflict {
			return err
		}
		if err := a.awaitClaim(c.Context(), ref, out); err != nil {
			return err
		}
	}
}

// pullTarget returns the node to which a pull of the name copies the image: the host that a create has
// chosen for it, or this node.
func (a *Images) pullTarget(name string) string {
	if asked, _ := a.PullHints.Get(PullKey(name)); asked != "" && (a.Hosts.Answers(asked) || a.patienceLeft(asked, time.Now()) > 0) {
		return asked
	}
	return a.Cfg.Self
}

// notePulled remembers a successful pull. It returns err.
func (a *Images) notePulled(name string, err error) error {
	if err == nil {
		a.PullHints.Put(PulledKey(name), "", PullHintLife)
	}
	return err
}

// pullKnown pulls a name that the cluster has. It takes a newer image from the registry if there is
// one, or else copies the cluster's image to the target of the pull. If the target has the image by
// that name already, the pull works without a leader.
func (a *Images) pullKnown(c *fleet.Call, ref named.NamedTagged, found ledger.FoundImage, out *wire.Messages) error {
	node, why := a.pullTarget(found.Name), ""
	told, _ := a.PullHints.Take(PullKey(found.Name))
	if told == "" || a.hasNamed(c.Context(), node, found) {
		done, kept, err := a.pullNewer(c, ref, found, out)
		if done || err != nil {
			return err
		}
		why = kept
	}
	if err := a.samePlatform(c, found); err != nil {
		return err
	}
	out.Status(ref.Tag(), "Pulling from %s", named.Path(ref))
	end := "Status: Image is up to date for " + found.Name
	if !a.hasNamed(c.Context(), node, found) {
		end = "Status: Downloaded newer image for " + found.Name
		bars := streamformatter.NewJSONProgressOutput(out, false)
		err := wire.Follow(func(report func(image.Progress)) error {
			return a.bring(c.Context(), node, found.ID, found.Name, disk.ForImage, report)
		}, func(list []image.Progress) { wire.WriteLayers(bars, list) })
		if told != "" && image.IsNoSpace(err) { // the create comes again, and then tries other hosts
			why = "it does not fit on host " + a.Hosts.Name(node)
		} else if err != nil {
			return err
		}
	}
	if why != "" {
		end = fmt.Sprintf("Status: Using the cluster's image for %s: %s", found.Name, why)
	}
	out.Status("", "%s", end)
	return nil
}

// hasNamed reports whether the name stands for this image on the node's engine.
func (a *Images) hasNamed(ctx context.Context, node string, found ledger.FoundImage) bool {
	id, err := a.imageOn(ctx, node, found.Name)
	return err == nil && id == found.ID
}

// imageOn returns the cluster's ID of the image that the reference means on the node's engine.
func (a *Images) imageOn(ctx context.Context, node, ref string) (string, error) {
	var is struct{ ID string }
	body, err := a.Hosts.GetOf(ctx, node, "/images/"+ref+"/json", 0)
	if err == nil {
		err = json.Unmarshal(body, &is)
	}
	return is.ID, err
}

// pullUpstream lets this node's engine pull a name that the cluster does not have, with the client's
// credentials. Claimed is false if the name is taken, or if another node is making the image.
func (a *Images) pullUpstream(c *fleet.Call, name string, out *wire.Messages) (claimed bool, err error) {
	claim, _, err := a.claim(c, ledger.Claim{Name: name, Node: a.Cfg.Self})
	if err != nil {
		return false, err
	}
	defer a.Cfg.Images.HoldClaim(claim.Claim)()
	before, _ := a.engineImageOf(c.Context(), name) // an image whose name the engine must still remove
	return true, a.endPull(c, claim, before, a.relay(c, c.URL.Query(), http.NoBody, out, nil))
}
