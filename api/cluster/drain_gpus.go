package cluster

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/sched"
)

// drainGPUs takes the GPUs of the query out of service, and answers with who still holds them.
func (a *Cluster) drainGPUs(w http.ResponseWriter, c *fleet.Call, n *ledger.Node) error {
	command := &ledger.DrainGPUs{Node: n.Node}
	for _, ref := range c.URL.Query()[protocol.QueryGPU] {
		d, isKnown := findDevice(n, ref)
		if !isKnown {
			return refuseUnknownGPU(n, ref)
		}

		d.By = a.Who(c).Name
		if reason := c.DrainReason(); reason != nil {
			d.Reason = *reason
		} else if was := n.DrainedGPU(d.UUID); was != nil {
			d.Reason = was.Reason
		}
		command.GPUs = append(command.GPUs, d)
	}
	if _, err := a.Decide(c.Context(), ledger.Command{DrainGPUs: command}); err != nil {
		return err
	}

	a.answerDrains(w, n, command.GPUs)
	return nil
}

// activateGPUs reverses drainGPUs.
func (a *Cluster) activateGPUs(w http.ResponseWriter, c *fleet.Call, n *ledger.Node) error {
	command := &ledger.DrainGPUs{Node: n.Node, Open: true}
	for _, ref := range c.URL.Query()[protocol.QueryGPU] {
		ended, err := findDrains(n, ref)
		if err != nil {
			return err
		}
		command.GPUs = append(command.GPUs, ended...)
	}
	if _, err := a.Decide(c.Context(), ledger.Command{DrainGPUs: command}); err != nil {
		return err
	}

	if n.Drained != "" {
		wire.Warn(w.Header(), fmt.Sprintf(`host %s itself stays drained: to end that, run "ddocker node activate %[1]s"`, n.Name))
	}
	a.answerDrains(w, n, command.GPUs)
	return nil
}

// findDevice returns the GPU or MIG device with this index or UUID, as a drain without an author.
func findDevice(n *ledger.Node, ref string) (ledger.DrainedGPU, bool) {
	var known []ledger.DrainedGPU
	for _, g := range n.Capacity.GPUs {
		known = append(known, ledger.DrainedGPU{UUID: g.UUID, Index: g.Index, Of: g.Of})
		if g.Of != "" {
			known = append(known, ledger.DrainedGPU{UUID: g.Of, Index: n.IndexOf(g.Of)})
		}
	}
	// These may not be registered, and then have no index.
	for _, g := range n.Observed.GPUs {
		known = append(known, ledger.DrainedGPU{UUID: g.UUID})
	}
	for _, d := range n.DrainedGPUs {
		known = append(known, ledger.DrainedGPU{UUID: d.UUID, Of: d.Of})
	}

	at := slices.IndexFunc(known, func(d ledger.DrainedGPU) bool { return d.Index == ref || strings.EqualFold(d.UUID, ref) })
	if at < 0 || ref == "" {
		return ledger.DrainedGPU{}, false
	}
	found := known[at]
	if was := n.DrainedGPU(found.UUID); was != nil {
		found.Index = cmp.Or(found.Index, was.Index)
	}
	return found, true
}

// findDrains returns the drains that end if the GPU with this index or UUID is activated: its own, those of its MIG devices,
// or else that of the card which had the index and is gone. For a GPU in service it returns that GPU, so the command can be repeated.
func findDrains(n *ledger.Node, ref string) ([]ledger.DrainedGPU, error) {
	device, isKnown := findDevice(n, ref)
	if whole := n.DrainedGPU(device.Of); whole != nil && n.DrainedGPU(device.UUID) == nil {
		return nil, wire.Refusef(http.StatusConflict, `%s, with all its MIG devices: to put it back, run "ddocker node activate %s --gpu %s"`,
			n.DescribeDrain(whole), n.Name, n.GPURef(whole.UUID))
	}

	var own, gone []ledger.DrainedGPU
	for _, d := range n.DrainedGPUs {
		switch {
		case isKnown && slices.Contains([]string{d.UUID, d.Of}, device.UUID):
			own = append(own, d)
		case ref != "" && d.Index == ref && n.IndexOf(d.UUID) == "":
			gone = append(gone, d)
		}
	}
	switch {
	case len(own) > 0:
		return own, nil
	case len(gone) > 0:
		return gone, nil
	case isKnown:
		return []ledger.DrainedGPU{device}, nil
	}
	return nil, refuseUnknownGPU(n, ref)
}

