package notices

import (
	"context"
	"maps"
	"math"
	"net/http"
	"slices"
	"sync"
	"time"

	"ddocker/api/notices/notice"
	"ddocker/api/notices/webhook"
	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
)

const (
	// overlap is how long before the end of the last leader a new one begins: those notices may not have been sent.
	overlap = time.Minute
	// listLife is how long the webhooks' list is used while the ledger does not change.
	listLife = 5 * time.Second
)

// hook is an address of the settings.
type hook struct {
	added time.Time // zero if it was there when this agent started
	// The others are set while this node leads.
	receiver *webhook.Receiver
	stop     context.CancelFunc
	logged   string // the receiver's failure
}

// feedWebhooks runs a receiver for each address while this node leads.
func (b *Board) feedWebhooks(ctx context.Context, transport http.RoundTripper) {
	var running sync.WaitGroup
	defer running.Wait()
	hooks, list := map[string]*hook{}, b.shareList(ctx)
	led := time.Now() // when the cluster was last known to have a leader
	b.remember(func(m *memory) (stopped bool) {
		if stopped = !m.Stopped.IsZero(); stopped {
			led, m.Stopped = m.Stopped, time.Time{}
		}
		return stopped
	})
	for looked := (time.Time{}); ; {
		addresses, leader, pause := b.addresses(), "", watchEvery
		if len(addresses) > 0 {
			leader, pause = b.Cfg.Raft.Status().Leader, time.Second
		}
		for _, address := range addresses {
			if hooks[address] == nil {
				hooks[address] = &hook{added: looked}
			}
		}
		for address, h := range hooks {
			switch wanted := leader == b.Cfg.Self && slices.Contains(addresses, address); {
			case wanted && h.receiver == nil:
				since := slices.MaxFunc([]time.Time{h.added, led.Add(-overlap)}, time.Time.Compare)
				receiver := &webhook.Receiver{Address: address, Transport: transport, List: list, Since: since}
				feeding, stop := context.WithCancel(ctx)
				h.receiver, h.stop = receiver, stop
				running.Go(func() { receiver.Run(feeding) })
			case !wanted && h.receiver != nil:
				h.stop()
				*h = hook{added: h.added}
			}
		}
		maps.DeleteFunc(hooks, func(address string, _ *hook) bool { return !slices.Contains(addresses, address) })
		b.noteFailures(addresses, hooks)
		if looked = time.Now(); leader != "" {
			led = looked
		}
		if !clock.Tick(ctx, pause) {
			break
		}
	}
	if len(hooks) > 0 {
		b.remember(func(m *memory) bool { m.Stopped = led; return true })
	}
}

// shareList returns a function that gives all receivers the same list of everybody's notices.
func (b *Board) shareList(ctx context.Context) func() []notice.Notice {
	var mu sync.Mutex
	var list []notice.Notice
	var index uint64
	var made time.Time
	all := func(string) bool { return true }
	return func() []notice.Notice {
		mu.Lock()
		defer mu.Unlock()
		if at, age := ledger.See(b.Cfg.Log, (*ledger.Ledger).Index), time.Since(made); age >= listLife || at != index && age >= listLife/10 {
			index, made, list = at, time.Now(), b.list(ctx, notice.Reader{Gets: all, Sees: all}, math.MaxInt)
		}
		return list
	}
}

// noteFailures logs when a webhook begins or ends to fail, and keeps that for doctor.
func (b *Board) noteFailures(addresses []string, hooks map[string]*hook) {
	failures := make([]string, len(addresses))
	for i, address := range addresses {
		h := hooks[address]
		if h.receiver == nil {
			continue
		}
		switch failures[i] = h.receiver.Failure(); failures[i] {
		case h.logged:
		case "":
			b.Log.Info("a webhook accepts notices again", "number", i+1)
		default:
			b.Log.Warn(`a webhook does not accept notices: see "notify" in "ddocker config show"`, "number", i+1, "why", failures[i])
		}
		h.logged = failures[i]
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.failures = failures
}

// WebhookFailures returns for each address of the settings why this node cannot send to it, or "".
func (b *Board) WebhookFailures() []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.failures
}
