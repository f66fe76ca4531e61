package ledger

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"ddocker/sched"
	"ddocker/settings"
)

func (l *Ledger) register(c *Register) Result {
	if c.Node == "" || c.Name == "" {
		return refuse(Invalid, "a node needs an ID and a name")
	}
	if n := l.NodeNamed(c.Name); n != nil && n.Name == c.Name && n.Node != c.Node {
		return refuse(Conflict, "a node named %s is already in the cluster, at %s: start this one with another --name", c.Name, n.Address)
	}
	if gone := l.GoneNode(c.Node); gone != nil {
		return refuse(Unknown, "node %s was removed from the cluster by %s at %s", c.Name, gone.By, gone.At.Format(time.RFC3339))
	}
	n := Node{held: map[string]*Placement{}}
	if old := l.nodes[c.Node]; old != nil {
		n = *old
	}
	if n.Name = c.Name; l.nodes[c.Node] == nil {
		l.welcome(&n)
	}
	if n.Address != c.Address {
		l.published = l.index // the node's published ports answer at the new address
	}
	had := n.Capacity.GPUs
	n.Register = *c
	if n.Keep = false; c.Keep {
		n.Capacity.GPUs = had
	}
	if l.nodes[c.Node] == nil {
		l.inheritLeftovers(&n)
	}
	l.putNode(&n)
	return Result{}
}

func (l *Ledger) observe(c *Observe) Result {
	old := l.nodes[c.Node]
	if old == nil {
		return refuse(Unknown, "node %s is not in the cluster", c.Node)
	}
	images := l.observeImages(old, c)
	n := *old
	if c.Unschedulable != EngineSilent {
		n.EngineDown = time.Time{}
	} else if n.EngineDown.IsZero() && !l.replaysBelow(29) { // in old logs, the time was not recorded
		n.EngineDown = l.at.UTC()
	}
	n.Observed = *c
	n.Observed.Images = old.Observed.Images
	n.Observed.Containers = l.withMoving(old, c.Containers)
	n.evicted = n.evictedSince(c.Seen)
	l.putNode(&n)
	l.rememberImages(old, images, l.index)
	l.setHoldings(c.Node, images)
	l.dropReturnedImages(l.nodes[c.Node])
	l.forgetLost(old.Observed.Images)
	l.forgetFound(c)
	return Result{}
}

// SettingsChangedWords refuse a change of other settings than those that its author has seen.
const SettingsChangedWords = `nothing was changed, because somebody else has changed the settings meanwhile: see "ddocker config show", and repeat the command`

func (l *Ledger) configure(s *settings.Settings) Result {
	if s.Buffer.Cores < 0 || s.Buffer.Memory < 0 {
		return refuse(Invalid, "the buffer of a host must not be negative")
	}
	whole := s.WithDefaults()
	if whole.ImageReplicas < 1 || whole.ImageDisk < 1 || whole.ImageDisk > 100 {
		return refuse(Invalid, "image_replicas must be at least 1, and image_disk_percent from 1 to 100")
	}
	whole.Stopped = cmp.Or(s.Stopped, l.settings.Stopped) // only stored logs and snapshots lack it
	before := l.settings.VolumeBackup
	if l.settings = whole; whole.VolumeBackup != before {
		l.settleBackups()
	}
	for _, n := range l.nodes {
		n.host.Buffer = l.buffer()
	}
	return Result{}
}

func (l *Ledger) buffer() sched.Buffer {
	return sched.Buffer{Cores: l.settings.Buffer.Cores, Memory: l.settings.Buffer.Memory}
}

// putNode adds or replaces a node. It recomputes the node's host, and with it the sums that depend
// on it.
func (l *Ledger) putNode(n *Node) {
	if old := l.nodes[n.Node]; old != nil {
		l.dropHost(old)
	}
	n.host = &sched.Host{
		ID: n.Node, Name: n.Name, Unschedulable: n.Unschedulable(),
		Cores: n.Capacity.Cores, Memory: n.Capacity.Memory, Topology: n.Capacity.Topology,
		Buffer: l.buffer(), Held: l.held(n, ""),
		// In old logs, the size of a GPU did not matter to the choice.
		IgnoresSizes: l.replaysBelow(36),
	}
	for port := range n.host.Held.Ports() {
		l.ports.add(port, 1)
	}
	n.guests = slices.DeleteFunc(l.listOtherSides(n.Node), func(p *Placement) bool { return !p.Migration.Other.Holds })
	n.spared = nil
	for _, p := range n.held {
		if p.Rests() {
			n.spare(p)
		}
	}
	l.nodes[n.Node] = n
	at, _ := slices.BinarySearchFunc(l.hosts, n.host, byName)
	l.hosts = slices.Insert(l.hosts, at, n.host)
	l.updateClaims(n)
}

