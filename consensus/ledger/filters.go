package ledger

import (
	"fmt"
	"slices"

	"ddocker/protocol"
	"ddocker/sched"
)

// This file has the rules that keep a container off a host. Creates, the queue, preemption, moves, backups and "ddocker why" all
// read them through an [Eligibility].
//
// Two other questions follow for an eligible host. Whether resources are free there is decided by [sched.Fit], [ReservedHosts] and
// the hard limit. Whether the host answers and can get the image is known only to the proposer.

// filter is a rule for hosts, which both checks and explains. It holds for every purpose, unless it says otherwise.
type filter struct {
	// prepare does the work that is the same for all hosts. It returns nil if the rule does not concern the container.
	prepare  func(*Eligibility) check
	severity Severity
	// rule is needed only if a caller treats the filter specially.
	rule Rule
	// onArrival exempts the host that already has the container.
	onArrival bool
	except    Purpose
	// Old logs must replay, so a new rule needs a new level. Below since, the rule held only for the purposes in earlier.
	since   int
	earlier Purpose
}

// filters is sorted by severity, so that the first exclusion of a host is the worst.
//
// A backup is worth having on a host where the container could not run as it is, and a restore may be the only way to the
// files. So both are exempt from several rules.
var filters = []filter{
	{prepare: filterHome, severity: Lasting, rule: RuleFiles, except: ^forCreate},
	// A group is tied only by containers outside it, which [Ledger.checkMove] checks once for all hosts.
	{prepare: filterTies, severity: Lasting, rule: RuleFiles, onArrival: true, except: forCreate | forRegroup | copyPurposes},
	// The proposer of a move evaluates the container's rules again, and names only hosts that meet them.
	{prepare: filterRequest, severity: Lasting, rule: RuleRequest, onArrival: true, except: ForMove | forQueuedMove | ForBackup | ForRestore},
	// The other purposes allocate resources at once, and so find out more exactly.
	{prepare: filterSize, severity: Lasting, except: ^(ForBackup | ForStandby)},
	{prepare: filterNamesakes, severity: Lasting, onArrival: true, except: ForRestore, since: 25, earlier: ^(ForQueue | forRegroup)},
	{prepare: filterGang, severity: Lasting, rule: ruleGang, except: ^(forCreate | queuePurposes)},
	{prepare: filterNetworks, severity: Lasting, onArrival: true, except: ForBackup | ForRestore},
	{prepare: filterVolumeTargets, severity: Lasting, except: ^forCreate},

	// A container that moves or is restored may stay stopped. [Ledger.grantOn] checks its ports when it gets resources.
	{prepare: filterForwardedPorts, severity: Temporary, rule: RulePorts, except: ForMove | copyPurposes, since: 25, earlier: ^forRegroup},

	// A backup is refused by its size instead. A host keeps the copies that it has, which may be the only way to start a container.
	{prepare: filterDisk, severity: Queueable, rule: RuleDisk, except: copyPurposes, since: 27},
	{prepare: filterAddress, severity: Queueable, rule: RuleAddress, except: ^queuePurposes},
	// After a move or a restore, the volumes follow when the container starts.
	{prepare: filterVolumes, severity: Queueable, rule: RuleVolumes, except: ForMove | copyPurposes},
	{prepare: filterAntiAffinity, severity: Queueable, rule: RuleAntiAffinity, except: ForBackup},
	{prepare: filterServices, severity: Queueable, except: ^ForMove},
	{prepare: filterHardLimit, severity: Queueable, except: ^queuePurposes, since: 30},
	// This is last, so a host that it excludes lacks nothing else. Moves, restores and failovers fetch their inputs themselves.
	{prepare: filterData, severity: Queueable, rule: RuleData, except: ^(forCreate | queuePurposes), since: 28},
}

// Rule names filters. Rules are bits, so that a caller can name several.
type Rule uint16

// The rules that callers tell apart.
const (
	RuleFiles        Rule = 1 << iota // the container's files, volumes or networks tie it to another host
	RuleRequest                       // the request names another host, or has a constraint
	RuleAddress                       // the container that it replaces still has its address
	RuleVolumes                       // its volumes cannot come to the host now
	RuleAntiAffinity                  // the host has a container that it must avoid
	RulePorts                         // the host forwards one of its ports
	RuleDisk                          // the host's disk is full
	RuleData                          // the host lacks one of its [Inputs]
	ruleGang
)

// Is reports whether the rule is one of these.
func (r Rule) Is(rules Rule) bool { return r&rules != 0 }

// check examines one host. It returns the zero objection if the host passes.
type check func(*Node) objection

// objection has the Kind and What of a [sched.Shortage].
type objection struct {
	kind sched.Kind
	what string
}

// because returns the objection with a reason in which "it" is the host, or none if the reason is empty. The container's owner
// reads the reason, so it must name nothing of other users.
func because(reason string) objection {
	if reason == "" {
		return objection{}
	}
	return objection{sched.Unschedulable, reason}
}

