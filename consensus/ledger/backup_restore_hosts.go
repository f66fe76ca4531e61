package ledger

import "time"

// maxRestoreHosts limits how many hosts are asked for the disk space of one restore.
const maxRestoreHosts = 16

// RestoreHosts says where a container could be restored. Only the hosts know whether they have the disk space.
type RestoreHosts struct {
	// Nodes begins with the one that the ledger chooses by itself. It is empty if there is no choice.
	Nodes []string
	// Source has the container's restore point. Bytes are those of all restored files.
	Source string
	Bytes  int64
}

// ListRestoreHosts returns the choices for [RestoreContainer.To] among the hosts that answer.
func (l *Ledger) ListRestoreHosts(c RestoreContainer, answers func(node string) bool, now time.Time) (hosts RestoreHosts) {
	p := l.PlacementOrLost(c.Placement)
	planOn := func(node string) (plan *ContainerRestorePlan) {
		c.To = node
		if c.Standby == "" {
			plan, _ = l.PlanContainerRestore(&c)
		} else if p != nil {
			_, plan = l.planFailover(p, node, now, false)
		}
		return plan
	}

	usual := planOn("")
	if usual == nil || usual.Point == nil || c.Discard {
		return hosts
	}
	hosts = RestoreHosts{Nodes: []string{usual.Node}, Source: usual.Copy.Node, Bytes: usual.Copy.Bytes}
	for _, point := range usual.Points() {
		if point != usual.Copy {
			hosts.Bytes += point.Bytes
		}
	}

	for _, n := range l.Nodes() {
		isOpen := n.Node != usual.Node && n.Unschedulable() == "" && answers(n.Node)
		if isOpen && len(hosts.Nodes) < maxRestoreHosts && planOn(n.Node) != nil {
			hosts.Nodes = append(hosts.Nodes, n.Node)
		}
	}
	return hosts
}

// Choose returns [RestoreContainer.To]: the first host with room, or "" if that is the usual one or if none has any.
func (h RestoreHosts) Choose(hasRoom func(node string) bool) string {
	if len(h.Nodes) < 2 || hasRoom(h.Nodes[0]) {
		return ""
	}
	for _, node := range h.Nodes[1:] {
		if hasRoom(node) {
			return node
		}
	}
	return ""
}