// Unschedulable returns the reason why the node accepts no new containers, or "" if it does.
func (n *Node) Unschedulable() string {
	if n.Drained != "" {
		return "drained " + describeDrainer(n.Drained, n.DrainReason)
	}
	return n.Observed.Unschedulable
}

// IsLeaving reports whether the node is drained because it leaves the cluster.
func (n *Node) IsLeaving() bool { return strings.HasSuffix(n.Drained, LeaveSuffix) }

// EngineSilent is the [Observe.Unschedulable] of a node whose engine does not answer. It is stored, so it must not change.
const EngineSilent = "out of order: its Docker Engine does not answer"

// unnamedUser stands for a user without a name. It is stored in the ledger, so it must not change.
const unnamedUser = "somebody"

func (l *Ledger) drain(c *Drain) Result {
	old := l.nodes[c.Node]
	if old == nil {
		return refuse(Unknown, "node %s is not in the cluster", c.Node)
	}

	reason := old.DrainReason
	if c.Reason != nil {
		reason = *c.Reason
	}
	if refusal := checkDrainReason(reason); refusal != nil {
		return Result{Refusal: refusal}
	}

	evacuation := l.nextEvacuation(old, c)
	n := *l.nodes[c.Node]
	n.Evacuation = evacuation
	n.Drained, n.DrainReason = cmp.Or(c.By, unnamedUser), reason
	if c.Open {
		n.Drained, n.DrainReason = "", ""
	}
	l.putNode(&n)
	return Result{}
}

func (l *Ledger) vote(c *Vote) Result {
	old := l.nodes[c.Node]
	if old == nil {
		return refuse(Unknown, "node %s is not in the cluster", c.Node)
	}
	if c.Want != "" && c.Want != Always && c.Want != Never {
		return refuse(Invalid, "invalid vote setting %q: use %q, %q or none", c.Want, Always, Never)
	}
	n := *old
	n.Vote = c.Want
	l.putNode(&n)
	return Result{}
}

// notInLabelKey reports whether the key of a label must not contain the character, because
// placement rules could not refer to it.
func notInLabelKey(r rune) bool {
	return (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && (r < '0' || r > '9') && !strings.ContainsRune("._-", r)
}

func (l *Ledger) labelNode(c *LabelNode) Result {
	old := l.nodes[c.Node]
	if old == nil {
		return refuse(Unknown, "node %s is not in the cluster", c.Node)
	}
	n := *old
	n.Labels = map[string]string{}
	maps.Copy(n.Labels, old.Labels)
	for key, value := range c.Labels {
		if key == "" || len(key) > maxLabel || len(value) > maxLabel {
			return refuse(Invalid, "a label needs a key, and its key and value may have at most %d bytes each", maxLabel)
		}
		if strings.ContainsFunc(key, notInLabelKey) || key == "node" {
			return refuse(Invalid, "invalid label key %q: use letters, digits, dots, dashes and underscores, and not \"node\"", key)
		}
		if n.Labels[key] = value; value == "" {
			delete(n.Labels, key)
		}
	}
	if len(n.Labels) > MaxLabels {
		return refuse(Invalid, "node %s would have more than %d labels", n.Name, MaxLabels)
	}
	l.putNode(&n)
	return Result{}
}

// dropHost removes a node's host from the list, and its ports from the cluster's counts.
func (l *Ledger) dropHost(n *Node) {
	for port := range n.host.Held.Ports() {
		l.ports.add(port, -1)
	}
	if at, ok := slices.BinarySearchFunc(l.hosts, n.host, byName); ok {
		l.hosts = slices.Delete(l.hosts, at, at+1)
	}
}

func byName(a, b *sched.Host) int { return cmp.Compare(a.Name, b.Name) }

// Zone returns the node's label "zone". Nodes of one zone are expected to fail together.
func (n *Node) Zone() string { return n.Labels["zone"] }

// GPUsOfOthers returns the GPUs of a node that other users' placements hold, wholly or in part, also for a move.
func (l *Ledger) GPUsOfOthers(node, user string) (uuids []string) {
	for _, p := range l.Live(node) {
		if p.Owner != user {
			uuids = append(uuids, p.Grant.GPUs...)
		}
	}
	for _, p := range l.listOtherSides(node) {
		if other := &p.Migration.Other; other.Holds && p.Owner != user {
			uuids = append(uuids, other.Place.GPUs...)
		}
	}
	return uuids
}

// IsJoining reports whether the node has not yet reported its containers. Until then it gets no new ones.
func (n *Node) IsJoining() bool { return n.Observed.Node == "" }
