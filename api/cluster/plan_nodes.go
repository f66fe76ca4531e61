package cluster

import (
	"cmp"
	"fmt"
	"slices"

	"ddocker/api/fleet"
	"ddocker/protocol"
)

// planNodeRemoval lists what the cluster loses with a host. A refusal is only a warning, so that an administrator can look before
// switching the host off.
func (a *Cluster) planNodeRemoval(c *fleet.Call) (plan protocol.Plan, err error) {
	n, err := a.FindNode(c)
	if err != nil {
		return plan, err
	}
	d := a.departing(n, c.URL.Query()[protocol.QueryRemovedWith]...)
	if refusal := cmp.Or(a.checkAbsent(c, n), checkLastCopies(c, &d)); refusal != nil {
		plan.Warn("the removal would be refused: " + refusal.Error())
	}

	plan.Add(protocol.Effect{Change: protocol.ChangeRemoved, Kind: protocol.ItemHost, ID: n.Node, Name: n.Name})
	lose := func(kind protocol.ItemKind, names, backedUp []string) {
		for _, name := range names {
			e := protocol.Effect{Change: protocol.ChangeLost, Kind: kind, Name: name, Hosts: []string{n.Name}}
			if slices.Contains(backedUp, name) {
				e.Detail = "another host has its backup"
			}
			plan.Add(e)
		}
	}

	for _, container := range d.Containers {
		lose(protocol.ItemContainer, []string{container.Name}, d.Copied)
	}
	lose(protocol.ItemVolume, d.Volumes, d.CopiedVolumes)
	lose(protocol.ItemNetwork, d.Networks, nil)
	lose(protocol.ItemImage, d.Images, nil)
	lose(protocol.ItemDataset, d.Datasets, nil)
	lose(protocol.ItemBackup, d.Backups, nil)
	if d.Archived > 0 {
		plan.Warn(fmt.Sprintf("archived job members that only %s has: %d", n.Name, d.Archived))
	}
	return plan, nil
}
