package checkup

import (
	"cmp"
	"context"
	"slices"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/doctor"
	"ddocker/network/firewall"
	"ddocker/sched"
)

// firewallTime is how long a look waits for the rules of the firewall.
const firewallTime = 5 * time.Second

// gatherRelays returns the facts about relays, if the cluster has any.
func (c *Checkup) gatherRelays(ctx context.Context, others []*doctor.Host) (r doctor.Relays, err error) {
	c.links.Log.View(func(l *ledger.Ledger) {
		if l.NodeCount() < 2 {
			return
		}
		s := l.Settings()
		r = doctor.Relays{Networks: s.RelayNetworks(), Limited: s.Relays != nil, StartPort: s.StartPort, Others: others}
		for _, p := range l.Live(c.links.ID.NodeID()) {
			for _, b := range p.Grant.Ports {
				if isRelayed(b) {
					r.Held = append(r.Held, b)
				}
			}
		}
	})
	if len(r.Networks) == 0 {
		return r, nil
	}
	for s := range c.gpus.Cfg.Relay.Ports() {
		if !sched.IsLoopback(s.IP) {
			r.Relayed = append(r.Relayed, s.Port())
		}
	}
	slices.SortFunc(r.Relayed, comparePorts)
	slices.SortFunc(r.Held, func(a, b sched.Binding) int { return comparePorts(a.Port(), b.Port()) })
	r.Rules, err = c.readFirewall(ctx)
	return r, err
}

// readFirewall returns nil with an error.
func (c *Checkup) readFirewall(ctx context.Context) (*firewall.Host, error) {
	ctx, cancel := context.WithTimeout(ctx, firewallTime)
	defer cancel()
	rules, err := c.links.Cfg.ReadFirewall(ctx)
	if err != nil {
		return nil, err
	}
	return rules, nil
}

func isRelayed(b sched.Binding) bool { return sched.IsAllAddresses(b.IP) && b.Proto != "sctp" }

func comparePorts(a, b sched.Port) int {
	return cmp.Or(cmp.Compare(a.Number, b.Number), cmp.Compare(a.Proto, b.Proto))
}