func refuseUnknownGPU(n *ledger.Node, ref string) error {
	return wire.Refusef(http.StatusNotFound, `host %s has no GPU %q: give an index or a UUID from "ddocker node inspect %[1]s"`, n.Name, ref)
}

// answerDrains answers with the GPUs of a command, each once, and with the containers that hold them.
func (a *Cluster) answerDrains(w http.ResponseWriter, n *ledger.Node, drains []ledger.DrainedGPU) {
	var list []protocol.DrainedGPU
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		now := cmp.Or(l.Node(n.Node), n)
		for _, d := range drains {
			if slices.ContainsFunc(list, func(listed protocol.DrainedGPU) bool { return listed.UUID == d.UUID }) {
				continue
			}
			one := describeDrainedGPU(now, cmp.Or(now.DrainedGPU(d.UUID), &ledger.DrainedGPU{UUID: d.UUID}))
			one.Holders = listHolders(l, now, &d)
			list = append(list, one)
		}
	})
	wire.Reply(w, http.StatusOK, list)
}

func describeDrainedGPU(n *ledger.Node, d *ledger.DrainedGPU) protocol.DrainedGPU {
	return protocol.DrainedGPU{UUID: d.UUID, Index: n.IndexOf(d.UUID), By: d.By, Reason: d.Reason, Since: d.At}
}

// listHolders returns the containers that hold a GPU or a part of it, by name.
func listHolders(l *ledger.Ledger, n *ledger.Node, d *ledger.DrainedGPU) (holders []protocol.Belonging) {
	for _, p := range l.SelectOn(n.Node, func(p *ledger.Placement) bool { return d.Covers(&p.Grant) }) {
		holders = append(holders, protocol.Belonging{Name: p.Name, User: p.Owner})
	}
	for _, o := range n.Observed.Containers {
		if d.Covers(&o.Grant) {
			holders = append(holders, protocol.Belonging{Name: o.Name, User: l.UnmanagedOwners()[o.ID]})
		}
	}
	slices.SortFunc(holders, func(a, b protocol.Belonging) int { return cmp.Compare(a.Name, b.Name) })
	return holders
}

// addDrainedGPUs lists the node's drained GPUs. Those that it does not offer have no row, so its reason names them.
func (r *nodeRow) addDrainedGPUs(n *ledger.Node) {
	for _, d := range n.DrainedGPUs {
		r.DrainedGPUs = append(r.DrainedGPUs, describeDrainedGPU(n, &d))
		if !slices.ContainsFunc(n.Capacity.GPUs, func(g sched.GPU) bool { return g.UUID == d.UUID || g.Of == d.UUID }) {
			why := d.UUID + " " + d.Unavailability().String() + ", and absent"
			r.Reason, r.nameless = joinReasons(r.Reason, why), joinReasons(r.nameless, why)
		}
	}
}

// warnOfDrainedGPUs warns that activating a node leaves its drained GPUs out of service.
func warnOfDrainedGPUs(w http.ResponseWriter, n *ledger.Node) {
	for _, d := range n.DrainedGPUs {
		wire.Warn(w.Header(), fmt.Sprintf(`%s, and stays so: to end that, run "ddocker node activate %s --gpu %s"`, n.DescribeDrain(&d), n.Name, n.GPURef(d.UUID)))
	}
}
