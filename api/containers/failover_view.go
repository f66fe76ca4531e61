package containers

import (
	"bytes"
	"encoding/json"

	"ddocker/api/wire"
	"ddocker/protocol"
)

// showFailover adds a container's failover to its inspection. If it has none, the label is removed: that may come from the
// image, and a client that recreates the container from its inspection would turn failover on unasked.
func showFailover(inspection []byte, is *protocol.Failover) []byte {
	var fields wire.Row
	if is != nil && json.Unmarshal(inspection, &fields) == nil {
		fields["Ddocker"] = wire.Raw(struct{ Failover *protocol.Failover }{is})
		return append(wire.Raw(fields), '\n')
	}
	if !bytes.Contains(inspection, []byte(protocol.LabelFailover)) {
		return inspection
	}
	return wire.Edit(inspection, "Config/Labels", func(text []byte) []byte {
		if json.Unmarshal(text, &fields) != nil || fields[protocol.LabelFailover] == nil {
			return text
		}
		delete(fields, protocol.LabelFailover)
		return wire.Raw(fields)
	})
}
