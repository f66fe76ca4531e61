package snapshots

import (
	"context"
	"maps"
	"slices"
	"sync"

	"ddocker/consensus/ledger"
)

// A volume may have moved since the snapshot was saved. The hosts' disks say where its files are.

// examineVolumes fills the facts of the volumes that the ledger lacks, if they are on several hosts or on another than in the snapshot.
func (a snapshots) examineVolumes(ctx context.Context, stocks map[string]*stock, saved *ledger.Ledger) {
	hosts, isDoubtful := map[string]int{}, map[string]bool{}
	for host, s := range stocks {
		for name := range s.objects[ledger.Volume] {
			hosts[name]++
			o := saved.Object(ledger.Volume, name)
			isDoubtful[name] = hosts[name] > 1 || o != nil && saved.Node(o.Home) != saved.NodeNamed(host)
		}
	}
	var asking sync.WaitGroup
	defer asking.Wait()
	for _, s := range stocks {
		asking.Go(func() {
			for name := range s.objects[ledger.Volume] {
				if !isDoubtful[name] || ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool { return l.Object(ledger.Volume, name) != nil }) {
					continue
				}
				if facts, err := a.Cfg.Files.ExamineVolume(ctx, s.node, name, -1); err == nil { // otherwise the snapshot counts
					s.facts[name] = facts
				}
			}
		})
	}
}

// relocateVolume corrects the record of a volume whose files the cluster has taken to another host. A volume of its name that
// the cluster has neither brought nor sealed may be another user's, and does not count.
func (p *plan) relocateVolume(lost *ledger.LostObject) {
	o := &lost.Object
	if o.Kind != ledger.Volume || o.Cache || lost.Quiet {
		return
	}
	var live []string
	sealed, hasPlaceholders := map[string]uint64{}, false
	for host, s := range p.stocks {
		switch facts := s.facts[o.Name]; {
		case facts.Sealed != 0:
			sealed[host] = facts.Sealed
		case facts.IsPlaceholder:
			hasPlaceholders = true
		case facts.WasMoved, host == lost.Host && s.has(lost.Ref().ObjectRef):
			live = append(live, host)
		}
	}
	homes := live
	if len(live) == 0 {
		homes = slices.Collect(maps.Keys(sealed))
	}
	o.Filled = o.Filled || hasPlaceholders || len(sealed) > 0
	mayHaveArrived := len(live) == 0 && p.stocks[lost.Host] == nil // on the snapshot's host, which does not answer
	if len(homes) != 1 || mayHaveArrived {
		return
	}
	delete(sealed, homes[0])
	if homes[0] != lost.Host {
		lost.Host, lost.Storage, o.Filled = homes[0], p.nodeNamed(homes[0]).Storage, true
	}
	if len(sealed) > 0 || o.Vacated[lost.Host] != 0 {
		o.Vacated = sealed // the other hosts delete what they have sealed
	}
}
