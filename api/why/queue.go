package why

import (
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"ddocker/api/fleet"
	"ddocker/api/follow"
	"ddocker/api/status"
	"ddocker/api/wire"
	"ddocker/api/wish"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/sched"
)

// hidden stands for users whose containers the caller may not see.
const hidden = sched.Somebody

// Waiter is a container in line, before it is known who asks.
type Waiter struct {
	protocol.Waiting
	// why is Waiting.Why for readers who see only their own things.
	why waitReasons
}

// waitReasons says why a container waits: for its owner without who has closed cards, and for other users also
// without its rules.
type waitReasons struct{ owner, others string }

// listQueue lists the containers that wait for room, the next one first.
func (a *Explainer) listQueue(w http.ResponseWriter, c *fleet.Call) error {
	wire.Reply(w, http.StatusOK, a.LineFor(c, a.Line()))
	return nil
}

// LineFor returns the line without the names that the caller may not see.
func (a *Explainer) LineFor(c *fleet.Call, line []Waiter) []protocol.Waiting {
	rows, onlyOwn, sees := make([]protocol.Waiting, len(line)), a.OnlyOwn(c), a.Sight(c)
	for i, w := range line {
		switch {
		case !sees(w.User):
			w.Name, w.ID, w.User, w.Account, w.Why, w.Blocked = "-", "", hidden, "", w.why.others, nil
		case onlyOwn:
			w.Why = w.why.owner
		}
		if rows[i] = w.Waiting; onlyOwn {
			rows[i].Prospect = status.HideProspect(w.Prospect, sees)
		}
	}
	return rows
}

// Line returns everybody's containers that wait for room, the next one first.
func (a *Explainer) Line() []Waiter {
	rows, now := []Waiter{}, time.Now()
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		known := map[string]outlook{} // many ask for the same
		jobs := sync.OnceValue(func() *jobsView { return a.viewJobs(l, func(string) bool { return true }) })
		view, gate, kept, line := status.NewStandings(l, nil, now), l.Gate(), l.KeptHosts(), l.Line(now)
		keepers := slices.DeleteFunc(slices.Clone(line), func(p *ledger.Placement) bool { return p.Turn.Host == "" })
		for _, p := range line {
			row := protocol.Waiting{Name: p.Name, ID: p.Container, User: p.Owner, Account: p.Account, Wants: p.Request.String(), Since: p.Turn.Since, Prospect: view.Prospect(p)}
			row.Size = new(wish.CountRequested(&p.Request))
			if g := p.Gang(); g != nil {
				row.Name, row.Nodes, row.Wants = p.Job.Name, g.Size, fmt.Sprintf("%d × (%s)", g.Size, row.Wants)
			}
			if p.Job != nil {
				row.Blocked = jobs().progress.Blocked(p)
			}
			if over := gate.CheckHardLimit(p); over != nil && row.Blocked == nil {
				row.Why = over.Message
				rows = append(rows, Waiter{row, waitReasons{row.Why, "its owner is at the hard limit for GPUs"}})
				continue
			}
			if p.Job != nil {
				if row.Why = jobs().explainBar(p); row.Why != "" {
					rows = append(rows, Waiter{row, waitReasons{row.Why, "it waits for other jobs"}})
					continue
				}
			}
			if p.Gang() != nil {
				rows = append(rows, a.describeWaitingGang(l, p, row, now))
				noteUnaided(l, p, &rows[len(rows)-1], now)
				continue
			}
			moves := describeLeave(l, p, a.Hosts.Answers)
			if _, isDown := findAwaitedVolume(l, p, a.Hosts.Answers); isDown { // no room would help
				row.Why = moves
				rows = append(rows, Waiter{row, waitReasons{moves, moves}})
				continue
			}
			hosts := l.MayTake(p)
			excluded := listQueueExclusions(l, p, hosts)
			key := string(wire.Raw(p.Request)) + p.Time.String()
			if len(hosts) == 1 {
				key += hosts[0].ID
			}
			key += fmt.Sprint(p.Volumes, p.Turn.Follows, excluded)
			for _, w := range keepers {
				key += fmt.Sprint(l.Node(w.Turn.Host) != nil && kept.Binds(w, p, w.Turn.Host))
			}
			isBarred := len(p.Tried) > 0 || len(p.Avoids) > 0 || len(hosts) == 0 // from some hosts that have room
			if p.IsEarmarked() || p.Turn.Roam != nil || p.Turn.Host != "" || isBarred {
				key += p.ID
			}
			all, ok := known[key]
			if !ok {
				all = a.outlookOf(l, asRoaming(p), hosts, excluded, kept, now)
				known[key] = all
			}
			why := all.why
			if row.Room, row.Why = all.room, all.whole; p.Turn.Away || p.Turn.Host != "" || len(p.Turn.GPUs) > 0 {
				row.Why, why = a.whyWaiting(l, p, all.whole), waitReasons{a.whyWaiting(l, p, why.owner), a.whyWaiting(l, p, why.others)}
			}
			if moves != "" {
				moves = "; " + moves
				row.Why, why = row.Why+moves, waitReasons{why.owner + moves, why.others + moves}
			}
			if rows = append(rows, Waiter{row, why}); all.lacks {
				noteUnaided(l, p, &rows[len(rows)-1], now)
			}
		}
		for i, p := range line {
			for _, note := range protocol.ListNotes(status.OfPlacement(l, p).Conditions) {
				rows[i].Why += "; " + note
				rows[i].why.owner += "; " + note
			}
		}
	})
	for i := range rows {
		rows[i].Room = chooseRoom(rows[i].Room, rows[i].Prospect)
	}
	return rows
}

