package backups

import (
	"time"

	"ddocker/consensus/ledger"
	"ddocker/gossip/silence"
)

const (
	// lagEvery is the shortest time between two rounds of reports. The leader ignores early ones from a clock that is ahead.
	lagEvery = 10 * time.Second
	// verdictTakes is ample time to find out that the machine of a missing agent is silent, too.
	verdictTakes = 30 * time.Second
)

// findLagging returns the placements for which this node should propose a [ledger.CountLag].
func (n *Backups) findLagging(l *ledger.Ledger, list []ledger.Subject, now time.Time) (ids []string) {
	for _, s := range list {
		p, _ := s.(*ledger.Placement)
		if !l.IsLagDue(p, now) {
			continue
		}
		isAway := !n.Cfg.Peers.Alive(p.Node) && n.CopyHosts(l).SilentFor(p.Node) >= verdictTakes
		runsWithoutAgent := isAway && n.Cfg.Machines.Of(p.Node).State == silence.AgentAway
		if p.Node == n.Cfg.ID || runsWithoutAgent && l.CopyOn(p, n.Cfg.ID) != nil {
			ids = append(ids, p.ID)
		}
	}
	return ids
}

func (n *Backups) countLags(placements []string) error {
	for _, id := range placements {
		if _, err := n.Record(ledger.Command{CountLag: &ledger.CountLag{Placement: id, Node: n.Cfg.ID}}); err != nil {
			return err
		}
	}
	return nil
}
