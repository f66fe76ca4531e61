package cluster

import (
	"cmp"
	"fmt"
	"slices"

	"ddocker/api/fleet"
	"ddocker/consensus/ledger"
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
	lose := func(kind protocol.ItemKind, name, owner string, backedUp []string) {
		e := protocol.Effect{Change: protocol.ChangeLost, Kind: kind, Name: name, Owner: owner, Hosts: []string{n.Name}}
		if slices.Contains(backedUp, name) {
			e.Detail = "another host has its backup"
		}
		plan.Add(e)
	}

	for _, container := range d.Containers {
		lose(protocol.ItemContainer, container.Name, container.Owner, d.Copied)
	}
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		called := l.AdminVolumeNames()
		for _, o := range l.SoleObjects(n.Node) {
			switch o.Kind {
			case ledger.Volume:
				lose(protocol.ItemVolume, string(called.Of(o.Name)), o.Owner, d.CopiedVolumes)
			case ledger.Network:
				lose(protocol.ItemNetwork, o.Name, o.Owner, nil)
			}
		}
	})
	for _, image := range d.Images {
		lose(protocol.ItemImage, image, "", nil)
	}
	for _, dataset := range d.Datasets {
		lose(protocol.ItemDataset, dataset, "", nil)
	}
	for _, backup := range d.Backups {
		lose(protocol.ItemBackup, backup, "", nil)
	}

	if d.Archived > 0 {
		plan.Warn(fmt.Sprintf("archived job members that only %s has: %d", n.Name, d.Archived))
	}
	return plan, nil
}
