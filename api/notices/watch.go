package notices

import (
	"context"
	"net/http"
	"slices"
	"sync"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
)

const (
	// watchEvery is how often this node looks which hosts answer, and whether there are webhooks.
	watchEvery = 10 * time.Second
	// exposeEvery is how often it looks which containers would not fail over.
	exposeEvery = time.Minute
	// checkEvery is how often the hosts are asked what their own last checks have found, while that has a reader.
	checkEvery = 5 * time.Minute
	// adminStay is how long an administrator who has asked counts as such a reader.
	adminStay = time.Hour
)

// Run follows hosts, disks and checks, and feeds the webhooks while this node leads, until ctx ends. The ledger must have
// caught up: an address that appears in it later counts as new.
func (b *Board) Run(ctx context.Context, transport http.RoundTripper) {
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() { b.feedWebhooks(ctx, transport) })
	var checked, exposed time.Time
	var wereFull int
	for clock.Tick(ctx, watchEvery) {
		now, silent, areFull := time.Now(), map[string]bool{}, 0
		nodes := ledger.See(b.Cfg.Log, (*ledger.Ledger).Nodes)
		for _, n := range nodes {
			if !b.Cfg.Alive(n.Node) {
				silent[n.Name] = true
			}
			if n.FullDisk != nil {
				areFull++
			}
		}
		b.remember(func(m *memory) bool { return m.Troubles.NoteHosts(silent, now) })
		b.followFullDisks(ctx, nodes)
		if now.Sub(exposed) >= exposeEvery {
			exposed = now
			found := b.findExposures(func(string) bool { return true })
			b.remember(func(m *memory) bool { return m.Troubles.NoteExposures(found, now) })
		}
		hasOpened := areFull < wereFull // its last check would tell an administrator that the clean-up has failed
		wereFull = areFull
		if round := now.Truncate(checkEvery); (round.After(checked) || hasOpened) && b.needsChecks() {
			checked = round
			found := b.Cfg.Checks(ctx, hasOpened)
			b.remember(func(m *memory) bool { return ctx.Err() == nil && m.Troubles.NoteChecks(found.Complaints, now) })
		}
	}
}

// needsChecks reports whether the complaints have a reader. With webhooks all voters follow them, so that the next
// leader knows which ones are old.
func (b *Board) needsChecks() bool {
	b.mu.Lock()
	asked := b.asked
	b.mu.Unlock()
	return time.Since(asked) < adminStay || len(b.addresses()) > 0 && slices.Contains(b.Cfg.Raft.Status().Voters, b.Cfg.Self)
}

func (b *Board) addresses() []string {
	return ledger.See(b.Cfg.Log, (*ledger.Ledger).Settings).Notify
}
