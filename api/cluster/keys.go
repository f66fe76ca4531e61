package cluster

import (
	"context"
	"net/http"
	"slices"
	"strings"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/trust/identity"
)

func (a *Cluster) listKeys(w http.ResponseWriter, c *fleet.Call) error {
	ctx, cancel := context.WithTimeout(c.Context(), fleet.Patience)
	defer cancel()
	list := protocol.Keys{Nodes: a.Cfg.Members.NodeKeys(ctx), AuthorityExpires: identity.AuthorityEnd(a.Cfg.Members.RootCerts())}
	slices.SortFunc(list.Nodes, func(a, b protocol.NodeKeys) int { return strings.Compare(a.Node, b.Node) })
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, r := range slices.Concat(l.Rotations(ledger.AuthorityKey), l.Rotations(ledger.GossipKey)) {
			row := protocol.Rotation{
				Kind: string(r.Kind), ID: r.ID, By: r.By, Index: r.Index, Began: r.Began, Stage: string(r.Stage), Ended: r.Ended, Waits: []string{},
			}
			for _, n := range list.Nodes {
				if r.Stage != ledger.Done && slices.Contains(n.Waits, row.Kind) {
					row.Waits = append(row.Waits, n.Node)
				}
			}
			list.Rotations = append(list.Rotations, row)
		}
	})
	wire.Reply(w, http.StatusOK, list)
	return nil
}

func (a *Cluster) rotateKey(w http.ResponseWriter, c *fleet.Call) error {
	kind := ledger.Secret(c.URL.Query().Get("key"))
	if kind == "" {
		kind = ledger.AuthorityKey
	}
	if kind != ledger.AuthorityKey && kind != ledger.GossipKey {
		return wire.Refusef(http.StatusBadRequest, "the cluster has no key %q: it has ca and gossip", kind)
	}
	if err := a.Cfg.Members.Rotate(c.Context(), kind, a.Who(c).Name); err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}
