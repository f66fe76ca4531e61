package containers

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"ddocker/api/request"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/trust/identity"
)

// sweep is what the first member of a sweep knows if a volume confines all members to one host.
type sweep struct {
	size   int
	volume string // the engines' name
	// slots has the nodes that could take the sweep with its volumes.
	slots map[string]ledger.Slots
}

// readSweep returns the sweep that an order begins, or nil if no volume confines it, or something else does already.
func (a *Containers) readSweep(spec *request.Spec, o *Order) *sweep {
	size, _ := strconv.Atoi(spec.Labels[protocol.LabelSweepSize]) // it is only a hint
	if size < 2 || spec.Labels[protocol.LabelJobIndex] != "1" || spec.Labels[protocol.LabelJobNodes] != "" || spec.Labels[protocol.LabelJob] == "" || o.Reserve.Request.Host != "" {
		return nil
	}
	own := strings.Split(spec.Labels[protocol.LabelSweepVolumes], ",")
	for _, name := range spec.Volumes() {
		typed, isTyped := o.typedVolumes[name]
		isOwn := isTyped && slices.Contains(own, typed)
		if !isOwn && !ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool { return l.IsCache(name) }) {
			return &sweep{size: min(size, protocol.MaxMembers), volume: name}
		}
	}
	return nil
}

// rankSweepHosts counts the slots for an order that begins a sweep, and lets its volumes follow if their host is not the best.
func (a *Containers) rankSweepHosts(ctx context.Context, o *Order) {
	if o.sweep == nil {
		return
	}
	untied, home := o.Reserve, ""
	untied.Follow = untied.Volumes
	slots, unmet := map[string]ledger.Slots{}, map[string]int{}
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		home, _, _ = l.RequiredHome(&o.Reserve) // the reservation gets the refusal
		for _, node := range listOpenHosts(l, &untied) {
			has := l.CountSlots(node, untied.Draft(), o.sweep.size)
			if has.Free > 0 && l.FindHostFor(&untied, time.Now(), []string{node}) == "" { // the queue has a claim on them
				has.Free = 0
			}
			if has.Total > 0 {
				slots[node], unmet[node] = has, untied.Request.CountUnmet(l.Host(node), false)
			}
		}
	})
	if len(slots) == 0 {
		return
	}
	fewest := slices.Min(slices.Collect(maps.Values(unmet)))
	maps.DeleteFunc(slots, func(node string, _ ledger.Slots) bool { return unmet[node] > fewest || !a.Hosts.Answers(node) })
	o.sweep.slots = slots
	if home != "" && o.sweep.findBest(slices.Collect(maps.Keys(slots))).Compare(slots[home]) > 0 {
		a.letFollow(ctx, o)
	}
}

func (s *sweep) findBest(nodes []string) (best ledger.Slots) {
	for _, node := range nodes {
		if s.slots[node].Compare(best) > 0 {
			best = s.slots[node]
		}
	}
	return best
}

// reserve asks the ledger for the order's place. The first member of a sweep tries the hosts with the most slots before the others.
func (a *Containers) reserve(ctx context.Context, o *Order) (*ledger.Placement, uint64, error) {
	if o.sweep == nil || len(o.tried) > 0 {
		return a.Cfg.Node.Place(ctx, o.Reserve)
	}
	narrowed := o.Reserve
	narrowed.Placement, narrowed.Excluded = identity.NewID(), map[string]string{}
	maps.Copy(narrowed.Excluded, o.Reserve.Excluded)
	open := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) []string { return listOpenHosts(l, &o.Reserve) })
	best := o.sweep.findBest(open)
	for _, node := range open {
		if o.sweep.slots[node] != best {
			narrowed.Excluded[node] = "another host fits more members"
		}
	}
	if p, index, err := a.Cfg.Node.Place(ctx, narrowed); ledger.RefusalIn(err) == nil {
		return p, index, err
	}
	return a.Cfg.Node.Place(ctx, o.Reserve)
}

// warnOfSweep says that a volume confines a sweep to one host, if more members could run at once without it.
func (a *Containers) warnOfSweep(o *Order, p *ledger.Placement) []string {
	if o.sweep == nil {
		return nil
	}
	free := *p
	free.Request.Host = "" // only a volume or network has named it
	var here, elsewhere int
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, node := range l.NodeIDs() {
			if total := l.CountSlots(node, &free, o.sweep.size).Total; node == p.Node {
				here = total
			} else {
				elsewhere += total
			}
		}
	})
	if elsewhere == 0 || p.Job.Parallel == 1 {
		return nil
	}
	where := "one host"
	if !p.Waits() {
		where = "host " + a.Hosts.Name(p.Node)
		if here < o.sweep.size && here != p.Job.Parallel {
			where += fmt.Sprintf(", which fits %d of its %d members at once", here, o.sweep.size)
		}
	}
	name, isTyped := o.typedVolumes[o.sweep.volume]
	if !isTyped {
		return []string{fmt.Sprintf(`volume %s of the lab's additional_options confines job %s to %s: see "ddocker config show"`, o.sweep.volume, p.Job.Name, where)}
	}
	return []string{fmt.Sprintf("volume %s confines job %s to %s. To use all hosts, %s", name, p.Job.Name, where, adviseDataset(name))}
}

// adviseDataset says how a job does without a volume.
func adviseDataset(volume string) string {
	return fmt.Sprintf(`make its input a dataset with "ddocker dataset create NAME --volume %s" and mount that with --data NAME:/PATH, `+
		"and collect results with --output NAME:PATH", volume)
}
