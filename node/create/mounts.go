package create

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"ddocker/consensus/ledger"
	"ddocker/node/host"
)

var errUnreadMounts = errors.New("invalid mounts")

// ProvideMounted makes sure that this engine has the images that the container mounts, and returns
// the body with the names that they have here. Like Provide, it releases the placement if it fails.
// An image that the ledger does not know is left for the engine to find.
func (n *Creator) ProvideMounted(p *ledger.Placement, body []byte) ([]byte, error) {
	body, err := editImageMounts(p, body, n.provideMount)
	if errors.Is(err, errUnreadMounts) { // after other errors, Provide has released it
		n.Release(p.ID)
		return nil, &ledger.Refusal{Code: ledger.Invalid, Message: err.Error()}
	}
	return body, err
}

// KeepMounted is ProvideMounted for a container that is recreated on its own host. It never releases the placement.
func (n *Creator) KeepMounted(p *ledger.Placement, body []byte) ([]byte, error) {
	return editImageMounts(p, body, func(wanted *ledger.Placement) (string, error) {
		if wanted.ImageID == "" {
			return "", nil
		}
		return n.Images.ProvideFrom(n.Life, wanted, wanted.ImageID, n.Cfg.ID)
	})
}

// editImageMounts calls provide for each mounted image, as if that were the placement's own, and writes the references that it
// returns into the body. The ImageID is empty unless it is recorded.
func editImageMounts(p *ledger.Placement, body []byte, provide func(*ledger.Placement) (ref string, err error)) ([]byte, error) {
	if len(p.Mounted) == 0 && !bytes.Contains(body, []byte(`"Mounts"`)) { // the API writes keys in this way
		return body, nil
	}
	var top, h host.Object
	var mounts []host.Object
	err := json.Unmarshal(body, &top)
	if err == nil {
		err = top.Get("HostConfig", &h)
	}
	if err == nil {
		err = h.Get("Mounts", &mounts)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errUnreadMounts, err)
	}
	changed := false
	for _, m := range mounts {
		var kind, source, target string
		if errors.Join(m.Get("Type", &kind), m.Get("Source", &source), m.Get("Target", &target)) != nil || kind != "image" {
			continue // the engine refuses what cannot be read
		}
		wanted := *p
		wanted.Image, wanted.ImageID = source, p.ImageAt(target)
		if p.Job != nil && len(p.ImageMounts) > 0 { // the name could change until the engine reads it
			wanted.Image = cmp.Or(wanted.ImageID, source)
		}
		ref, err := provide(&wanted)
		if err != nil {
			return nil, err
		}
		if ref = shortenID(cmp.Or(ref, wanted.Image)); ref != source {
			m.Set("Source", ref)
			changed = true
		}
	}
	if !changed {
		return body, nil
	}
	h.Set("Mounts", mounts)
	top.Set("HostConfig", h)
	return json.Marshal(top)
}

// shortenID abbreviates a reference that is an ID. Some engines put a mount's source into the name of a file, where a whole ID does not fit.
func shortenID(ref string) string {
	if strings.HasPrefix(ref, "sha256:") {
		return "sha256:" + ledger.Short(ref)
	}
	return ref
}

// provideMount does what Provide does, for the image of one mount.
func (n *Creator) provideMount(wanted *ledger.Placement) (ref string, err error) {
	if wanted.ImageID == "" {
		var found ledger.FoundImage
		n.Cfg.Log.View(func(l *ledger.Ledger) { found, _ = l.FindImage(wanted.Image) })
		wanted.ImageID = found.ID
	}
	ref, err = n.Images.Provide(wanted)
	if refusal, ok := errors.AsType[*ledger.Refusal](err); ok && refusal.Code == ledger.Unknown {
		// On Unknown, docker would pull the container's own image.
		err = &ledger.Refusal{Code: ledger.Invalid, Message: fmt.Sprintf("image %s cannot be mounted: %s", wanted.Image, refusal.Message)}
	}
	return ref, err
}
