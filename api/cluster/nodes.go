package cluster

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"ddocker/api/fleet"
	"ddocker/api/local"
	"ddocker/api/request"
	"ddocker/api/status"
	"ddocker/api/wire"
	"ddocker/consensus"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/machine/gpu"
	"ddocker/protocol"
	"ddocker/sched"
)

// nodeRow is a node with what is needed to hide who has its unavailable GPUs.
type nodeRow struct {
	protocol.Node
	nameless    string                 // Reason without them
	unavailable []sched.Unavailability // from which Closed of each GPU was made
}

func (a *Cluster) listNodes(w http.ResponseWriter, c *fleet.Call) error {
	var wait *fleet.Wait
	if a.Cfg.Wait != nil {
		wait = a.Cfg.Wait(c.Context())
	}
	var can map[string]request.Abilities
	if wait == nil { // hosts that wait would not answer
		can = a.Hosts.Abilities(c.Context(), []request.Need{{Met: func(can *request.Abilities) bool { return can.MissingLimits == engine.MissingLimits{} }}})
	}

	roles := a.roles()
	rows := []nodeRow{}
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		lost := l.MissingByHost()
		for _, n := range l.Nodes() {
			r := a.nodeRow(l, n, roles)
			missing := joinReasons(can[n.Node].MissingLimits.String(), missingWords(lost[n.Name]))
			r.Reason, r.nameless = joinReasons(r.Reason, missing), joinReasons(r.nameless, missing)
			if wait != nil && r.State != "down" {
				r.showWait(wait, n.Node == a.Cfg.Self)
			}
			rows = append(rows, r)
		}
	})
	if a.OnlyOwn(c) {
		for i := range rows {
			rows[i].hideNames()
		}
	}
	wire.Reply(w, http.StatusOK, rows)
	return nil
}

// showWait adds the node's part in the upgrade for which the asked node waits.
func (r *nodeRow) showWait(wait *fleet.Wait, isAsked bool) {
	why := ""
	switch {
	case slices.Contains(wait.Old, r.ID):
		why = "must be upgraded"
	case isAsked || len(wait.Old) > 0:
		why = wait.Reason
	}

	r.Version = cmp.Or(wait.Versions[r.ID], r.Version)
	r.Reason, r.nameless = joinReasons(why, r.Reason), joinReasons(why, r.nameless)
}

// missingWords says how many containers and volumes a host lacks, or returns "".
func missingWords(m ledger.Missing) string {
	var parts []string
	for i, n := range []int{len(m.Containers), len(m.Volumes)} {
		switch kind := []string{"container", "volume"}[i]; {
		case n == 1:
			parts = append(parts, "1 "+kind)
		case n > 1:
			parts = append(parts, fmt.Sprintf("%d %ss", n, kind))
		}
	}
	switch len(m.Containers) + len(m.Volumes) {
	case 0:
		return ""
	case 1:
		return parts[0] + ` is missing from its engine: see "ddocker doctor"`
	}
	return strings.Join(parts, " and ") + ` are missing from its engine: see "ddocker doctor"`
}

// hideNames removes who has the node's unavailable GPUs.
func (r *nodeRow) hideNames() {
	r.Reason = r.nameless
	for i := range r.GPUs {
		r.GPUs[i].Closed = r.unavailable[i].Nameless().String()
	}
}

func (a *Cluster) nodeRow(l *ledger.Ledger, n *ledger.Node, roles map[string]string) nodeRow {
	h := l.Host(n.Node)
	r := nodeRow{Node: protocol.Node{
		ID: n.Node, Name: n.Name, Address: n.Address, State: "alive", Role: cmp.Or(roles[n.Node], string(consensus.Reading)),
		Version: n.Version, Engine: n.Engine, Cores: h.Cores.Count(), FreeMilliCPU: h.FreeMilliCPU(),
		Memory: h.Memory, FreeMemory: h.FreeMemory(), GPUs: []protocol.NodeGPU{}, Containers: h.Held.Containers, Reason: h.Unschedulable,
		Store: n.Observed.Store, Labels: map[string]string{}, Order: status.DescribeOrder(n.Evacuation), Disk: a.describeDisk(n), ClusterLevel: l.Level(),
		DrainReason: n.DrainReason,
	}}
	maps.Copy(r.Labels, n.Labels)
	switch {
	case n.Node != a.Cfg.Self && !a.Cfg.Alive(n.Node):
		r.State = "down"
	case n.Observed.Unschedulable != "":
		r.State, r.Reason = "unready", n.Observed.Unschedulable
		if n.DrainReason != "" { // it may say why
			r.Reason = joinReasons(r.Reason, h.Unschedulable)
		}
	case n.Drained != "":
		r.State = "drained"
	}
	if r.State != "down" {
		r.Reason = joinReasons(r.Reason, explainShortage(r.Disk.Full))
	}
	r.nameless = r.Reason
	for _, unavailable := range withheld(n) {
		r.Reason = joinReasons(r.Reason, unavailable.gpus+" "+unavailable.why.String())
		r.nameless = joinReasons(r.nameless, unavailable.gpus+" "+unavailable.why.Nameless().String())
	}
	r.addDrainedGPUs(n)
	for _, gpu := range h.GPUs {
		r.Driver, r.CUDA = cmp.Or(r.Driver, gpu.Traits.Driver), cmp.Or(r.CUDA, gpu.Traits.CUDA)
		one := protocol.NodeGPU{
			UUID: gpu.UUID, Index: gpu.Index, Model: gpu.Model, Profile: gpu.Profile, Memory: gpu.Memory,
			Free: gpu.Unavailable.IsZero() && !h.Held.HasGPU(gpu.UUID) && n.FullDisk == nil, Closed: gpu.Unavailable.String(),
			Shared: h.Held.Shared(gpu.UUID), FreeForShares: h.FreeForShares(&gpu), Reserved: gpu.Reserved > 0, WhyUnshared: gpu.WhyUnshared(),
		}
		if one.WhyUnshared == "" {
			one.Sharing = string(gpu.Sharing)
		}
		r.GPUs, r.unavailable = append(r.GPUs, one), append(r.unavailable, gpu.Unavailable)
	}
	return r
}

