package fleet

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"sync"
	"time"

	"ddocker/api/local"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
)

// SettleTimeout bounds the time in which engines' names of images are made to agree with the
// ledger: to remove a large image takes a while.
const SettleTimeout = 2 * time.Minute

// Decide proposes a command to the ledger, and returns when this node knows the result. A refusal
// is an error.
func (a *Fleet) Decide(ctx context.Context, command ledger.Command) (index uint64, err error) {
	_, index, err = a.Cfg.Log.Propose(ctx, command)
	if err != nil {
		return 0, err
	}
	return index, a.Cfg.Log.Wait(ctx, index)
}

// DecideAndAcknowledge ends a verb whose only effect is a command. After a success it answers with the status 204.
func (a *Fleet) DecideAndAcknowledge(w http.ResponseWriter, c *Call, command ledger.Command) error {
	if _, err := a.Decide(c.Context(), command); err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

// Holders returns the nodes that had the image when they last reported.
func (a *Fleet) Holders(id string) []string {
	return ledger.See(a.Cfg.Log, func(l *ledger.Ledger) []string { return l.ImageHolders(id) })
}

// HasImage reports whether a node's engine has an image, by its name or ID. It takes a second at
// most.
func (a *Fleet) HasImage(ctx context.Context, node, ref string) bool {
	if !wire.Reference.MatchString(ref) {
		return false
	}
	_, err := a.Hosts.Get(ctx, node, "/images/"+ref+"/json", nil)
	return err == nil
}

// Settle makes the nodes' engines agree with the ledger's names of images, as they were at the
// index. It returns the images that each node removed for that. A node that does not answer does it
// later by itself.
func (a *Fleet) Settle(ctx context.Context, nodes []string, index uint64) map[string][]engine.RemovedImage {
	ctx, cancel := context.WithTimeout(ctx, SettleTimeout)
	defer cancel()
	query := url.Values{wire.QueryIndex: {strconv.FormatUint(index, 10)}}
	var mu sync.Mutex
	removed := map[string][]engine.RemovedImage{}
	var settling sync.WaitGroup
	for _, node := range nodes {
		if !a.Hosts.Answers(node) {
			continue
		}
		settling.Go(func() {
			if a.Silent(ctx, node, Patience) {
				return
			}
			ctx, done := a.whileActive(ctx, node)
			defer done()
			var steps []engine.RemovedImage
			body, err := a.Hosts.Do(ctx, http.MethodPost, node, local.PathSettle, query)
			if err == nil {
				err = json.Unmarshal(body, &steps)
			}
			if err != nil {
				a.Log.Debug("image names not settled yet", "node", node, "err", err)
				return
			}
			mu.Lock()
			defer mu.Unlock()
			removed[node] = steps
		})
	}
	settling.Wait()
	return removed
}

// Steps lists what was removed from all hosts: each entry once, in order.
type Steps []engine.RemovedImage

// Add appends the entries that are not in the list.
func (s *Steps) Add(more ...engine.RemovedImage) {
	for _, one := range more {
		if !slices.Contains(*s, one) {
			*s = append(*s, one)
		}
	}
}
