package ledger

import (
	"encoding/json"
	"slices"

	"ddocker/sched"
)

// Amend is an Observe that lists only what differs from the node's observation in the ledger. It has
// the effect of the whole Observe, or is refused because that observation has changed.
type Amend struct {
	Node          string `json:"node"`
	Revision      uint64 `json:"of"` // of the observation that it changes
	Seen          uint64 `json:"seen,omitempty"`
	Unschedulable string `json:"closed,omitempty"`
	Store         string `json:"store,omitempty"`

	Containers edit[UnmanagedContainer] `json:"containers,omitzero"`
	Ports      edit[sched.Socket]       `json:"ports,omitzero"`
	Addresses  edit[string]             `json:"addresses,omitzero"`
	GPUs       edit[UnavailableGPU]     `json:"cards,omitzero"`
	Images     edit[Holding]            `json:"holdings,omitzero"`
	Mounts     edit[Mount]              `json:"mounts,omitzero"`
}

// Report returns the command that makes o the node's observation: an Amend where the ledger can
// take one, otherwise the whole Observe.
func (l *Ledger) Report(o Observe) Command {
	n := l.nodes[o.Node]
	if n == nil || n.revision == 0 {
		return Command{Observe: &o}
	}
	was := &n.Observed
	return Command{Amend: &Amend{
		Node: o.Node, Revision: n.revision, Seen: o.Seen, Unschedulable: o.Unschedulable, Store: o.Store,
		Containers: newEdit(was.Containers, o.Containers),
		Ports:      newEdit(was.Ports, o.Ports),
		Addresses:  newEdit(was.Addresses, o.Addresses),
		GPUs:       newEdit(was.GPUs, o.GPUs),
		Images:     newEdit(was.Images, o.Images),
		Mounts:     newEdit(was.Mounts, o.Mounts),
	}}
}

func (l *Ledger) amend(c *Amend) Result {
	n := l.nodes[c.Node]
	if n == nil || n.revision == 0 || n.revision != c.Revision {
		return refuse(Conflict, "the report of node %s changes a state that the ledger does not have", c.Node)
	}
	was := &n.Observed
	return l.observe(&Observe{
		Node: c.Node, Seen: c.Seen, Unschedulable: c.Unschedulable, Store: c.Store,
		Containers: c.Containers.apply(was.Containers),
		Ports:      c.Ports.apply(was.Ports),
		Addresses:  c.Addresses.apply(was.Addresses),
		GPUs:       c.GPUs.apply(was.GPUs),
		Images:     c.Images.apply(was.Images),
		Mounts:     c.Mounts.apply(was.Mounts),
	})
}

// revise notes that the present command changes n.Observed. Every such command must call it.
func (l *Ledger) revise(n *Node) {
	// In old logs, hosts always reported everything, so reports had no revisions.
	if !l.replaysBelow(10) {
		n.revision = l.index
	}
}

// edit turns one list into another.
type edit[T any] struct {
	Drop []int     `json:"drop,omitempty"` // positions in the old list, ascending
	Put  map[int]T `json:"put,omitempty"`  // by position in the new list
}

// newEdit returns the edit that turns was into now. It is the smallest one if the items that stay
// keep their order.
func newEdit[T any](was, now []T) (e edit[T]) {
	position := make(map[string]int, len(was))
	for at, item := range was {
		if text, err := json.Marshal(item); err == nil {
			position[string(text)] = at
		}
	}
	next := 0 // the first item of was that is neither kept nor dropped yet
	dropUpTo := func(end int) {
		for ; next < end; next++ {
			e.Drop = append(e.Drop, next)
		}
	}
	for at, item := range now {
		text, _ := json.Marshal(item) // after an error the item is put, and Encode reports the error
		if old, ok := position[string(text)]; ok && old >= next {
			dropUpTo(old)
			next++
			continue
		}
		if e.Put == nil {
			e.Put = map[int]T{}
		}
		e.Put[at] = item
	}
	dropUpTo(len(was))
	return e
}

// apply returns the new list, and leaves was as it is. It ignores positions outside the lists.
func (e edit[T]) apply(was []T) (now []T) {
	for at := 0; ; {
		if item, ok := e.Put[len(now)]; ok {
			now = append(now, item)
			continue
		}
		if at == len(was) {
			return now
		}
		if _, dropped := slices.BinarySearch(e.Drop, at); !dropped {
			now = append(now, was[at])
		}
		at++
	}
}
