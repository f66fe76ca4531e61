package ledger

import "reflect"

// MayPropose refuses a command that node from may not propose. Only the node itself can report on
// its machine, its engine and its containers. Any node may propose what users ask for, because
// users may contact any node. No node may propose an entry that other nodes cannot read.
//
// The leader calls it before it appends the command to the log.
func (l *Ledger) MayPropose(from string, c *Command) *Refusal {
	need := c.Version
	if c.Raise != nil { // the leader raises the level, once it has asked the nodes
		need = max(need, c.Raise.To)
	}
	if need > l.Level() {
		return &Refusal{Code: Invalid, Message: "node " + l.NodeName(from) + " proposed a command that not all nodes can read"}
	}

	actions := c.actions()
	if len(actions) == 0 {
		return &Refusal{Code: Invalid, Message: "node " + l.NodeName(from) + " proposed a command that nodes may not propose"}
	}
	var nodes []string
	for _, a := range actions {
		nodes = append(nodes, a.proposers(l)...)
	}
	for _, node := range nodes {
		if node != from {
			return &Refusal{Code: Invalid, Message: "node " + l.NodeName(from) + " proposed a command that only node " + l.NodeName(node) + " may propose"}
		}
	}
	return nil
}

// anyNode lets every node propose a verb. That includes the leader's verbs, because the leader may have changed since.
func anyNode[T any](*Ledger, *T) []string { return nil }

// itsNode lets only the node in the verb's field Node propose it.
func itsNode[T any](_ *Ledger, c *T) []string {
	return []string{reflect.ValueOf(c).Elem().FieldByName("Node").Interface().(string)}
}

// itsNodeIfAny is itsNode, but lets every node propose the verb if it names no node.
func itsNodeIfAny[T any](l *Ledger, c *T) []string {
	if nodes := itsNode(l, c); nodes[0] != "" {
		return nodes
	}
	return nil
}

func proposersOfConfirm(l *Ledger, c *Confirm) []string { return l.holderOf(c.Placement, c.Node) }

func proposersOfLimit(l *Ledger, c *Limit) []string { return l.holderOf(c.Placement, "") }

func proposersOfConfirms(_ *Ledger, all *Confirms) (nodes []string) {
	for _, c := range *all {
		nodes = append(nodes, c.Node)
	}
	return nodes
}

func proposersOfRelease(l *Ledger, c *Release) []string {
	if c.Expired && c.Node == "" {
		return nil // the proposer gives up its own reservation; the ledger checks that there is no container
	}
	return l.holderOf(c.Placement, c.Node)
}

func proposersOfRest(_ *Ledger, c *Rest) []string {
	if c.Quit {
		return nil
	}
	return []string{c.Node}
}

func proposersOfWake(_ *Ledger, c *Wake) []string {
	if c.Wait {
		return nil
	}
	return []string{c.Node}
}

func proposersOfRemove(_ *Ledger, c *Remove) []string {
	if !c.Left {
		return nil
	}
	return []string{c.Node}
}

func proposersOfRestore(_ *Ledger, c *RestoreContainer) []string {
	if c.Standby == "" {
		return nil
	}
	return []string{c.Standby}
}

func proposersOfNameImage(_ *Ledger, c *NameImage) []string {
	if c.Image.Node == "" {
		return nil // the ledger checks that some node has listed the image
	}
	return []string{c.Image.Node}
}

func proposersOfMade(l *Ledger, c *Made) []string {
	if l.mayReportMade(c) {
		return nil
	}
	return []string{c.Node}
}

// holderOf returns the node that holds the placement: node if it is not empty, otherwise the holder
// in the ledger. It returns none if the placement does not exist.
func (l *Ledger) holderOf(placement, node string) []string {
	if node != "" {
		return []string{node}
	}
	if p := l.Placement(placement); p != nil {
		return []string{p.Node}
	}
	return nil
}

// mayReportMade reports whether every node may report that an engine has made the object, because the
// report does not contradict the ledger. The report comes from the node that received the user's
// request, and the engine may be that of another node.
func (l *Ledger) mayReportMade(c *Made) bool {
	o := l.objects[objectKey{c.Kind, c.Name}]
	if o == nil || c.Found {
		return o == nil
	}
	i, has := o.Instance(c.Node)
	return !has && c.Block == 0 || has && i.ID == c.ID && i.Block == c.Block // only the node that requested it knows whether it was found there
}