// describeDisk asks no host: the ledger knows whether a disk is full, and gossip has its figures.
func (a *Cluster) describeDisk(n *ledger.Node) protocol.HostDisk {
	d := protocol.HostDisk{Full: n.DiskShortage()}
	if a.Cfg.Load != nil {
		load, _ := a.Cfg.Load(n.Node) // zero if it is unknown
		d.Free, d.Total = load.Disk()
	}
	return d
}

func explainShortage(shortage protocol.DiskShortage) string {
	switch shortage {
	case "":
		return ""
	case protocol.ShortOfInodes:
		return "disk full (too few inodes), takes no new work"
	}
	return `disk full, takes no new work: see "ddocker system df -v"`
}

// joinReasons joins those of the reasons that are not empty.
func joinReasons(reasons ...string) string {
	return strings.Join(slices.DeleteFunc(reasons, func(why string) bool { return why == "" }), "; ")
}

// unavailableGPUs are GPUs that are unavailable for the same reason.
type unavailableGPUs struct {
	gpus string // such as "2 GPUs"
	why  sched.Unavailability
}

// withheld returns why the node does not offer some of its GPUs.
func withheld(n *ledger.Node) (reasons []unavailableGPUs) {
	var whys []sched.Unavailability
	count := map[sched.Unavailability]int{}
	for _, c := range n.Observed.GPUs {
		if slices.ContainsFunc(n.Capacity.GPUs, func(r sched.GPU) bool { return r.UUID == c.UUID }) {
			continue
		}
		why := c.Unavailability()
		if count[why]++; count[why] == 1 {
			whys = append(whys, why)
		}
	}
	for _, why := range whys {
		gpus := "GPUs"
		if count[why] == 1 {
			gpus = "GPU"
		}
		reasons = append(reasons, unavailableGPUs{fmt.Sprintf("%d %s", count[why], gpus), why})
	}
	return reasons
}

func (a *Cluster) inspectNode(w http.ResponseWriter, c *fleet.Call) error {
	n, err := a.FindNode(c)
	if err != nil {
		return err
	}
	d := protocol.NodeDetail{Unmanaged: ledger.See(a.Cfg.Log, func(l *ledger.Ledger) []protocol.PlacedContainer { return unmanagedRows(l, n) })}
	var row nodeRow
	roles := a.roles()
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		row = a.nodeRow(l, n, roles)
	})
	if a.OnlyOwn(c) {
		row.hideNames()
	}
	d.Node, d.Placements = row.Node, placementRows(ledger.SeePlaced(a.Cfg.Log, n.Node))
	sees := a.Visibility(c)
	hides := func(r protocol.PlacedContainer) bool { return !sees(r.Owner) }
	d.Placements, d.Unmanaged = slices.DeleteFunc(d.Placements, hides), slices.DeleteFunc(d.Unmanaged, hides)
	wire.Reply(w, http.StatusOK, d)
	return nil
}

// placementRows returns the containers that the cluster placed on the node, by name.
func placementRows(placed []*ledger.Placement) []protocol.PlacedContainer {
	rows := []protocol.PlacedContainer{}
	for _, p := range placed {
		rows = append(rows, protocol.PlacedContainer{Name: p.Name, ID: p.Container, Owner: p.Owner, Type: request.TypeWords(p.Place(), p.Request.GPUs)})
	}
	slices.SortFunc(rows, func(a, b protocol.PlacedContainer) int { return strings.Compare(a.Name, b.Name) })
	return rows
}

