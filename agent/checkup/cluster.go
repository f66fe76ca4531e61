package checkup

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"ddocker/agent/link"
	"ddocker/api/request"
	"ddocker/api/status"
	"ddocker/consensus/copyplan"
	"ddocker/consensus/ledger"
	"ddocker/doctor"
	"ddocker/gossip/silence"
	"ddocker/protocol"
	"ddocker/trust/identity"
)

// The routes on which other nodes call [Checkup.Report] and [Checkup.Echo].
const (
	PathReport = "/rpc/checks"
	PathEcho   = "/rpc/echo"
)

const (
	// lookTime is how long a host may take to look and answer, answerTime to answer alone.
	lookTime   = 8 * time.Second
	answerTime = 1500 * time.Millisecond
	// clusterTime limits the wait for all hosts, of which maxAsked are asked at a time.
	clusterTime = 25 * time.Second
	maxAsked    = 256
)

// Question asks a host for its report.
type Question struct {
	Now bool // look first
}

// Report returns the report of this host's last look. Before the first one, Looked is zero.
func (c *Checkup) Report(ctx context.Context, q Question) (*doctor.Report, error) {
	if q.Now {
		c.look(ctx, true)
	}
	r := c.last.Load().report
	r.Age, r.Uptime = time.Since(r.Looked), time.Since(c.born)
	return &r, ctx.Err()
}

// All returns what is wrong in the whole cluster: at the hosts' last looks, or now.
func (c *Checkup) All(ctx context.Context, now bool) protocol.Checks {
	ctx, cancel := context.WithTimeout(ctx, clusterTime)
	defer cancel()
	cluster := c.cluster()
	var all errgroup.Group
	all.SetLimit(maxAsked)
	for _, h := range cluster.Hosts {
		all.Go(func() error {
			switch r, err := c.ask(ctx, h, Question{now}); {
			case err != nil:
				h.Silence = explainSilence(h, err)
			case !r.Looked.IsZero():
				h.Report = r
			}
			return nil
		})
	}
	all.Wait()
	_, cluster.Leader = c.links.Log.Leader() // it may have changed meanwhile
	return doctor.JudgeCluster(cluster)
}

func (c *Checkup) ask(ctx context.Context, h *doctor.Host, q Question) (*doctor.Report, error) {
	if h.ID == c.links.ID.NodeID() {
		return c.Report(ctx, q)
	}
	limit := answerTime
	switch {
	case !q.Now && !h.Alive: // a page that asks often must not wait for it each time
		return nil, errors.New("it is down")
	case q.Now && h.Alive:
		limit = lookTime
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	r, to := new(doctor.Report), link.NodeTransport{Transport: c.links.Transport, ID: h.ID}
	return r, link.Post(ctx, to, "http://node"+PathReport, q, r)
}

// explainSilence returns why a host gave no answer, in words for people.
func explainSilence(h *doctor.Host, err error) string {
	switch {
	case errors.Is(err, syscall.ECONNREFUSED):
		return doctor.MachineUp + ", but nothing listens at " + h.Address.String()
	case timedOut(err), errors.Is(err, syscall.EHOSTUNREACH):
		return "nothing comes back from " + h.Address.String()
	}
	return err.Error()
}

// cluster returns the hosts as this node knows them, without reports.
func (c *Checkup) cluster() *doctor.Cluster {
	raft := c.links.Log.Status()
	self := &doctor.Host{ID: raft.ID, Name: c.links.Cfg.Name}
	hosts := []*doctor.Host{self} // after a start without a quorum, the ledger may know no node
	view := status.View{Alive: c.links.Alive, Machines: silence.Unwatched{}, Voters: raft.Voters, Now: time.Now()}
	c.links.Log.View(func(l *ledger.Ledger) {
		missing, backups := doctor.FindMissing(l), status.FindBackupFaults(l, time.Now())
		for _, n := range l.Nodes() {
			h := self
			if n.Node != self.ID {
				h = &doctor.Host{ID: n.Node, Name: n.Name, Version: n.Version}
				hosts = append(hosts, h)
			}
			h.Ended = doctor.CountEnded(l, n.Node)
			h.Zone, h.Vote = n.Labels["zone"], n.Vote
			h.Missing, h.Backups = missing[n.Name], backups[n.Node]
			for _, p := range l.Live(n.Node) {
				if is := view.Failover(l, p); is != nil && is.State == protocol.FailoverUnprotected {
					h.Unprotected = append(h.Unprotected, doctor.Unprotected{Name: p.Name, Owner: p.Owner, Why: is.Why})
				}
			}
		}
	})
	for _, id := range raft.Voters {
		if !slices.ContainsFunc(hosts, func(h *doctor.Host) bool { return h.ID == id }) {
			hosts = append(hosts, &doctor.Host{ID: id})
		}
	}
	for _, h := range hosts {
		address, _ := c.links.AddressOf(h.ID)
		h.Address, _ = netip.ParseAddrPort(address) // asking it will say that there is none
		m, _ := c.links.Gossip.Member(h.ID)
		h.Name, h.Version = cmp.Or(h.Name, m.Name, h.ID), cmp.Or(m.Version, h.Version)
		h.Alive, h.Voter = c.links.Alive(h.ID), slices.Contains(raft.Voters, h.ID)
	}
	slices.SortFunc(hosts, func(a, b *doctor.Host) int { return cmp.Compare(a.Name, b.Name) })
	cluster := &doctor.Cluster{Now: view.Now, Self: self, Hosts: hosts, Leader: raft.Leader != ""}
	cluster.Settings = ledger.See(c.links.Log, (*ledger.Ledger).Settings)
	cluster.AuthorityEnd = identity.AuthorityEnd(c.links.ID.Trust().Roots)
	c.links.Log.View(func(l *ledger.Ledger) {
		describeSpread(l, cluster)
		cluster.Limits, cluster.Users = doctor.MeasureLimits(l, self.ID, cluster.Now), l.Users()
		unmet := request.FindUnmetSettings(l, cluster.Settings)
		cluster.BlockingSettings, cluster.UnmetSettings = unmet.Blocking, unmet.Others
		cluster.OptionTies = request.FindOptionTies(l, cluster.Settings)

		holders := copyplan.Hosts{Ledger: l, Alive: c.links.Alive}
		for _, d := range l.Datasets() {
			cluster.Datasets = append(cluster.Datasets, doctor.Dataset{Dataset: d, Plan: holders.PlanDataset(d)})
		}
	})
	return cluster
}
