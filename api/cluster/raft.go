package cluster

import (
	"net/http"
	"time"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

func (a *Cluster) raftStatus(w http.ResponseWriter, _ *fleet.Call) error {
	st := a.Cfg.Raft.Status()
	leader := ""
	servers := []protocol.RaftServer{}
	for _, s := range a.Cfg.Raft.Servers() {
		row := protocol.RaftServer{ID: s.ID, Name: s.ID, Role: string(s.Role), Alive: s.ID == a.Cfg.Self || a.Cfg.Alive(s.ID)}
		a.Cfg.Log.View(func(l *ledger.Ledger) {
			if n := l.Node(s.ID); n != nil {
				row.Name, row.Address = n.Name, n.Address
			}
		})
		if s.ID == st.Leader {
			leader = row.Name
		}
		servers = append(servers, row)
	}
	contact := "never"
	switch {
	case st.Leader == st.ID:
		contact = "0s"
	case !st.LastContact.IsZero():
		contact = time.Since(st.LastContact).Round(time.Millisecond).String()
	}
	wire.Reply(w, http.StatusOK, protocol.Raft{
		Leader: leader, Term: st.Term, State: st.State, Index: st.LastIndex, Commit: st.CommitIndex,
		Applied: st.AppliedIndex, LastContact: contact, Voters: len(st.Voters), Servers: servers,
	})
	return nil
}

// roles returns the raft roles of the nodes, by ID.
func (a *Cluster) roles() map[string]string {
	roles := map[string]string{}
	for _, s := range a.Cfg.Raft.Servers() {
		roles[s.ID] = string(s.Role)
	}
	return roles
}

func (a *Cluster) transferLeader(w http.ResponseWriter, c *fleet.Call) error {
	id := ""
	if to := c.URL.Query().Get("to"); to != "" {
		a.Cfg.Log.View(func(l *ledger.Ledger) {
			if n := l.NodeNamed(to); n != nil {
				id = n.Node
			}
		})
		if id == "" {
			return wire.Refusef(http.StatusNotFound, "No such node: %s: see \"ddocker nodes\"", to)
		}
	}
	err := a.Cfg.Raft.TransferLeadership(c.Context(), id)
	if err == nil {
		err = a.Cfg.Log.Read(c.Context()) // wait until the new leader works
	}
	if err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

// snapshot makes this node's raft write a snapshot to its disk.
func (a *Cluster) snapshot(w http.ResponseWriter, c *fleet.Call) error {
	if err := a.Cfg.Raft.Snapshot(c.Context()); err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}
