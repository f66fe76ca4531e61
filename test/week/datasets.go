package week

import (
	"slices"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/node/queue"
	"ddocker/protocol"
)

// dataset is on one host when its first job is submitted. Other hosts copy it when the leader asks them to.
type dataset struct {
	name     string
	source   int // the number of that host, modulo the lab's hosts
	copyTime time.Duration
	nodes    []string // those that have it
}

// isOn reports whether a node has the dataset. Every node has the nil dataset.
func (d *dataset) isOn(node string) bool { return d == nil || slices.Contains(d.nodes, node) }

// transfer is a copy under way.
type transfer struct {
	queue.Fetch
	ends time.Duration
}

// mount returns the mounts of a dataset, which may be nil, and creates the dataset at its first use.
func (l *lab) mount(d *dataset) []ledger.DataMount {
	if d == nil {
		return nil
	}
	if l.datasets[d.name] == nil {
		l.datasets[d.name] = d
		l.addCopy(d, l.nodes[d.source%len(l.nodes)])
	}
	return []ledger.DataMount{{ID: d.name, Name: d.name, Number: 1, Target: "/data"}}
}

func (l *lab) addCopy(d *dataset, node string) {
	d.nodes = append(d.nodes, node)
	l.apply(ledger.Command{AddDataset: &ledger.AddDataset{ID: d.name, Name: d.name, Node: node, Content: protocol.DatasetContent{Digest: d.name}}})
}

// beginCopies begins the copies that the leader asks for.
func (l *lab) beginCopies() {
	mayNeedCopy := func(t *task) bool { return t.state == waiting && t.data != nil && len(t.data.nodes) < len(l.nodes) }
	if !slices.ContainsFunc(l.tasks, mayNeedCopy) {
		return
	}
	for _, f := range queue.PlanAllFetches(l.Ledger, l.clock(), l.facts(), l.listActivities()) {
		if !slices.ContainsFunc(l.transfers, func(t transfer) bool { return t.Fetch == f }) {
			l.transfers = append(l.transfers, transfer{f, l.now + l.datasets[f.ID].copyTime})
			l.Copies++
		}
	}
}

func (l *lab) endCopies() {
	hasEnded := func(t transfer) bool { return t.ends <= l.now }
	for _, t := range l.transfers {
		if hasEnded(t) {
			l.addCopy(l.datasets[t.ID], t.Node)
		}
	}
	l.transfers = slices.DeleteFunc(l.transfers, hasEnded)
}

// facts returns what the leader knows apart from the ledger.
func (l *lab) facts() queue.Facts {
	facts := allWell()
	facts.Fetches = map[queue.Fetch]queue.FetchState{}
	for _, t := range l.transfers {
		facts.Fetches[t.Fetch] = queue.FetchRunning
	}
	return facts
}
