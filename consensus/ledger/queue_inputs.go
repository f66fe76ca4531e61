package ledger

import (
	"iter"
	"maps"
	"slices"

	"ddocker/sched"
)

// largeImage is how many bytes of an image a host must lack for a container to await the copy without a grant.
// Fewer bytes arrive within a few seconds. A change needs a new level.
const largeImage = 64 << 20

// Input is a dataset or a large image that a host must have before a container gets resources there. It is valid as long as
// its ledger does not change.
type Input struct {
	ID      string
	IsImage bool
	// Dataset is nil for an image, and for a version that has been removed.
	Dataset *Dataset

	ledger *Ledger
	layers []Layer
	bytes  int64 // of an image
}

// IsOn reports whether a node has the dataset, or all but a small part of the image.
func (in *Input) IsOn(node string) bool {
	if in.IsImage {
		return in.ledger.countMissing(in.ID, in.layers, in.bytes, node) < largeImage
	}
	return in.Dataset.IsOn(node)
}

// Holders iterates over the nodes that have a whole copy, in no order.
func (in *Input) Holders() iter.Seq[string] {
	if in.Dataset != nil {
		return slices.Values(in.Dataset.Nodes)
	}
	return maps.Keys(in.ledger.holders[in.ID])
}

// Inputs are the inputs of one container, its datasets first.
type Inputs []Input

// FirstLacking returns the first input that is not on a node, or nil.
func (inputs Inputs) FirstLacking(node string) *Input {
	for i := range inputs {
		if !inputs[i].IsOn(node) {
			return &inputs[i]
		}
	}
	return nil
}

// AreOn reports whether a node has all inputs.
func (inputs Inputs) AreOn(node string) bool { return inputs.FirstLacking(node) == nil }

// Need is equal for containers that ask for the same resources and have the same inputs.
type Need struct {
	demand sched.Demand
	inputs string
}

// Need returns the Need of a request with these inputs.
func (inputs Inputs) Need(r *sched.Request) Need {
	need := Need{demand: r.Demand()}
	for i := range inputs {
		need.inputs += inputs[i].ID + " "
	}
	return need
}

// InputsOf returns the inputs of a container in the queue.
func (l *Ledger) InputsOf(p *Placement) (inputs Inputs) {
	// In old logs, a queued container held its grant while its data arrived.
	if l.replaysBelow(28) {
		return nil
	}
	for _, m := range p.Data {
		inputs = append(inputs, Input{ID: m.ID, Dataset: l.Dataset(m.ID), ledger: l})
	}
	if p.Request.Demand() == (sched.Demand{}) { // it holds nothing, and would always fit the first host that has its images
		return inputs
	}
	for _, id := range append([]string{p.ImageID}, p.Mounted...) {
		// A host that has made the container has its images. If it does not list one, others may not list their copies either.
		if len(l.holders[id]) == 0 || p.IsMade() && !l.holders[id][p.Node] {
			continue
		}
		layers := l.layers(id)
		if bytes := l.sizeImage(id, layers); bytes >= largeImage {
			inputs = append(inputs, Input{ID: id, IsImage: true, ledger: l, layers: layers, bytes: bytes})
		}
	}
	return inputs
}

// InputsOfNew returns the inputs of a new container. Only a job is queued for its images: other clients wait in their create.
func (l *Ledger) InputsOfNew(c *Reserve) Inputs {
	draft := Placement{Request: c.Request, Data: c.Data}
	if c.Job != nil {
		draft.ImageID, draft.Mounted = c.ImageID, c.Mounted
	}
	return l.InputsOf(&draft)
}

// QueueHasInputs reports whether any container in the queue has inputs.
func (l *Ledger) QueueHasInputs() bool {
	for id := range l.waiting {
		if len(l.InputsOf(l.Placement(id))) > 0 {
			return true
		}
	}
	return false
}

// AwaitedInput returns an input without which a queued container cannot start anywhere, whatever becomes free, or nil.
func (l *Ledger) AwaitedInput(p *Placement) *Input {
	inputs := l.InputsOf(p)
	for i := range inputs {
		if in := &inputs[i]; !in.IsImage && (in.Dataset == nil || len(in.Dataset.Nodes) == 0) {
			return in
		}
	}
	lacking := inputs.FirstLacking(p.Node)
	if lacking == nil {
		return nil
	}
	eligible := l.Eligibility(p, ForQueue)
	for node := range lacking.Holders() {
		if _, fits := fitEmpty(l.nodes[node], p.Request); fits && eligible.Allows(node) {
			return nil
		}
	}
	return lacking
}

// FitsAfterCopy reports whether a host with free resources lacks only the inputs of a queued container.
func (l *Ledger) FitsAfterCopy(p *Placement) bool {
	inputs := l.InputsOf(p)
	return len(inputs) > 0 && slices.ContainsFunc(l.MayTakeAfterCopy(p), func(h *sched.Host) bool {
		_, fits := sched.Fit(h, p.RequestFor(h.ID))
		return fits && !inputs.AreOn(h.ID)
	})
}

// Admit reports whether a queue entry has no blocker, and then counts it as if it had its resources.
func (g *Gate) Admit(p *Placement) bool {
	if g.Blocker(p) != QueueBlockerNone {
		return false
	}
	g.pass(p)
	return true
}

// RequestFor returns what a queued container asks of a node.
func (p *Placement) RequestFor(node string) *sched.Request { return new(p.next(node)) }
