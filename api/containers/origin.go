package containers

import (
	"encoding/json"

	"ddocker/api/request"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/protocol"
)

// Tools such as watchtower recreate a container from its inspection, through any host, and may remove the
// old one first. The paths and volumes in it are those of the old one's host, so the inspection names that.

// labelOrigin names the host of the container from whose inspection a new one is made. Engines never get it.
const labelOrigin = "ddocker.origin"

// addOrigin adds labelOrigin to an inspection, which must be valid JSON, if the container mounts a path or
// a volume.
func addOrigin(inspection []byte, host string) []byte {
	mounts := false
	wire.EditString(inspection, "Mounts/*/Type", func(kind string) string {
		mounts = mounts || kind == "bind" || kind == "volume"
		return kind
	})
	if !mounts {
		return inspection
	}
	return wire.Edit(inspection, "Config/Labels", func(text []byte) []byte {
		labels := wire.Row{}
		if string(text) != "null" && json.Unmarshal(text, &labels) != nil {
			return text
		}
		labels[labelOrigin] = wire.Raw(host)
		return wire.Raw(labels)
	})
}

// takeOrigin removes labelOrigin from the body of a create, and returns the name of the host of the
// container from whose inspection the body is made, or "". An inspection by an engine lacks that label,
// but has the placement's.
func (a *Containers) takeOrigin(top map[string]json.RawMessage) (host string) {
	var labels map[string]string
	if request.DecodeField(top, "Labels", &labels) != nil {
		return "" // request.Read refuses it
	}
	host, named := labels[labelOrigin]
	if named {
		delete(labels, labelOrigin)
		top["Labels"] = wire.Raw(labels)
		return host
	}
	if node := a.nodeOf(labels[engine.LabelPlacement]); node != "" {
		return a.Hosts.Name(node)
	}
	return ""
}

// formerKey is the key under which the host of a removed container is remembered.
func formerKey(placement string) string { return "former " + placement }

// nodeOf returns the ID of a placement's node, or "". It also knows a placement that was removed through
// this node a short time ago.
func (a *Containers) nodeOf(placement string) string {
	if p := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) *ledger.Placement { return l.Placement(placement) }); p != nil {
		return p.Node
	}
	node, _ := a.images.PullHints.Get(formerKey(placement))
	return node
}

// originReason says why a container is restricted to its origin. What is "volume /data", for example.
func originReason(what string) string {
	return "the container is made from the inspection of one that has " + what + " there (the label " + protocol.LabelNode + " chooses another host, without these files)"
}