// lacking returns the objection for a shortage, or none for the zero shortage.
func lacking(shortage sched.Shortage) objection { return objection{shortage.Kind, shortage.What} }

// allowOnly returns a check that excludes all nodes but these.
func allowOnly(nodes []string, reason string) check {
	return func(n *Node) objection {
		if slices.Contains(nodes, n.Node) {
			return objection{}
		}
		return because(reason)
	}
}

// filterHome keeps a new container with its networks, volumes and compose project.
func filterHome(e *Eligibility) check {
	if e.home == "" {
		return nil
	}
	return allowOnly([]string{e.home}, e.whyHome)
}

// filterTies keeps an existing container with what it cannot take along.
func filterTies(e *Eligibility) check {
	if why := e.whyConfined(); why != "" {
		return allowOnly(nil, why)
	}
	if e.purpose == forQueuedMove {
		return allowOnly(e.placement.QueueEntry.Relocation.Nodes, "the container's files cannot move there")
	}
	return nil
}

// whyConfined says why a container that is queued or moves cannot leave its host, or returns "".
func (e *Eligibility) whyConfined() string {
	l, p := e.ledger, e.placement
	if e.purpose == forQueuedMove && len(l.migrating) >= maxMigrations {
		return "too many containers are moving"
	}
	if e.purpose == forQueuedMove && p.NeedsRemount() {
		return "the container has not got its restored volume yet"
	}
	if e.purpose != ForQueue {
		return l.WhyTied(p)
	}
	if p.QueueEntry == nil || p.QueueEntry.Stays {
		return "the container's files are on another host"
	}
	if refusal := l.checkMove(e.group(), true); refusal != nil {
		return refusal.Message
	}
	return ""
}

// filterRequest applies the host and the constraints of the request.
func filterRequest(e *Eligibility) check {
	host, only := e.placement.Request.Host, e.placement.Request.Only
	if e.isFor(forRegroup | ForStandby) {
		host = "" // it is only where the container began
	}
	if host == "" && len(only) == 0 {
		return nil
	}
	rules := &sched.Request{Host: host, Only: only}
	return func(n *Node) objection {
		shortage, _ := rules.Admits(n.host)
		return lacking(shortage)
	}
}

// filterSize excludes hosts that could not run the container even if they were empty.
func filterSize(e *Eligibility) check {
	return func(n *Node) objection {
		request := anywhere(e.placement.Request)
		request.Ports = nil
		h := emptied(n)
		if e.purpose == ForBackup { // a GPU in repair must not end the backups on its host
			h = inService(n)
		}
		if shortage, fits := fitAnywhere(h, request); !fits {
			return because("it " + shortage.Predicate())
		}
		return objection{}
	}
}

// filterNamesakes excludes hosts on which the container would get another user's network or volume.
func filterNamesakes(e *Eligibility) check {
	hasNamesakes := func(name string) bool {
		o := e.ledger.Object(Volume, name)
		return o != nil && len(o.Namesakes) > 0
	}
	if len(e.ledger.lostObjects) == 0 && !slices.ContainsFunc(e.placement.Volumes, hasNamesakes) {
		return nil
	}
	keys := objectKeysOf(e.placement.Networks, e.placement.Volumes, "")
	if len(keys) == 0 {
		return nil
	}
	return func(n *Node) objection {
		if e.ledger.hasNamesake(n, keys...) {
			return because("it has another network or volume of the same name")
		}
		return objection{}
	}
}

// filterGang excludes hosts on which the members of a gang could not reach each other.
func filterGang(e *Eligibility) check {
	gang := e.placement.Gang()
	if gang == nil {
		return nil
	}
	needsNetwork := gang.Size > 1 && gang.Network != GangHostNetwork
	return func(n *Node) objection {
		hasRDMA := n.Survey != nil && n.Survey.RDMA
		if gang.RDMA && !hasRDMA {
			return because("it has no active RDMA port")
		}
		if why := n.WhyUnable(); needsNetwork && why != "" {
			return because("it cannot join multi-host networks: " + why)
		}
		return objection{}
	}
}

// filterNetworks excludes hosts to which the container's multi-host networks cannot be extended.
func filterNetworks(e *Eligibility) check {
	p := e.placement
	if len(p.Networks) == 0 {
		return nil
	}
	leaving := uses{}
	if e.purpose != forCreate {
		if len(p.Endpoints) == 0 {
			return nil
		}
		for _, member := range e.group() {
			leaving.add(member, 1)
		}
	}
	return func(n *Node) objection { return because(e.ledger.whyUnjoinable(p.Networks, n, leaving, p.Apart)) }
}

// filterVolumeTargets excludes hosts that can never take the volumes which may follow a new container.
func filterVolumeTargets(e *Eligibility) check {
	volumes := e.ledger.listFilled(e.create, e.create.Follow)
	return func(n *Node) objection {
		for _, o := range volumes {
			if o.Home != n.Node && e.ledger.hasOtherVolume(n, o) {
				return because("it has another volume with the name " + o.Name)
			}
		}
		return because(e.create.Excluded[n.Node])
	}
}

