package containers

import (
	"bytes"
	"encoding/json"

	"ddocker/api/standby"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// listFailovers returns the failovers of placements by their IDs, as far as other users may see them.
func (a *Containers) listFailovers(view standby.View, placed map[string]*ledger.Placement) map[string]*protocol.Failover {
	all := map[string]*protocol.Failover{}
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, p := range placed {
			if is := view.Describe(l, p); is != nil {
				is.Why, all[p.ID] = "", is
			}
		}
	})
	return all
}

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