// outlook is what can be said about all that wait for the same.
type outlook struct {
	room  *time.Time
	lacks bool   // none of the hosts has room
	whole string // why they wait, for readers who see everything
	why   waitReasons
}

// aboutToStart is why a container waits that lacks nothing.
const aboutToStart = "resources are free: it is about to start"

// describeSkip returns what follows "HOST is" while a container waits to be tried there again: see [ledger.Ledger.RetryAt].
func describeSkip(p *ledger.Placement) string {
	if pause := p.RetryPause(); pause > time.Minute {
		return fmt.Sprintf("skipped for %.0f minutes, because it could not take this container and its files", pause.Minutes())
	}
	return "skipped for a minute, because it could not prepare this container"
}

// outlookOf returns when one of the hosts should have room for a container in line, and what they lack.
func (a *Explainer) outlookOf(l *ledger.Ledger, p *ledger.Placement, hosts []*sched.Host, excluded []ledger.Exclusion, kept *ledger.KeptHosts, now time.Time) outlook {
	all := outlook{whole: aboutToStart, why: waitReasons{aboutToStart, aboutToStart}}
	misfit := sched.Misfit{Request: new(l.CrowdOf(p).Restrict(p.Request))}
	if len(hosts)+len(excluded) == 0 {
		why := "it gets its address when compose has removed the old container"
		if len(l.VolumesAway(p)) > 0 {
			why = `it needs a volume that is on another host: see "ddocker why"`
		}
		return outlook{lacks: true, whole: why, why: waitReasons{why, why}}
	}
	for _, h := range hosts {
		at, known := l.RoomAt(p, h.ID, now)
		if _, asked := p.Request.Admits(h); asked && a.Gone(h.ID) {
			misfit.Lacks = append(misfit.Lacks, sched.Lack{Host: h.Name, Kind: sched.Closed, What: "down"})
		} else if lack, ok := sched.Fit(h, &p.Request); !ok {
			misfit.Lacks = append(misfit.Lacks, lack)
		} else if kept.For(h.ID, p, &p.Request, now) != nil {
			misfit.Lacks = append(misfit.Lacks, sched.Lack{Host: h.Name, Kind: sched.Closed, What: "reserved for another queued container"})
			continue
		} else if retry := l.RetryAt(p, h.ID, now); !retry.IsZero() {
			misfit.Lacks, at = append(misfit.Lacks, sched.Lack{Host: h.Name, Kind: sched.Closed, What: describeSkip(p)}), retry
		}
		if known && a.Hosts.Answers(h.ID) && (all.room == nil || at.Before(*all.room)) {
			all.room = &at
		}
	}
	if all.room != nil && all.room.Before(now) {
		all.room = &now // it only waits for those before it
	}
	if all.lacks = len(misfit.Lacks) >= len(hosts); all.lacks {
		for _, x := range excluded {
			misfit.Lacks = append(misfit.Lacks, x.Lack())
		}
	}
	if len(misfit.Lacks) > 0 {
		nameless := misfit.Nameless()
		all.whole, all.why = misfit.Error(), waitReasons{nameless.Error(), nameless.WithoutRules().Error()}
	}
	return all
}

