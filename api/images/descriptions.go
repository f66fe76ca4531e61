package images

import (
	"encoding/json"
	"slices"
	"sync"
)

// maxDescriptions is how many images [descriptions] remembers.
const maxDescriptions = 16

// descriptions has what engines have said about the images that were last asked for. An ID fixes the configuration and the platform,
// and an inspection costs an engine with containerd's store almost half as much as a create.
type descriptions struct {
	mu     sync.Mutex
	recent []description // the newest first
}

type description struct {
	ID   string
	body []byte
}

// find returns the inspection of the image with this ID, or nil.
func (d *descriptions) find(id string) []byte {
	d.mu.Lock()
	defer d.mu.Unlock()
	if i := slices.IndexFunc(d.recent, func(one description) bool { return one.ID == id }); i >= 0 {
		return d.recent[i].body
	}
	return nil
}

// add takes an inspection. It goes by the ID in there, because the name that was asked for may have got another image.
func (d *descriptions) add(body []byte) {
	one := description{body: body}
	if json.Unmarshal(body, &one) != nil || one.ID == "" {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.recent = slices.Insert(d.recent[:min(len(d.recent), maxDescriptions-1)], 0, one)
}