// filterForwardedPorts excludes hosts that forward one of the container's ports to another user's container.
func filterForwardedPorts(e *Eligibility) check {
	if len(e.placement.Request.Ports) == 0 {
		return nil
	}
	var taken map[string]sched.Shortage
	if e.purpose == forCreate {
		taken, _ = e.ledger.PortForwarders(e.create)
	} else {
		taken = e.ledger.forwardersOf(e.placement)
	}
	return func(n *Node) objection { return lacking(taken[n.Node]) }
}

// filterDisk keeps new work off hosts whose disk is full.
func filterDisk(e *Eligibility) check {
	return func(n *Node) objection {
		switch {
		case n.FullDisk == nil, e.needsFilesOn(n):
			return objection{}
		case n.FullDisk.Shortage == protocol.ShortOfInodes:
			return because(`its disk is full, with too few inodes (see "ddocker system df -v")`)
		}
		return because(`its disk is full (see "ddocker system df -v")`)
	}
}

// needsFilesOn reports whether the container is its owner's way to files on the node, and so is not new work there.
func (e *Eligibility) needsFilesOn(n *Node) bool {
	p := e.placement
	switch {
	case e.purpose == forCreate:
		isOnlyHost := e.home == n.Node || p.Request.Host == n.Name || p.Request.Host == n.Node
		return e.create.Maintenance && isOnlyHost
	case n.Node != p.Node:
		return false
	case e.purpose == ForMove: // a resize
		return true
	}
	return p.Job == nil && (p.QueueEntry == nil || p.QueueEntry.Stays)
}

// filterAddress excludes all hosts while the container shares its address with the container that it replaces.
func filterAddress(e *Eligibility) check {
	twin := e.ledger.AddressTwin(e.placement)
	if twin == nil || twin.ID != e.placement.Recreates {
		return nil
	}
	return allowOnly(nil, "it gets its address when compose has removed the old container")
}

// filterVolumes excludes hosts to which the container's volumes cannot come now.
func filterVolumes(e *Eligibility) check {
	l, p := e.ledger, e.placement
	switch e.purpose {
	case forCreate:
		return l.checkPins(l.listFilled(e.create, e.create.Follow), e.create.DraftForVolumes())
	case forRegroup:
		return l.checkPins(l.listFilled(&Reserve{}, e.regroup.Follow), e.group()...)
	}
	mayBeAway := func(name string) bool {
		o := l.Object(Volume, name)
		return o != nil && o.Filled
	}
	if p.QueueEntry == nil || !slices.ContainsFunc(p.Volumes, mayBeAway) {
		return nil
	}
	return func(n *Node) objection {
		if l.MayGetVolumes(p, n.Node) {
			return objection{}
		}
		return because("the container needs a volume that is on another host")
	}
}

// checkPins returns the check of whether volumes can follow a group of containers.
func (l *Ledger) checkPins(volumes []*Object, group ...*Placement) check {
	return func(n *Node) objection {
		for _, o := range volumes {
			if pin := l.FindPin(o, n.Node, group[0], group[1:]...); pin != nil {
				return because(l.ExplainPin(o, pin))
			}
		}
		return objection{}
	}
}

// filterAntiAffinity excludes the hosts of the containers that this container must avoid.
func filterAntiAffinity(e *Eligibility) check {
	if len(e.placement.Avoids) == 0 {
		return nil
	}
	return func(n *Node) objection {
		var crowd *Crowd
		if e.isFor(copyPurposes) { // these ask about one host, often for every container
			crowd = e.ledger.crowdOn(e.placement, n)
		} else {
			crowd = e.Crowd()
		}
		shortage, _ := crowd.RulesOut(n.Node)
		return lacking(shortage)
	}
}

// filterServices makes a drain wait for the host of the other compose services that mount the container's volumes.
func filterServices(e *Eligibility) check {
	isDrain := e.move != nil && e.move.Round != 0
	if !isDrain {
		return nil
	}
	nodes := e.ledger.findMeeting(e.placement, e.move.Volumes).gone
	if len(nodes) == 0 {
		return nil
	}
	return allowOnly(nodes, fmt.Sprintf("another service that mounts its volume is on host %s", e.ledger.NodeName(nodes[0])))
}

// filterData excludes hosts on which the container would hold its resources during a long copy.
func filterData(e *Eligibility) check {
	inputs := e.ledger.InputsOf(e.placement)
	if e.purpose == forCreate {
		inputs = e.ledger.InputsOfNew(e.create)
	}
	if len(inputs) == 0 {
		return nil
	}
	return func(n *Node) objection {
		switch lacking := inputs.FirstLacking(n.Node); {
		case lacking == nil:
			return objection{}
		case lacking.IsImage:
			return because("it has no copy of the image yet")
		}
		return because("it has no copy of the dataset yet")
	}
}
