package cluster

import (
	"net/http"
	"slices"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// promoteServer gives a node a vote before others.
func (a *Cluster) promoteServer(w http.ResponseWriter, c *fleet.Call) error {
	return a.setVote(w, c, ledger.Always)
}

// demoteServer never gives a node a vote.
func (a *Cluster) demoteServer(w http.ResponseWriter, c *fleet.Call) error {
	return a.setVote(w, c, ledger.Never)
}

// autoServer lets the cluster decide again whether a node votes.
func (a *Cluster) autoServer(w http.ResponseWriter, c *fleet.Call) error { return a.setVote(w, c, "") }

func (a *Cluster) setVote(w http.ResponseWriter, c *fleet.Call, want ledger.Suffrage) error {
	n, err := a.findElector(c, want)
	if err != nil {
		return err
	}
	return a.DecideAndAcknowledge(w, c, ledger.Command{Vote: &ledger.Vote{Node: n.Node, Want: want}})
}

// outlookPromoted shows how many votes there would be after promoteServer.
func (a *Cluster) outlookPromoted(w http.ResponseWriter, c *fleet.Call) error {
	return a.outlook(w, c, ledger.Always)
}

// outlookDemoted shows how many votes there would be after demoteServer.
func (a *Cluster) outlookDemoted(w http.ResponseWriter, c *fleet.Call) error {
	return a.outlook(w, c, ledger.Never)
}

// outlookAuto shows how many votes there would be after autoServer.
func (a *Cluster) outlookAuto(w http.ResponseWriter, c *fleet.Call) error {
	return a.outlook(w, c, "")
}

// outlook answers with the number of votes now and after the change. It refuses whatever setVote
// would refuse.
func (a *Cluster) outlook(w http.ResponseWriter, c *fleet.Call, want ledger.Suffrage) error {
	n, err := a.findElector(c, want)
	if err != nil {
		return err
	}
	nodes, never := 0, 0
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, o := range l.Nodes() {
			request := o.Vote
			if o.Node == n.Node {
				request = want
			}
			if nodes++; request == ledger.Never {
				never++
			}
		}
	})
	wire.Reply(w, http.StatusOK, protocol.Votes{Voters: len(a.Cfg.Raft.Status().Voters), Then: consensus.Seats(nodes, never)})
	return nil
}

// findElector returns the node that the path names, or an error if its vote may not change in this way.
func (a *Cluster) findElector(c *fleet.Call, want ledger.Suffrage) (*ledger.Node, error) {
	n, err := a.FindNode(c)
	switch {
	case err != nil:
		return nil, err
	case want == ledger.Always:
		return n, a.checkPromotion(n)
	case want == ledger.Never:
		return n, a.checkDemotion(n)
	}
	return n, nil
}

// checkPromotion returns an error if the node may not be promoted.
func (a *Cluster) checkPromotion(n *ledger.Node) error {
	seats, always := 0, 0
	for _, s := range a.Cfg.Raft.Servers() {
		if s.Role != consensus.Nonvoter {
			seats++
		}
	}
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, o := range l.Nodes() {
			if o.Vote == ledger.Always && o.Node != n.Node {
				always++
			}
		}
	})
	switch {
	case n.Node != a.Cfg.Self && !a.Cfg.Alive(n.Node):
		return wire.Refusef(http.StatusConflict, "host %s does not answer and could not vote: see \"ddocker nodes\"", n.Name)
	case always >= max(seats, 1):
		return wire.Refusef(http.StatusConflict, "all %d votes are reserved for other hosts: release one first with \"ddocker raft demote --auto NAME\"", seats)
	}
	return nil
}

// checkDemotion returns an error if no other node could vote.
func (a *Cluster) checkDemotion(n *ledger.Node) error {
	others := ledger.See(a.Cfg.Log, (*ledger.Ledger).Nodes)
	able := slices.ContainsFunc(others, func(o *ledger.Node) bool {
		return o.Node != n.Node && o.Vote != ledger.Never && (o.Node == a.Cfg.Self || a.Cfg.Alive(o.Node))
	})
	if able {
		return nil
	}
	return wire.Refusef(http.StatusConflict, "without %s no host could vote: see \"ddocker raft peers\"", n.Name)
}