// whyWaiting says why a container waits that cannot be called, or for which a host or a GPU is kept.
func (a *Explainer) whyWaiting(l *ledger.Ledger, p *ledger.Placement, lacks string) string {
	kept := l.Node(p.Turn.Host)
	switch {
	case !a.Hosts.Answers(p.Node) && p.NeedsItsHost():
		return "host " + l.Node(p.Node).Name + ", which has its container, does not answer"
	case kept != nil:
		return "host " + kept.Name + " is reserved for it" + describeBound(l, p) + "; " + lacks
	case p.Turn.Away:
		return "no host with free resources can get its image now"
	case len(p.Turn.GPUs) > 0:
		return describeReserved(l, p) + "; " + lacks
	}
	return lacks
}

// roamWords say that a container in line may leave with its files.
const roamWords = "it moves with its files to the first host that has free resources"

// findAwaitedVolume returns a volume that keeps a container in line from hosts with room, or nil. IsDown says that the volume's
// host does not answer, so that no host can take the container.
func findAwaitedVolume(l *ledger.Ledger, p *ledger.Placement, answers func(node string) bool) (awaited *ledger.Object, isDown bool) {
	if !p.Waits() || !l.KeepsTransfers() || l.NodeCount() == 1 {
		return nil, false
	}
	for _, o := range follow.ListVolumes(l, p) {
		isWithContainer := o.Home == p.Node && p.NeedsItsHost()
		if !answers(o.Home) && !isWithContainer {
			return o, true
		}
		if o.Transfer != nil || o.WasCancelledFor(p) || awaited == nil && !p.Turn.Follows {
			awaited = o
		}
	}
	return awaited, false
}

// describeLeave says which volume keeps a container in line from other hosts, or what moves if it is called there. It may return "".
func describeLeave(l *ledger.Ledger, p *ledger.Placement, answers func(node string) bool) string {
	switch o, isDown := findAwaitedVolume(l, p, answers); {
	case isDown:
		return "its volume is on host " + nameOf(l, o.Home) + ", which does not answer"
	case o != nil && o.Transfer != nil:
		return "its volume is moving to host " + nameOf(l, o.Transfer.To)
	case o != nil && o.WasCancelledFor(p):
		return "its volume stays on host " + nameOf(l, o.Home) + ", because the move was cancelled"
	case o != nil:
		return "its volume is on host " + nameOf(l, o.Home)
	case p.Turn.Roam != nil:
		return roamWords
	case p.Turn.Declined:
		return "it waits only for host " + nameOf(l, p.Node) + ", because its move was cancelled"
	case p.Turn.Follows:
		return "its volumes follow it to the host that takes it"
	}
	return ""
}

// asRoaming returns a container in line with what it asks of any host.
func asRoaming(p *ledger.Placement) *ledger.Placement {
	if !p.Waits() || p.Turn.Roam == nil {
		return p
	}
	anywhere := *p
	anywhere.Request.Host, anywhere.Request.HostReason, anywhere.Request.Only = "", "", nil
	return &anywhere
}
