package ledger

import "slices"

// DatasetCopies is how many copies of each version the cluster keeps.
const DatasetCopies = 2

// CopyState is what a node has of a version.
type CopyState uint8

// The states.
const (
	NoCopy CopyState = iota
	DamagedCopy
	WholeCopy
)

// StateOn returns what a node has of the version, which may be nil.
func (d *Dataset) StateOn(node string) CopyState {
	switch {
	case d.IsOn(node):
		return WholeCopy
	case d != nil && slices.Contains(d.Damaged, node):
		return DamagedCopy
	}
	return NoCopy
}

// ReportCopy says that a node's copy of a version is whole, damaged or gone. Only the node sends it.
type ReportCopy struct {
	Node    string `json:"node"`
	ID      string `json:"id"`
	Gone    bool   `json:"gone,omitempty"`
	Damaged bool   `json:"damaged,omitempty"`
}

func (l *Ledger) reportCopy(c *ReportCopy) Result {
	d := l.datasets[c.ID]
	switch {
	case c.Gone && d == nil:
	case c.Gone:
		l.setCopyState(*d, c.Node, NoCopy)
	case l.nodes[c.Node] == nil:
		return refuse(Unknown, "node %s is not in the cluster", c.Node)
	case d == nil || d.Removed || d.IsPending():
		return refuse(Unknown, datasetGoneWords, c.ID)
	case c.Damaged:
		l.setCopyState(*d, c.Node, DamagedCopy)
	default:
		l.setCopyState(*d, c.Node, WholeCopy)
	}
	return Result{}
}

func (l *Ledger) setCopyState(d Dataset, node string, state CopyState) {
	update := func(nodes []string, isMember bool) []string {
		nodes = slices.DeleteFunc(slices.Clone(nodes), func(other string) bool { return other == node })
		if isMember {
			nodes = append(nodes, node)
		}
		return slices.Sorted(slices.Values(nodes)) // nil if it is empty, as after a snapshot
	}
	d.Nodes, d.Damaged = update(d.Nodes, state == WholeCopy), update(d.Damaged, state == DamagedCopy)
	l.putDataset(&d)
}

// DatasetsOn returns the versions of which a node has a whole copy, including removed ones, sorted by name and number.
func (l *Ledger) DatasetsOn(node string) []*Dataset {
	return l.SelectDatasets(func(d *Dataset) bool { return d.IsOn(node) })
}

// LastingCopies returns the nodes that have a whole copy of a version and are not drained.
func (l *Ledger) LastingCopies(d *Dataset) []string {
	return slices.DeleteFunc(slices.Clone(d.Nodes), func(node string) bool { return l.nodes[node].Drained != "" })
}

// OnlyDatasets returns the versions that a node has, whole or damaged, and of which no other node has a whole copy, as NAME@VERSION.
func (l *Ledger) OnlyDatasets(node string) (refs []string) {
	for _, d := range l.Datasets() {
		isElsewhere := slices.ContainsFunc(d.Nodes, func(other string) bool { return other != node })
		if d.StateOn(node) != NoCopy && !isElsewhere {
			refs = append(refs, d.Ref().String())
		}
	}
	return refs
}

// RefuseLastDatasets returns the refusal to let a host go with the last copies of these versions, or nil if there are none.
func RefuseLastDatasets(host string, refs []string) *Refusal {
	if len(refs) == 0 {
		return nil
	}
	return refuse(Conflict, `host %s may have the last copy of the datasets %s: while it is up, "ddocker node drain %[1]s --move" copies them to other hosts; `+
		`with --force they stay on its disk, and return if it joins again`, host, joinNames(refs)).Refusal
}

// EvictCopy asks whether a node may delete its copy of a version, which then no longer counts. Only the node sends it.
type EvictCopy struct {
	Node string `json:"node"`
	ID   string `json:"id"`
	// Others are the nodes on whose copies the proposer relies.
	Others []string `json:"others"`
}

func (l *Ledger) evictCopy(c *EvictCopy) Result {
	if refusal := l.CheckEvictCopy(c); refusal != nil {
		return Result{Refusal: refusal}
	}
	l.setCopyState(*l.datasets[c.ID], c.Node, NoCopy)
	return Result{}
}

// CheckEvictCopy returns the refusal that the command would get now, or nil.
func (l *Ledger) CheckEvictCopy(c *EvictCopy) *Refusal {
	d := l.Dataset(c.ID)
	if d.StateOn(c.Node) == NoCopy {
		return refuse(Unknown, datasetGoneWords, c.ID).Refusal
	}
	if slices.ContainsFunc(l.LiveMounting(c.ID), func(p *Placement) bool { return p.needsDataOn(c.Node) }) {
		return refuse(Conflict, "a container needs dataset %s on host %s", d.Ref(), l.NodeName(c.Node)).Refusal
	}
	others := 0
	for _, node := range l.LastingCopies(d) {
		if node != c.Node && slices.Contains(c.Others, node) {
			others++
		}
	}
	if others < DatasetCopies {
		return refuse(Conflict, "too few other hosts have dataset %s", d.Ref()).Refusal
	}
	return nil
}

// needsDataOn reports whether the container runs on a node, or may be about to.
func (p *Placement) needsDataOn(node string) bool {
	switch {
	case !p.NeedsData():
		return false
	case p.IsMigrating() && p.Migration.Other.Node == node, p.IsStandbyOn(node):
		return true
	case p.Waits() && p.Job != nil && len(p.Job.After) > 0: // the job before it may need the space for its own data
		return false
	}
	return p.Node == node || p.Waits()
}