// unmanagedRows returns the node's containers that were made outside the cluster.
func unmanagedRows(l *ledger.Ledger, n *ledger.Node) []protocol.PlacedContainer {
	rows := []protocol.PlacedContainer{}
	for i := range n.Observed.Containers {
		o := &n.Observed.Containers[i]
		if !l.IsFormer(o.ID) {
			rows = append(rows, protocol.PlacedContainer{Name: o.Name, ID: o.ID, Owner: l.UnmanagedOwners()[o.ID], Type: request.TypeWords(&o.Grant, nil)})
		}
	}
	return rows
}

// drainNode keeps new containers away from a node, or from some of its GPUs. Its present ones keep running.
func (a *Cluster) drainNode(w http.ResponseWriter, c *fleet.Call) error {
	a.ReadSoon(c.Context())
	n, err := a.FindNode(c)
	if err != nil {
		return err
	}
	if c.URL.Query().Has(protocol.QueryGPU) {
		return a.drainGPUs(w, c, n)
	}
	return a.DecideAndAcknowledge(w, c, ledger.Command{Drain: &ledger.Drain{Node: n.Node, By: a.Who(c).Name, Reason: c.DrainReason()}})
}

// activateNode reverses drainNode.
func (a *Cluster) activateNode(w http.ResponseWriter, c *fleet.Call) error {
	a.ReadSoon(c.Context())
	n, err := a.FindNode(c)
	if err != nil {
		return err
	}
	if c.URL.Query().Has(protocol.QueryGPU) {
		return a.activateGPUs(w, c, n)
	}

	warnOfDrainedGPUs(w, n)
	return a.DecideAndAcknowledge(w, c, ledger.Command{Drain: &ledger.Drain{Node: n.Node, Open: true, By: a.Who(c).Name}})
}

// maxLabels bounds the labels in one request, in bytes.
const maxLabels = 64 << 10

// labelNode sets labels of a node. An empty value removes the label.
func (a *Cluster) labelNode(w http.ResponseWriter, c *fleet.Call) error {
	n, err := a.FindNode(c)
	if err != nil {
		return err
	}
	var labels map[string]string
	if err := json.NewDecoder(http.MaxBytesReader(w, c.Body, maxLabels)).Decode(&labels); err != nil {
		return wire.Refusef(http.StatusBadRequest, "read the labels: %s", err)
	}
	return a.DecideAndAcknowledge(w, c, ledger.Command{LabelNode: &ledger.LabelNode{Node: n.Node, Labels: labels}})
}

// smi shows the output of nvidia-smi on one host.
func (a *Cluster) smi(w http.ResponseWriter, c *fleet.Call) error {
	if a.OnlyOwn(c) {
		return wire.Forbidden("nvidia-smi shows the processes of all users, and %s may see only its own: "+
			"use \"ddocker nvidia-smi\" without a host, or with --format", a.Who(c).Name)
	}
	ref := c.URL.Query().Get("host")
	var id string
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		if n := l.NodeNamed(ref); n != nil {
			id = n.Node
		}
	})
	switch {
	case id == "":
		return wire.Refusef(http.StatusNotFound, "No such node: %s: see \"ddocker nodes\"", ref)
	case id != a.Cfg.Self && !a.Cfg.Alive(id):
		return wire.Refusef(http.StatusServiceUnavailable, "host %s does not answer: see \"ddocker nodes\"", ref)
	case gpu.NamesProcesses(c.URL.Query()[local.QueryArg]) && a.hasGPUsOfOthers(c, id):
		return wire.Forbidden(`nvidia-smi would name the programs in other users' containers on host %s: `+
			`use "ddocker nvidia-smi" without a host, or options that list no processes, such as "-q -d MEMORY"`, ref)
	}
	out := *c
	out.Row = &fleet.Route{Path: local.PathSMI}
	out.Version = ""
	a.Send(w, &out, id, "")
	return nil
}

// hasGPUsOfOthers reports whether a container on a node has a GPU, and belongs to someone whom the caller does not manage.
func (a *Cluster) hasGPUsOfOthers(c *fleet.Call, node string) bool {
	return ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool {
		isPlaced := slices.ContainsFunc(l.Live(node), func(p *ledger.Placement) bool { return len(p.Grant.GPUs) > 0 && !c.Caller.Manages(p.Owner) })
		n := l.Node(node)
		return isPlaced || n != nil && slices.ContainsFunc(n.Observed.Containers, func(o ledger.UnmanagedContainer) bool {
			return len(o.Grant.GPUs) > 0 && !c.Caller.Manages(l.UnmanagedOwners()[o.ID])
		})
	})
}
