package agent

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"strings"
	"time"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus"
	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
	"ddocker/protocol"
)

// An agent works only for a cluster whose ledger has the agent's own level, so that nothing outside the ledger needs to know an
// older one. Until then it waits: it keeps the log and its membership, carries the traffic of running containers, and changes
// nothing. This also covers the empty replica of a host that founds or joins a cluster.

const (
	// upgradePatience is how long a request waits for an upgrade that will finish by itself.
	upgradePatience = 30 * time.Second
	// laggardsLife is how long the answers of a small cluster's hosts about their levels count.
	laggardsLife = time.Second
	// reportWaitEvery is how often a small cluster's agent looks whether its log still gives the right reason.
	reportWaitEvery = 10 * time.Second
)

// waiting is what a waiting agent knows about the other hosts.
type waiting struct {
	over     chan struct{} // closed when the agent works
	asking   chan struct{} // a lock for the fields below
	laggards consensus.Laggards
	asked    time.Time
}

func newWaiting() waiting {
	return waiting{over: make(chan struct{}), asking: make(chan struct{}, 1)}
}

func (w *waiting) isOver() bool {
	select {
	case <-w.over:
		return true
	default:
		return false
	}
}

// awaitUpgrade is [consensus.Consensus.AwaitUpgrade] with a time limit.
func (a *agent) awaitUpgrade(ctx context.Context, limit time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return a.Log.AwaitUpgrade(ctx)
}

// reportUntilUpgraded keeps the reason for the wait in the agent's log. It reports whether the wait ended before ctx.
func (a *agent) reportUntilUpgraded(ctx context.Context) bool {
	for reported := ""; ctx.Err() == nil; {
		if wait := a.describeWait(ctx); wait != nil && wait.Reason != reported {
			reported = wait.Reason
			a.Cfg.Logger.Warn("this host " + wait.Reason)
		}

		if a.awaitUpgrade(ctx, a.scaleToCluster(reportWaitEvery)) {
			return true
		}
	}
	return false
}

// describeWait says what this agent waits for. It returns nil if the ledger is upgraded.
func (a *agent) describeWait(ctx context.Context) *fleet.Wait {
	if a.Log.IsUpgraded() {
		return nil
	}

	laggards := a.findLaggards(ctx)
	wait := &fleet.Wait{Versions: map[string]string{}}
	for _, m := range a.Gossip.Members() {
		wait.Versions[m.ID] = m.Version
	}
	for _, m := range laggards.Old {
		wait.Old = append(wait.Old, m.ID)
	}

	_, hasLeader := a.Log.Leader()
	switch {
	case len(laggards.Old) > 0:
		wait.Reason = fmt.Sprintf(`waits until all hosts are upgraded: upgrade ddocker on %s, for example with "ddocker setup --upgrade info.json"`,
			joinNames(laggards.Old))
	case !hasLeader:
		// A replica that was killed early may know no hosts yet.
		wait.Reason = "waits for the cluster to have a leader: start the agent, with this release, on " + cmp.Or(joinNames(laggards.Silent), "the other hosts")
	case len(laggards.Silent) > 0:
		wait.Reason = "finishes the upgrade when the leader hears from " + joinNames(laggards.Silent) + ", or is sure that no agent runs there"
	default:
		wait.Reason = "waits for the cluster's log from the other hosts"
	}
	return wait
}

// findLaggards is [consensus.Consensus.FindLaggards] for any number of clients.
func (a *agent) findLaggards(ctx context.Context) consensus.Laggards {
	w := &a.waiting
	w.asking <- struct{}{}
	defer func() { <-w.asking }()

	if time.Since(w.asked) >= a.scaleToCluster(laggardsLife) {
		w.laggards = a.Log.FindLaggards(context.WithoutCancel(ctx)) // other clients get the same answer
		w.asked = time.Now()
	}
	return w.laggards
}

// scaleToCluster lengthens a pause between questions in a large cluster, because every waiting host asks all others.
func (a *agent) scaleToCluster(pause time.Duration) time.Duration {
	return pause * time.Duration(1+ledger.See(a.Log, (*ledger.Ledger).NodeCount)/20)
}

func joinNames(hosts []consensus.Member) string {
	var names []string
	for _, m := range hosts {
		names = append(names, m.Name)
	}
	return strings.Join(names, ", ")
}

// awaitWork returns nil when the agent works. Otherwise it says why not: at once if somebody must upgrade a host first.
func (a *agent) awaitWork(ctx context.Context) error {
	for end := time.Now().Add(upgradePatience); !a.waiting.isOver(); {
		if wait := a.describeWait(ctx); wait != nil {
			needsHelp := len(wait.Old) > 0 && !a.gate.isPaused()
			if needsHelp || time.Now().After(end) {
				return fmt.Errorf("host %s %s", a.Cfg.Name, wait.Reason)
			}
		}

		select {
		case <-a.waiting.over:
		case <-time.After(clock.Until(laggardsLife)):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// onlyAtWork hangs up on other nodes while this agent waits, so that it counts as stopped. They would take any answer for a
// sign of life, go on choosing this host, and leave their reservations to it.
func (a *agent) onlyAtWork(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if a.awaitWork(r.Context()) != nil {
			panic(http.ErrAbortHandler)
		}
		next.ServeHTTP(w, r)
	})
}

// serveWhileWaiting answers what an upgrade needs, and holds other requests like [agent.awaitWork]. It reports
// whether the request has been answered.
func (a *agent) serveWhileWaiting(w http.ResponseWriter, r *http.Request) bool {
	_, path := wire.SplitVersion(r.URL.Path)
	if protocol.ServesAnyLevel(r.Method, path) {
		a.api.ServeHTTP(w, r)
		return true
	}

	// A stranger must not read the names of hosts in the refusal.
	if _, err := a.caller(r); err != nil {
		wire.Fail(w, http.StatusUnauthorized, "%s", err)
		return true
	}
	if err := a.awaitWork(r.Context()); err != nil {
		w.Header().Set(protocol.HeaderRefusal, string(protocol.KindLevel))
		wire.Fail(w, http.StatusServiceUnavailable, "%s", err)
		return true
	}
	return false
}
