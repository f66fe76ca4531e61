package objects

import (
	"context"
	"fmt"
	"slices"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/node/host"
)

// connectGrace is how long a placement and its container may differ in their networks. A connect
// starts in the ledger, and may take this long.
const connectGrace = 10 * time.Minute

// SettleNetworks corrects the networks that placements name, if their containers have been on other
// networks of the cluster for a while. The two differ if an agent died while it connected a
// container, if a user disconnected one on this host, or if a detachment was recorded after the
// container was connected again. It belongs to the loop that reconciles.
func (n *Objects) SettleNetworks(ctx context.Context, placed []*ledger.Placement, list []engine.Container) error {
	seen := map[string]host.Mismatch{}
	for _, p := range placed {
		at := slices.IndexFunc(list, func(c engine.Container) bool { return p.Container != "" && c.ID == p.Container })
		if at < 0 {
			continue
		}
		wrong := slices.Concat(detachments(p, list[at].Networks), n.attachments(p, &list[at]))
		if len(wrong) == 0 {
			continue
		}
		first := n.networkMismatches[p.ID]
		if first.Of != p { // it was changed since
			first = host.Mismatch{Of: p, Since: time.Now()}
		}
		seen[p.ID] = first
		if time.Since(first.Since) < connectGrace {
			continue
		}
		seen[p.ID] = host.Mismatch{Of: p, Since: time.Now()}
		for _, attach := range wrong {
			n.Log.Info("correcting networks of container", "container", p.Name, "placement", p.ID)
			_, _, err := n.Cfg.Log.Propose(ctx, ledger.Command{Attach: &attach})
			if refusal := ledger.RefusalIn(err); refusal != nil {
				n.Log.Warn("the cluster refused to correct the networks of a container", "container", p.Name, "err", refusal)
			} else if err != nil {
				return fmt.Errorf("correct the networks of container %s: %w", p.Name, err)
			}
		}
	}
	n.networkMismatches = seen
	return nil
}

// detachments returns the commands that take networks from the placement which its container is not
// on.
func detachments(p *ledger.Placement, on []string) (list []ledger.Attach) {
	for _, name := range p.Networks {
		if !slices.Contains(on, name) {
			list = append(list, ledger.Attach{Placement: p.ID, Network: name, Detach: true})
		}
	}
	return list
}

// attachments returns the commands that add the cluster's networks which the container is on and
// the placement lacks. It leaves out networks that tie their containers to another host, and namesakes of removed ones.
func (n *Objects) attachments(p *ledger.Placement, c *engine.Container) (list []ledger.Attach) {
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, name := range c.Networks {
			o := l.Object(ledger.Network, name)
			if o == nil || slices.Contains(p.Networks, name) {
				continue
			}
			if l.CheckAttach(p, name) != nil {
				continue // it is tied to another host by now
			}
			if i, here := o.Instance(n.Cfg.ID); here && (c.NetworkIDs[name] == "" || c.NetworkIDs[name] == i.ID) {
				list = append(list, ledger.Attach{Placement: p.ID, Network: name})
			}
		}
	})
	return list
}
