package create

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"

	"ddocker/consensus/ledger"
	"ddocker/node/host"
)

// ProvideMounted makes sure that this engine has the images that the container mounts, and returns
// the body with the names that they have here. Like Provide, it releases the placement if it fails.
// An image that the ledger does not know is left for the engine to find.
func (n *Creator) ProvideMounted(p *ledger.Placement, body []byte) ([]byte, error) {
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
		n.Release(p.ID)
		return nil, &ledger.Refusal{Code: ledger.Invalid, Message: err.Error()}
	}
	changed := false
	for _, m := range mounts {
		ref, err := n.provideMount(p, m)
		if err != nil {
			return nil, err
		}
		if ref != "" {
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

// provideMount does what Provide does, for the image of one mount. It ignores other mounts.
func (n *Creator) provideMount(p *ledger.Placement, m host.Object) (ref string, err error) {
	var kind, source string
	if m.Get("Type", &kind) != nil || m.Get("Source", &source) != nil || kind != "image" {
		return "", nil // the engine refuses what cannot be read
	}
	var found ledger.FoundImage
	n.Cfg.Log.View(func(l *ledger.Ledger) { found, _ = l.FindImage(source) })
	wanted := *p
	wanted.Image, wanted.ImageID = source, found.ID
	ref, err = n.Images.Provide(&wanted)
	if refusal, ok := errors.AsType[*ledger.Refusal](err); ok && refusal.Code == ledger.Unknown {
		// On Unknown, docker would pull the container's own image.
		err = &ledger.Refusal{Code: ledger.Invalid, Message: fmt.Sprintf("image %s cannot be mounted: %s", source, refusal.Message)}
	}
	return ref, err
}
