package engine

import (
	"encoding/json"
	"fmt"

	"github.com/docker/docker/api/types/container"
)

// LabelDefaults has the limits that a container has from the lab's defaults, as [DefaultLimits.String] writes them. Unlike a
// container's own limits they reserve nothing, and its next container gets them anew.
const LabelDefaults = "ddocker.defaults"

// DefaultLimits are in the units of a HostConfig. 0 is none.
type DefaultLimits struct{ NanoCPUs, Memory int64 }

const defaultsFormat = "nanocpus=%d,memory=%d"

// String returns the value of [LabelDefaults].
func (d DefaultLimits) String() string { return fmt.Sprintf(defaultsFormat, d.NanoCPUs, d.Memory) }

// ownResources returns the resources of a container without the defaults. A limit that an update has changed is its own.
func ownResources(r container.Resources, labels map[string]string) container.Resources {
	var d DefaultLimits
	if _, err := fmt.Sscanf(labels[LabelDefaults], defaultsFormat, &d.NanoCPUs, &d.Memory); err != nil {
		return r
	}

	if r.NanoCPUs == d.NanoCPUs {
		r.NanoCPUs = 0
	}
	if r.Memory == d.Memory {
		if r.MemorySwap == 2*r.Memory { // the engine has chosen that
			r.MemorySwap = 0
		}
		r.Memory = 0
	}
	return r
}

// DropDefaults takes the lab's defaults out of the body of a create that was made from an inspection.
func DropDefaults(body map[string]json.RawMessage) {
	var labels map[string]string
	if json.Unmarshal(body["Labels"], &labels) != nil || labels[LabelDefaults] == "" {
		return
	}
	var host object
	var has container.Resources
	if json.Unmarshal(body["HostConfig"], &host) != nil || json.Unmarshal(body["HostConfig"], &has) != nil || host == nil {
		return // those who read the body refuse it, or it has no limits
	}

	own := ownResources(has, labels)
	host["NanoCpus"], host["Memory"], host["MemorySwap"] = encoded(own.NanoCPUs), encoded(own.Memory), encoded(own.MemorySwap)
	labels[LabelDefaults] = "" // its image may have the label too
	body["HostConfig"], body["Labels"] = encoded(host), encoded(labels)
}
