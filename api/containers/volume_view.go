package containers

import (
	"encoding/json"
	"maps"
	"slices"

	"github.com/docker/docker/api/types/container"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// describeAway returns the volumes that are not on the hosts of containers, by the containers' IDs. States has the state of each.
func (a *Containers) describeAway(c *fleet.Call, states map[string]container.ContainerState) map[string][]protocol.AwayVolume {
	placed, away := map[string]*ledger.Placement{}, map[string][]*ledger.Object{}
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for id := range states {
			p := l.PlacementOf(id)
			if volumes := l.VolumesAway(p); len(volumes) > 0 && !p.IsMigrating() {
				placed[id], away[id] = p, volumes
			}
		}
	})
	if len(away) == 0 {
		return nil
	}
	names, all := a.CallVolumes(c), map[string][]protocol.AwayVolume{}
	moves := a.DescribeTransfers(c.Context(), slices.Concat(slices.Collect(maps.Values(away))...), names)
	for id, p := range placed {
		for _, o := range away[id] {
			v := protocol.AwayVolume{Volume: names.Of(o.Name), Host: a.Hosts.Name(o.Home)}
			if t := o.Transfer; t != nil {
				isDue := t.For == p.ID || p.Called() || states[id] == container.StateCreated && !p.Rests()
				v.Move, v.Awaited = new(moves[o.Name]), isDue && t.To == p.Node
			}
			all[id] = append(all[id], v)
		}
	}
	return all
}

// showAwayVolumes adds those volumes to the rows of a list. Other clients than ddocker read only the status.
func (a *Containers) showAwayVolumes(c *fleet.Call, rows []containerRow) {
	states := map[string]container.ContainerState{}
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, r := range rows {
			if len(l.VolumesAway(l.PlacementOf(r.id))) > 0 {
				states[r.id] = readState(r.Data)
			}
		}
	})
	away := a.describeAway(c, states)
	for i, r := range rows {
		rows[i].Data = addAwayVolumes(r.Data, away[r.id])
		for _, v := range away[r.id] {
			if v.Awaited && !c.IsFromDdocker() {
				rows[i].Data = wire.EditString(rows[i].Data, "Status", func(status string) string { return status + ", waiting: " + v.String() })
			}
		}
	}
}

// showAwayInInspection adds them to the inspection of a container.
func (a *Containers) showAwayInInspection(c *fleet.Call, t ledger.Target, text []byte) []byte {
	if t.Placement == nil || len(t.Placement.Volumes) == 0 {
		return text
	}
	var state container.ContainerState
	json.Unmarshal(wire.Field(text, "State/Status"), &state) // it stays empty
	return addAwayVolumes(text, a.describeAway(c, map[string]container.ContainerState{t.Container: state})[t.Container])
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
