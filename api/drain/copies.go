package drain

import (
	"context"
	"slices"
	"strings"

	"ddocker/consensus/copyplan"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// addCopies adds how far other hosts are with their copies of a drained node's datasets and images. The holders ask for those
// copies by themselves.
func (a *Drains) addCopies(ctx context.Context, e *protocol.Evacuation, n *ledger.Node) {
	describe := func(fetches []protocol.Fetch) {
		a.Cfg.Log.View(func(l *ledger.Ledger) {
			e.Datasets = listDatasets(a.CopyHosts(l), n, fetches)
			e.Images, e.OtherImages = listImages(a.CopyHosts(l), n, fetches)
		})
	}

	describe(nil)
	if slices.ContainsFunc(slices.Concat(e.Datasets, e.Images), protocol.Evacuee.IsUnderWay) {
		describe(a.ListFetches(ctx))
	}
}

func listDatasets(hosts copyplan.Hosts, n *ledger.Node, fetches []protocol.Fetch) (list []protocol.Evacuee) {
	for _, d := range hosts.Ledger.Datasets() {
		if d.StateOn(n.Node) == ledger.NoCopy {
			continue
		}

		one := describeCopy(hosts, hosts.PlanDataset(d), fetches)
		if len(d.Damaged) > 0 && !slices.ContainsFunc(d.Nodes, hosts.Alive) && one.State != protocol.EvacueeMoves {
			one.State, one.Why = protocol.EvacueeStays, `it is damaged, and no live host has a whole copy: "ddocker dataset cp" still reads its other files`
		}
		list = append(list, one)
	}
	return list
}

// listImages returns the images that a drain waits for, and the other images that no active host can hand out.
func listImages(hosts copyplan.Hosts, n *ledger.Node, fetches []protocol.Fetch) (awaited []protocol.Evacuee, others []protocol.Belonging) {
	isArchived := findArchivedImages(hosts.Ledger, n.Node)
	for _, p := range hosts.PlanImages(func(id string) bool { return n.HasImage(id) && !isArchived[id] }) {
		if p.Kind == copyplan.UsedImage {
			awaited = append(awaited, describeCopy(hosts, p, fetches))
		} else if len(p.Safe) == 0 {
			others = append(others, protocol.Belonging{Name: p.Name, User: p.Owner})
		}
	}
	return awaited, others
}

// listRestorePoints returns the backups that a drain waits for. Other hosts fetch their points by themselves.
func listRestorePoints(hosts copyplan.Hosts, n *ledger.Node) (list []protocol.EvacuatedBackup) {
	for _, b := range hosts.Ledger.PointsToEvacuate(n.Node) {
		one := protocol.Evacuee{Name: b.Of.Thing().Title(), User: b.Of.Thing().Owner, State: protocol.EvacueeNext, Why: b.Why}
		if hosts.Alive(n.Node) && !hosts.Serves(n.Node) {
			one.Why = "host " + n.Name + " is " + ledger.EngineSilent
		}
		if one.Why != "" {
			one.State = protocol.EvacueeStays
		}
		list = append(list, protocol.EvacuatedBackup{Evacuee: one, Points: len(b.Points)})
	}
	return list
}

// describeCopy waits for one copy of an image on another host. A dataset needs two, unless no host can take the second.
func describeCopy(hosts copyplan.Hosts, p copyplan.Plan, fetches []protocol.Fetch) protocol.Evacuee {
	receivers, obstacle := findReceivers(hosts, p, fetches)
	hasEnough := p.Kind != copyplan.Dataset || len(p.Counting) >= p.Wanted || obstacle != ""

	one := protocol.Evacuee{Name: p.Name, User: p.Owner, State: protocol.EvacueeNext}
	switch {
	case len(p.Safe) > 0 && hasEnough:
		one.State, one.To = protocol.EvacueeMoved, joinHosts(hosts.Ledger, p.Safe)
	case len(receivers) > 0:
		one.State, one.To = protocol.EvacueeMoves, joinHosts(hosts.Ledger, receivers)
	case obstacle != "":
		one.State, one.Why = protocol.EvacueeStays, obstacle
	}
	return one
}

// findReceivers returns the nodes that fetch an item now, or why none will. Both are empty while a host has not been asked yet.
func findReceivers(hosts copyplan.Hosts, p copyplan.Plan, fetches []protocol.Fetch) (receivers []string, obstacle string) {
	// The client has its own patience with a silent agent, but knows nothing of the engine.
	if len(p.Sources) == 0 && slices.ContainsFunc(p.Holders, hosts.Alive) {
		return nil, `no Docker Engine that has a copy answers: see "ddocker nodes"`
	}

	obstacle = `the other hosts are down, drained or full: see "ddocker nodes"`
	hasUntried := false
	targets, _ := hosts.Targets(p)
	for _, node := range targets {
		name := hosts.Ledger.NodeName(node)
		switch at := slices.IndexFunc(fetches, func(f protocol.Fetch) bool { return f.ID == p.ID && f.Host == name }); {
		case at < 0:
			hasUntried = true
		case fetches[at].Failure == "":
			receivers = append(receivers, node)
		default:
			obstacle = "the copy to " + name + " has failed: " + fetches[at].Failure
		}
	}

	if hasUntried || len(receivers) > 0 {
		return receivers, ""
	}
	return nil, obstacle
}

func joinHosts(l *ledger.Ledger, nodes []string) string {
	var names []string
	for _, node := range nodes {
		names = append(names, l.NodeName(node))
	}
	slices.Sort(names)
	return strings.Join(names, ", ")
}
