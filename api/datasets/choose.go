package datasets

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"sync"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// candidate is a host that might receive a version.
type candidate struct {
	fleet.Host
	closed string // why the host should get no more data, or ""
	newest int    // the number of the newest version that the host has, or 0
}

func (a *Datasets) listCandidates(owner, name string) (list []candidate) {
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		newest := map[string]int{}
		for _, d := range l.VersionsOf(owner, name) {
			for _, node := range d.Nodes {
				newest[node] = d.Number
			}
		}
		for _, n := range l.Nodes() {
			c := candidate{Host: fleet.Host{ID: n.Node, Name: n.Name}, newest: newest[n.Node]}
			switch {
			case n.Drained != "":
				c.closed = "is drained"
			case n.FullDisk != nil:
				c.closed = "has a full disk"
			case n.Observed.Unschedulable != "":
				c.closed = "is unschedulable"
			}
			list = append(list, c)
		}
	})
	return list
}

// chooseHost returns the node that receives a version. Among the open hosts with room, that is the one that lacks the least.
// TooSmall names the hosts that have run out of space in earlier tries: how much a version shares with older ones shows only then.
func (a *Datasets) chooseHost(ctx context.Context, v newVersion, tooSmall []string) (string, error) {
	candidates, hasDraft := a.listCandidates(v.owner, v.name), a.findDrafts(ctx, v)
	slices.SortStableFunc(candidates, func(x, y candidate) int {
		return cmp.Or(
			prefer(x.closed == "", y.closed == ""),
			prefer(hasDraft[x.ID], hasDraft[y.ID]),
			cmp.Compare(y.newest, x.newest),
			prefer(x.ID == a.Cfg.Self, y.ID == a.Cfg.Self),
		)
	})
	var reasons []string
	for _, n := range candidates {
		if slices.Contains(tooSmall, n.Name) {
			reasons = append(reasons, "host "+n.Name+" has too little disk space")
			continue
		}
		if a.Gone(n.ID) || a.Silent(ctx, n.ID, fleet.Patience) || a.Hangs(ctx, n.ID) {
			reasons = append(reasons, "host "+n.Name+" does not answer")
			continue
		}
		err := a.checkSpace(ctx, n.ID, v)
		if err == nil || wire.StatusFor(err) == statusBusy {
			return n.ID, err
		}
		reasons = append(reasons, err.Error())
	}
	return "", wire.Refusef(http.StatusInsufficientStorage, `no host can store dataset %s: %s`, v.name, joinFew(reasons, "; "))
}

// prefer sorts true before false.
func prefer(x, y bool) int {
	switch {
	case x == y:
		return 0
	case x:
		return -1
	}
	return 1
}

// findDrafts returns the nodes that have files of an unfinished upload of the version.
func (a *Datasets) findDrafts(ctx context.Context, v newVersion) map[string]bool {
	var mu sync.Mutex
	var asking sync.WaitGroup
	soon, cancel := context.WithTimeout(ctx, fleet.Patience) // the store may ask this host's engine
	defer cancel()
	found := map[string]bool{a.Cfg.Self: a.Cfg.DatasetStore.HasDraft(soon, v.storeName(), v.draftKey())}
	for _, h := range a.Hosts.All() {
		if h.ID == a.Cfg.Self || a.Gone(h.ID) {
			continue
		}
		asking.Go(func() {
			defer a.Hosts.AwaitConnecting(ctx, h.ID)()
			var has bool
			if answer, err := a.Hosts.Get(ctx, h.ID, PathHasDraft, v.query()); err == nil && json.Unmarshal(answer, &has) == nil {
				mu.Lock()
				defer mu.Unlock()
				found[h.ID] = has
			}
		})
	}
	asking.Wait()
	return found
}

// checkSpace returns an error unless a node can receive the version now.
func (a *Datasets) checkSpace(ctx context.Context, node string, v newVersion) error {
	ctx, cancel := context.WithTimeout(ctx, protocol.DatasetSilence)
	defer cancel()
	if node == a.Cfg.Self {
		return a.checkSpaceHere(ctx, v)
	}
	err := a.Hosts.CheckAlive(ctx, node)
	if err == nil {
		_, err = a.Hosts.Do(ctx, wire.Get, node, PathSpace, v.query())
	}
	if err != nil && !wire.IsEngineError(err) {
		return fmt.Errorf("host %s does not answer", a.Hosts.Name(node))
	}
	return err
}

func (a *Datasets) checkSpaceHere(ctx context.Context, v newVersion) error {
	draft, err := a.openDraft(ctx, v)
	if err != nil {
		return err
	}
	defer draft.Close()
	return draft.CheckSpace(ctx, a.wholeSize(v))
}
