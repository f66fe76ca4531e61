package fleet

import (
	"context"
	"encoding/json"
	"net/url"
	"slices"
	"sync"

	"ddocker/api/local"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// DescribeTransfers returns the progress of those volumes that are moving, by their names in the cluster. Names are the
// reader's, and may be nil. It asks each target once, and waits no longer than a list does.
func (a *Fleet) DescribeTransfers(ctx context.Context, volumes []*ledger.Object, names VolumeNames) map[string]protocol.VolumeMove {
	moves, arriving := map[string]protocol.VolumeMove{}, map[string][]string{}
	for _, o := range volumes {
		if o == nil || o.Transfer == nil {
			continue
		}
		t := o.Transfer
		m := protocol.VolumeMove{Volume: names.Of(o.Name), From: a.Hosts.Name(t.From), To: a.Hosts.Name(t.To)}
		switch {
		case a.Gone(t.To):
			m.Silent = m.To
		case a.Gone(t.From) && t.Stage != ledger.TransferSwitched:
			m.Silent = m.From
		case a.Hosts.Answers(t.To) && !slices.Contains(arriving[t.To], o.Name):
			arriving[t.To] = append(arriving[t.To], o.Name)
		}
		moves[o.Name] = m
	}
	var mu sync.Mutex
	var asking sync.WaitGroup
	for node, list := range arriving {
		asking.Go(func() {
			var told map[string]local.Progress
			body, _ := a.Hosts.Get(ctx, node, local.PathVolumeProgress, url.Values{"volume": list})
			json.Unmarshal(body, &told) // after an error, the progress is not known
			mu.Lock()
			defer mu.Unlock()
			for _, name := range list {
				m := moves[name]
				m.Received, m.Bytes, m.Full = told[name].Received, told[name].Bytes, told[name].Full
				moves[name] = m
			}
		})
	}
	asking.Wait()
	return moves
}

// RefuseMovingVolume returns the refusal of a change to a volume that has a transfer.
func (a *Fleet) RefuseMovingVolume(o *ledger.Object) error {
	return ledger.See(a.Cfg.Log, func(l *ledger.Ledger) *ledger.Refusal { return l.RefuseTransferring(o) })
}
