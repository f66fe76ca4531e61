package cluster

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"ddocker/api/fleet"
	"ddocker/api/local"
	"ddocker/api/metrics"
	"ddocker/api/wire"
	"ddocker/consensus/copyplan"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// handOverTime is how long the departure of a host waits for its last hours to be copied.
const handOverTime = 5 * time.Second

// departing returns what the cluster would lose with a node.
func (a *Cluster) departing(n *ledger.Node, removedWith ...string) protocol.Departure {
	d := protocol.Departure{Node: n.Name, Role: a.roles()[n.Node], Containers: []protocol.PlacedContainer{}, Networks: []string{}, Volumes: []string{}, Images: []string{}}
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		d.Archived = l.CountDormant(n.Node)
		d.Containers = append(placementRows(l.Live(n.Node)), unmanagedRows(l, n)...)
		for _, old := range l.Records(ledger.Stranded) {
			if old.Host == n.Name { // no list has it, but its files are there
				d.Containers = append(d.Containers, protocol.PlacedContainer{Name: ledger.NameWithHost(old.Name, old.Host)})
			}
		}

		survives := func(c *ledger.Copy) bool {
			return c.Node != n.Node && !slices.Contains(removedWith, l.NodeName(c.Node))
		}
		for _, p := range l.Live(n.Node) {
			if slices.ContainsFunc(l.PointsOf(p), survives) {
				d.Copied = append(d.Copied, p.Name)
			}
		}
		called := l.AdminVolumeNames()
		for _, o := range l.SoleObjects(n.Node) {
			switch o.Kind {
			case ledger.Network:
				d.Networks = append(d.Networks, o.Name)
			case ledger.Volume:
				d.Volumes = append(d.Volumes, string(called.Of(o.Name)))
				if slices.ContainsFunc(l.PointsOf(o), survives) {
					d.CopiedVolumes = append(d.CopiedVolumes, string(called.Of(o.Name)))
				}
			}
		}
		d.Images = append(d.Images, l.OnlyImages(n.Node)...)
		d.Datasets = l.OnlyDatasets(n.Node)
		for _, s := range fleet.ListCopiesOn(l, n.Node) {
			d.Backups = append(d.Backups, s.Thing().Title())
		}
	})
	return d
}

// self returns this node as the ledger has it.
func (a *Cluster) self() (*ledger.Node, error) {
	n := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) *ledger.Node { return l.Node(a.Cfg.Self) })
	if n == nil {
		return nil, wire.Refusef(http.StatusServiceUnavailable, "host %s is not registered in the cluster yet: try again in a moment", a.Cfg.Name)
	}
	return n, nil
}

// inspectLeave shows what the cluster would lose with this node.
func (a *Cluster) inspectLeave(w http.ResponseWriter, c *fleet.Call) error {
	n, err := a.self()
	if err != nil {
		return err
	}
	d := a.departing(n)
	d.HandsBack, d.Warnings = true, a.Cfg.Members.WarnOfLeave(c.Context())
	d.Moving = ledger.See(a.Cfg.Log, func(l *ledger.Ledger) int { return len(l.Migrating()) + len(l.Transferring()) })
	wire.Reply(w, http.StatusOK, d)
	return nil
}

// leave takes this node out of the cluster. Once started, it goes on even if the client
// disconnects.
func (a *Cluster) leave(w http.ResponseWriter, c *fleet.Call) error {
	n, err := a.self()
	if err != nil {
		return err
	}

	force := wire.ParseBool(c.URL.Query().Get("force"))
	if !force {
		a.ReadSoon(c.Context())
		if refusal := ledger.See(a.Cfg.Log, a.refuseLastImages); refusal != nil {
			return refusal
		}
	}

	d := a.departing(n)
	ctx, cancel := context.WithTimeout(c.Context(), handOverTime)
	defer cancel()
	uncopied := metrics.HandOver(ctx, a.Fleet)
	if err := a.Cfg.Members.Leave(c.Context(), a.Who(c).Name, force); err != nil {
		return err
	}
	if uncopied != nil {
		d.Warnings = append(d.Warnings, fmt.Sprintf("GPU-hours of host %s may be missing from \"ddocker usage\" until it joins again: %s", n.Name, uncopied))
	} else if err := a.Cfg.Usage.DropCopies(); err != nil { // the host may join another cluster next
		a.Log.Warn("cannot remove the copies of other hosts' usage", "err", err)
	}
	wire.Reply(w, http.StatusOK, d)
	return nil
}

// refuseLastImages returns a refusal if no other host can hand out an image of this node that was made or run through the cluster.
func (a *Cluster) refuseLastImages(l *ledger.Ledger) *ledger.Refusal {
	self := l.Node(a.Cfg.Self)
	if self == nil || l.MayRemove(&ledger.Remove{Node: self.Node, Left: true}) != nil {
		return nil // the leave fails for a more basic reason, such as containers
	}

	var last []string
	stays := func(node string) bool { return node != self.Node && !l.Node(node).IsLeaving() }
	for _, p := range a.CopyHosts(l).PlanImages(self.HasImage) {
		if p.Kind == copyplan.UsedImage && !slices.ContainsFunc(p.Sources, stays) {
			last = append(last, p.Name)
		}
	}
	return ledger.RefuseLastImages(self.Name, last)
}

// removeNode removes another node, one that will not come back.
func (a *Cluster) removeNode(w http.ResponseWriter, c *fleet.Call) error {
	n, err := a.FindNode(c)
	if err == nil {
		err = a.checkAbsent(c, n)
	}
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(c.Context(), handOverTime)
	defer cancel()
	if err := metrics.TakeOver(ctx, a.Fleet, n.Node); err != nil {
		a.Log.Debug("last hours of a removed host not copied", "host", n.Name, "err", err)
	}
	d := a.departing(n, c.URL.Query()[protocol.QueryRemovedWith]...)
	if err := checkLastCopies(c, &d); err != nil {
		return err
	}
	if _, err := a.Decide(c.Context(), ledger.Command{Remove: &ledger.Remove{Node: n.Node, By: a.Who(c).Name}}); err != nil {
		return err
	}
	wire.Reply(w, http.StatusOK, d)
	return nil
}

// checkAbsent refuses the removal of this host, and without force that of any host that is up.
func (a *Cluster) checkAbsent(c *fleet.Call, n *ledger.Node) error {
	switch force := wire.ParseBool(c.URL.Query().Get("force")); {
	case n.Node == a.Cfg.Self:
		return wire.Refusef(http.StatusConflict, "host %s cannot remove itself: to take it out of the cluster, run \"ddocker leave\" on it", n.Name)
	case !force && a.isUp(c, n.Node):
		return wire.Refusef(http.StatusConflict, "host %s is up: run \"ddocker leave\" on it, or remove it with --force", n.Name)
	}
	return nil
}

// checkLastCopies refuses, without force, the removal of a host with archived members or with the last copy of a dataset.
func checkLastCopies(c *fleet.Call, d *protocol.Departure) error {
	if wire.ParseBool(c.URL.Query().Get("force")) {
		return nil
	}
	if d.Archived > 0 {
		return ledger.RefuseArchived(d.Node, d.Archived, nil, slices.Clone(d.Datasets))
	}
	if refusal := ledger.RefuseLastDatasets(d.Node, slices.Clone(d.Datasets)); refusal != nil {
		return refusal
	}
	return nil
}

// isUp reports whether a node answers. It asks the node itself, because what is known about it may
// be seconds old.
func (a *Cluster) isUp(c *fleet.Call, node string) bool {
	_, err := a.Hosts.Get(c.Context(), node, local.PathHere, nil)
	return err == nil
}
