package outputs

import (
	"cmp"
	"slices"

	"ddocker/api/fleet"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// task is the work of this host on a pending version.
type task struct {
	ledger.Collection
	version *ledger.Dataset
	owner   fleet.Caller
	// isUnwanted says that neither a job nor a container is left for the version. isLastHost says that no other host could store it.
	isUnwanted, isLastHost bool
}

// planTasks returns the tasks of a node by the IDs of their versions.
func planTasks(l *ledger.Ledger, progress *ledger.Progress, self string, isGone func(node string) bool) map[string]task {
	tasks := map[string]task{}
	for _, d := range l.PendingOutputs() {
		t := task{Collection: progress.PlanCollection(d), version: d}
		t.isUnwanted = t.IsOrphan && !slices.ContainsFunc(l.LiveMounting(d.ID), (*ledger.Placement).NeedsData)
		hasFailed := d.Output.Failure != "" && d.Output.Basis == t.Basis
		isReadable := len(t.Sources) > 0 && !slices.ContainsFunc(t.Sources, func(p *ledger.Placement) bool { return isGone(p.Node) })
		if isDue := !hasFailed && (isReadable || t.Failure != ""); !isDue && !t.isUnwanted {
			continue
		}
		hosts := rankHosts(l, t, isGone)
		if len(hosts) == 0 || hosts[0] != self {
			continue
		}
		t.isLastHost = len(hosts) == 1 || slices.Contains(d.Output.Unable, hosts[1])
		t.owner = fleet.Caller{Name: d.Owner, Role: l.RoleOf(d.Owner), From: protocol.FromOutput}
		tasks[d.ID] = t
	}
	return tasks
}

// rankHosts returns the live nodes, the best collector first. A host with the previous version stores only what has changed, and a
// host with members reads their files without the network.
func rankHosts(l *ledger.Ledger, t task, isGone func(node string) bool) []string {
	previous, members := ledger.NewestVersion(l.Versions(t.version.Key())), map[string]int{}
	for _, p := range t.Sources {
		members[p.Node]++
	}
	rank := func(node string) int {
		switch {
		case slices.Contains(t.version.Output.Unable, node):
			return 3
		case l.HasFullDisk(node), l.Node(node).Drained != "":
			return 2
		case !previous.IsOn(node):
			return 1
		}
		return 0
	}
	nodes := slices.DeleteFunc(slices.Clone(l.NodeIDs()), isGone)
	slices.SortFunc(nodes, func(a, b string) int { return cmp.Or(rank(a)-rank(b), members[b]-members[a], cmp.Compare(a, b)) })
	return nodes
}
