package snapshots

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// nodeNamed returns the present node that has exactly this name, or nil.
func (p *plan) nodeNamed(name string) *ledger.Node {
	if n := p.now.NodeNamed(name); n != nil && n.Name == name {
		return n
	}
	return nil
}

// match returns the present node that a node of the snapshot has become, or nil.
func (p *plan) match(old *ledger.Node) *ledger.Node {
	return cmp.Or(p.now.Node(old.Node), p.nodeNamed(old.Name))
}

// restoreHosts gives hosts the labels and the drains of the snapshot. It opens no host or GPU that is drained now.
func (p *plan) restoreHosts() {
	var matched, absent, removed, drained, stayDrained, drainedGPUs []string
	var expected []ledger.Expected
	seen := map[string]bool{}
	restore := func(n *ledger.Node, e ledger.Expected) {
		switch {
		case n == nil && p.own:
			removed = append(removed, e.Name)
		case n == nil:
			absent = append(absent, e.Name)
			if len(e.Labels) > 0 || e.Drained != "" || len(e.DrainedGPUs) > 0 {
				expected = append(expected, e)
			}
		default:
			matched, seen[n.Node] = append(matched, n.Name), true
			p.restoreLabels(n, e.Labels)
			drainedGPUs = append(drainedGPUs, p.restoreDrainedGPUs(n, e.DrainedGPUs)...)
			if e.Drained != "" && n.Drained == "" {
				drained = append(drained, n.Name)
				p.add(ledger.Command{Drain: &ledger.Drain{Node: n.Node, By: e.Drained, Reason: &e.DrainReason}})
			} else if e.Drained == "" && n.Drained != "" {
				stayDrained = append(stayDrained, n.Name)
			}
		}
	}
	for _, old := range p.saved.Nodes() {
		e := ledger.Expected{Name: old.Name, Labels: old.Labels, Drained: old.Drained, DrainReason: old.DrainReason, DrainedGPUs: old.DrainedGPUs}
		if strings.HasSuffix(e.Drained, ledger.LeaveSuffix) { // that leave has ended, one way or the other
			e.Drained, e.DrainReason = "", ""
		}
		restore(p.match(old), e)
	}
	if !p.own {
		for _, e := range p.saved.ExpectedHosts() {
			restore(p.nodeNamed(e.Name), e)
		}
	}
	for _, hosts := range batches(expected) {
		p.add(ledger.Command{Inherit: &ledger.Inherit{Expected: hosts}})
	}
	var others []string
	for _, n := range p.now.Nodes() {
		if !seen[n.Node] {
			others = append(others, n.Name)
		}
	}
	p.did("Hosts matched", cmp.Or(join(matched), "none"))
	if len(others) > 0 {
		p.did("Hosts kept", join(others)+" (not in the snapshot)")
	}
	p.warn("these hosts of the snapshot have not joined: %s; their labels and owners are restored when they join under the same names", absent)
	p.warn("these hosts of the snapshot were removed, and stay removed: %s", removed)
	p.warn(`these hosts are drained, as in the snapshot: %s; to use a host again, run "ddocker node activate NAME"`, drained)
	p.warn(`these hosts are active in the snapshot, but stay drained: %s; to use a host again, run "ddocker node activate NAME"`, stayDrained)
	p.warn(`these GPUs are drained, as in the snapshot: %s; to use a GPU again, run "ddocker node activate NAME --gpu N"`, drainedGPUs)
}

// restoreDrainedGPUs drains those of the saved GPUs that are in service now, and returns their names.
func (p *plan) restoreDrainedGPUs(n *ledger.Node, saved []ledger.DrainedGPU) (names []string) {
	change := &ledger.DrainGPUs{Node: n.Node}
	for _, d := range saved {
		if n.DrainedGPU(d.UUID) == nil {
			change.GPUs = append(change.GPUs, d)
			names = append(names, protocol.NameGPU(n.IndexOf(d.UUID), d.UUID)+" of "+n.Name)
		}
	}
	if len(change.GPUs) > 0 {
		p.add(ledger.Command{DrainGPUs: change})
	}
	return names
}

// restoreLabels gives a node the saved labels. In another cluster it also keeps those that it has.
func (p *plan) restoreLabels(n *ledger.Node, saved map[string]string) {
	change := map[string]string{}
	maps.Copy(change, saved)
	maps.DeleteFunc(change, func(key, value string) bool { return n.Labels[key] == value })
	for _, key := range slices.Sorted(maps.Keys(n.Labels)) {
		if saved[key] == "" && (p.own || len(n.Labels)+len(change) > ledger.MaxLabels) {
			change[key] = ""
		}
	}
	if len(change) > 0 {
		p.add(ledger.Command{LabelNode: &ledger.LabelNode{Node: n.Node, Labels: change}})
	}
}
