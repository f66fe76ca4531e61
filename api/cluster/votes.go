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
func (a *Cluster) promoteServer(w http.ResponseWriter, c *fleet.Call) { a.setVote(w, c, ledger.Always) }

// demoteServer never gives a node a vote.
func (a *Cluster) demoteServer(w http.ResponseWriter, c *fleet.Call) { a.setVote(w, c, ledger.Never) }

// autoServer lets the cluster decide again whether a node votes.
func (a *Cluster) autoServer(w http.ResponseWriter, c *fleet.Call) { a.setVote(w, c, "") }

func (a *Cluster) setVote(w http.ResponseWriter, c *fleet.Call, want ledger.Suffrage) {
	n := a.findElector(w, c, want)
	if n != nil && a.ProposeOrReply(w, c, ledger.Command{Vote: &ledger.Vote{Node: n.Node, Want: want}}) {
		w.WriteHeader(http.StatusNoContent)
	}
}

// outlookPromoted shows how many votes there would be after promoteServer.
func (a *Cluster) outlookPromoted(w http.ResponseWriter, c *fleet.Call) {
	a.outlook(w, c, ledger.Always)
}

// outlookDemoted shows how many votes there would be after demoteServer.
func (a *Cluster) outlookDemoted(w http.ResponseWriter, c *fleet.Call) { a.outlook(w, c, ledger.Never) }

// outlookAuto shows how many votes there would be after autoServer.
func (a *Cluster) outlookAuto(w http.ResponseWriter, c *fleet.Call) { a.outlook(w, c, "") }

// outlook answers with the number of votes now and after the change. It refuses whatever setVote
// would refuse.
func (a *Cluster) outlook(w http.ResponseWriter, c *fleet.Call, want ledger.Suffrage) {
	n := a.findElector(w, c, want)
	if n == nil {
		return
	}
	nodes, never := 0, 0
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, o := range l.Nodes() {
			wish := o.Vote
			if o.Node == n.Node {
				wish = want
			}
			if nodes++; wish == ledger.Never {
				never++
			}
		}
	})
	wire.Reply(w, http.StatusOK, protocol.Votes{Voters: len(a.Cfg.Raft.Status().Voters), Then: consensus.Seats(nodes, never)})
}

// findElector returns the node that the path names. If there is none, or its vote may not change
// in this way, findElector answers the request with an error and returns nil.
func (a *Cluster) findElector(w http.ResponseWriter, c *fleet.Call, want ledger.Suffrage) *ledger.Node {
	n := a.FindNode(w, c)
	if n == nil || want == ledger.Always && a.refusesPromotion(w, n) || want == ledger.Never && a.refusesDemotion(w, n) {
		return nil
	}
	return n
}

// refusesPromotion reports whether the node may not be promoted, and answers the request with the
// reason.
func (a *Cluster) refusesPromotion(w http.ResponseWriter, n *ledger.Node) bool {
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
		wire.Fail(w, http.StatusConflict, "host %s does not answer and could not vote: see \"ddocker nodes\"", n.Name)
	case always >= max(seats, 1):
		wire.Fail(w, http.StatusConflict, "all %d votes are reserved for other hosts: release one first with \"ddocker raft demote --auto NAME\"", seats)
	default:
		return false
	}
	return true
}

// refusesDemotion reports whether no other node could vote, and answers the request with that.
func (a *Cluster) refusesDemotion(w http.ResponseWriter, n *ledger.Node) bool {
	others := ledger.See(a.Cfg.Log, (*ledger.Ledger).Nodes)
	able := slices.ContainsFunc(others, func(o *ledger.Node) bool {
		return o.Node != n.Node && o.Vote != ledger.Never && (o.Node == a.Cfg.Self || a.Cfg.Alive(o.Node))
	})
	if able {
		return false
	}
	wire.Fail(w, http.StatusConflict, "without %s no host could vote: see \"ddocker raft peers\"", n.Name)
	return true
}
