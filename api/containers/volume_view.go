package containers

import (
	"encoding/json"
	"maps"
	"slices"

	"ddocker/api/fleet"
	"ddocker/api/status"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// describeAway returns the volumes that are not on the hosts of containers, by the containers' IDs.
func (a *Containers) describeAway(c *fleet.Call, containers map[string]status.Status) map[string][]protocol.AwayVolume {
	away := map[string][]*ledger.Object{}
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for id, s := range containers {
			if s.Has(protocol.ConditionVolumeAway) || s.Has(protocol.ConditionAwaitsFiles) {
				away[id] = l.VolumesAway(s.Placement)
			}
		}
	})
	if len(away) == 0 {
		return nil
	}
	names, all := a.CallVolumes(c), map[string][]protocol.AwayVolume{}
	moves := a.DescribeTransfers(c.Context(), slices.Concat(slices.Collect(maps.Values(away))...), names)
	for id, s := range containers {
		for _, o := range away[id] {
			v := protocol.AwayVolume{Volume: names.Of(o.Name), Host: a.Hosts.Name(o.Home)}
			if o.Transfer != nil {
				v.Move, v.Awaited = new(moves[o.Name]), s.Awaits(o)
			}
			all[id] = append(all[id], v)
		}
	}
	return all
}

// showAwayVolumes adds those volumes to the rows of a list. Other clients than ddocker read only the status.
func (a *Containers) showAwayVolumes(c *fleet.Call, rows []containerRow) {
	affected := map[string]status.Status{}
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, r := range rows {
			if p := l.PlacementOf(r.id); len(l.VolumesAway(p)) > 0 {
				affected[r.id] = status.Of(l, status.Facts{Record: l.Record(ledger.TargetOf(p)), EngineState: r.state})
			}
		}
	})
	away := a.describeAway(c, affected)
	for i, r := range rows {
		rows[i].Data = addAwayVolumes(r.Data, away[r.id])
		for _, v := range away[r.id] {
			if v.Awaited && !c.IsFromDdocker() {
				rows[i].Data = wire.EditString(rows[i].Data, "Status", func(words string) string { return words + ", waiting: " + v.String() })
			}
		}
	}
}

func addAwayVolumes(text []byte, volumes []protocol.AwayVolume) []byte {
	var fields wire.Row
	if len(volumes) == 0 || json.Unmarshal(text, &fields) != nil {
		return text
	}
	extra := wire.Row{}
	json.Unmarshal(fields["Ddocker"], &extra) // an inspection may have none
	extra["Away"] = wire.Raw(volumes)
	fields["Ddocker"] = wire.Raw(extra)
	return wire.Raw(fields)
}
