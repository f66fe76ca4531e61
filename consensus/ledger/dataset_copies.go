package ledger

import "slices"

// DatasetCopies is how many copies of each version the cluster keeps.
const DatasetCopies = 2

// ReportCopy says that a node has got a whole copy of a version, or has none any more. Only the node sends it.
type ReportCopy struct {
	Node string `json:"node"`
	ID   string `json:"id"`
	Gone bool   `json:"gone,omitempty"`
}

func (l *Ledger) reportCopy(c *ReportCopy) Result {
	d := l.datasets[c.ID]
	switch {
	case d.IsOn(c.Node) != c.Gone:
	case c.Gone:
		l.dropDatasetCopy(*d, c.Node)
	case l.nodes[c.Node] == nil:
		return refuse(Unknown, "node %s is not in the cluster", c.Node)
	case d == nil || d.Removed || d.IsPending():
		return refuse(Unknown, datasetGoneWords, c.ID)
	default:
		copied := *d
		copied.Nodes = slices.Sorted(slices.Values(append(slices.Clip(d.Nodes), c.Node)))
		l.putDataset(&copied)
	}
	return Result{}
}

func (l *Ledger) dropDatasetCopy(d Dataset, node string) {
	d.Nodes = slices.Concat(except(d.Nodes, func(n *string) bool { return *n == node })) // nil if it is empty, as after a snapshot
	l.putDataset(&d)
}

// DatasetsOn returns the versions of which a node has a copy, including removed ones, sorted by name and number.
func (l *Ledger) DatasetsOn(node string) (versions []*Dataset) {
	for _, d := range l.datasets {
		if d.IsOn(node) {
			versions = append(versions, d)
		}
	}
	slices.SortFunc(versions, byVersion)
	return versions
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
	l.dropDatasetCopy(*l.datasets[c.ID], c.Node)
	return Result{}
}

// CheckEvictCopy returns the refusal that the command would get now, or nil.
func (l *Ledger) CheckEvictCopy(c *EvictCopy) *Refusal {
	d := l.Dataset(c.ID)
	if !d.IsOn(c.Node) {
		return refuse(Unknown, datasetGoneWords, c.ID).Refusal
	}
	if slices.ContainsFunc(l.Mounting(c.ID), func(p *Placement) bool { return p.needsDataOn(c.Node) }) {
		return refuse(Conflict, "a container needs dataset %s on host %s", d.Ref(), l.NodeName(c.Node)).Refusal
	}
	others := 0
	for _, node := range d.Nodes {
		if node != c.Node && slices.Contains(c.Others, node) && l.nodes[node].Drained == "" {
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
	case p.IsMigrating() && p.Migration.Other.Node == node:
		return true
	}
	return p.Node == node || p.Waits()
}
