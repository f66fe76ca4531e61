package fleet

import (
	"context"
	"encoding/json"
	"sync"
	"time"

	"ddocker/api/local"
	"ddocker/api/status"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// Activities asks a node which of its containers run and are idle, by their IDs. It is the figure that decides who is preempted.
func (a *Fleet) Activities(ctx context.Context, node string) (running map[string]protocol.Activity, err error) {
	body, err := a.Hosts.Get(ctx, node, local.PathActivities, nil)
	if err == nil {
		err = json.Unmarshal(body, &running)
	}
	return running, err
}

// AskRunning asks some of the nodes for their activities, all at once. It leaves out those that hold nothing or are late,
// and asks none if nothing can be preempted.
func (a *Fleet) AskRunning(ctx context.Context, wanted func(node string) bool) status.Runs {
	running := status.Runs{}
	if ledger.See(a.Cfg.Log, (*ledger.Ledger).UsesPreemption) {
		a.AskActivities(ctx, wanted, func(_ string, activities map[string]protocol.Activity) { running.Add(activities, time.Now()) })
	}
	return running
}

// AskActivities is [Fleet.AskRunning] also if nothing can be preempted. It calls take for one answer at a time.
func (a *Fleet) AskActivities(ctx context.Context, wanted func(node string) bool, take func(node string, activities map[string]protocol.Activity)) {
	var nodes []string
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, h := range l.Hosts() {
			if h.Held.Containers > 0 {
				nodes = append(nodes, h.ID)
			}
		}
	})
	var mu sync.Mutex // guards the calls of take
	var asking sync.WaitGroup
	for _, node := range nodes {
		if !wanted(node) || !a.Hosts.Answers(node) {
			continue
		}
		asking.Go(func() {
			defer a.Hosts.AwaitConnecting(ctx, node)()
			if activities, err := a.Activities(ctx, node); err == nil {
				mu.Lock()
				defer mu.Unlock()
				take(node, activities)
			}
		})
	}
	asking.Wait()
}

// EveryNode wants all nodes.
func EveryNode(string) bool { return true }
