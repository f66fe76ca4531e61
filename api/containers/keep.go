package containers

import (
	"cmp"
	"net/http"
	"path"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"ddocker/api/fleet"
	"ddocker/api/status"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

const (
	// maxKeep is the longest time for which a container can be kept at once.
	maxKeep = 30 * 24 * time.Hour
	// maxKeeping is how many members of a job are kept at a time.
	maxKeeping = 16
)

// keep renews the clocks of a container, or of a job's running members. It answers with the standing that is closest
// to preemption.
func (a *Containers) keep(w http.ResponseWriter, c *fleet.Call) error {
	var lasts time.Duration
	if text, valid := c.URL.Query().Get("for"), true; text != "" {
		if lasts, valid = protocol.ParseDuration(text); !valid || lasts < time.Minute || lasts > maxKeep {
			return wire.Invalid("%q is not a time from 1m to 30d: write it like 90m, 8h or 3d", text)
		}
	}
	t := c.Container.Target
	a.ReadSoon(c.Context())
	kept := a.listKept(c, cmp.Or(a.Refresh(t).Placement, t.Placement))
	limit := status.NextLimit(kept...)
	isSpare := slices.ContainsFunc(kept, func(p *ledger.Placement) bool { return p != nil && p.Spare })
	switch {
	case !isSpare && ledger.See(a.Cfg.Log, (*ledger.Ledger).Settings).Limits == nil:
		wire.Reply(w, http.StatusOK, protocol.Standing{Exempt: protocol.ExemptNoLimits, RunLimit: limit})
		return nil
	case t.Placement == nil:
		wire.Reply(w, http.StatusOK, protocol.Standing{Exempt: protocol.ExemptOutside})
		return nil
	case t.Placement.AutoRemove:
		wire.Reply(w, http.StatusOK, protocol.Standing{Exempt: protocol.ExemptAutoRemove})
		return nil
	case ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool { return l.IsComposed(t.Placement) }):
		wire.Reply(w, http.StatusOK, protocol.Standing{Exempt: protocol.ExemptCompose})
		return nil
	}
	var keeping errgroup.Group
	keeping.SetLimit(maxKeeping)
	for _, p := range kept {
		keeping.Go(func() error {
			_, err := a.Decide(c.Context(), ledger.Command{Keep: &ledger.Keep{Placement: p.ID, For: lasts}})
			if len(kept) > 1 {
				return ledger.ExceptRefusal(err) // this member has just ended
			}
			return err
		})
	}
	if err := keeping.Wait(); err != nil {
		return err
	}
	var closest protocol.Standing
	for _, s := range a.ReadStandings(c, kept...) {
		if s != nil && closest.Stop == nil && (s.Stop != nil || len(s.Reasons) >= len(closest.Reasons)) {
			closest = *s
		}
	}
	if len(closest.Reasons) == 0 && ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool { return isOwnerOverQuota(l, t.Placement) }) {
		closest.Reasons = []protocol.Reason{protocol.ReasonShare}
	}
	closest.RunLimit = limit
	status.EndAtDeadline(&closest, limit.Deadline)
	wire.Reply(w, http.StatusOK, closest)
	return nil
}

// listKept returns the placements that a keep means. If it names the job of p, these are the members that run.
func (a *Containers) listKept(c *fleet.Call, p *ledger.Placement) []*ledger.Placement {
	if p == nil || p.Job == nil || p.Gang() != nil || path.Base(c.URL.Path) != p.Job.Name {
		return []*ledger.Placement{p}
	}
	c.Audit.On(p.Job.Name)
	members := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) []*ledger.Placement { return l.Members(p.Job.Name) })
	return slices.DeleteFunc(members, func(m *ledger.Placement) bool {
		return m.ID != p.ID && (!mayBeKept(m) || m.Owner != p.Owner && !a.Who(c).Admin())
	})
}

// isOwnerOverQuota reports whether a container may be preempted in place of its owner's newer containers.
func isOwnerOverQuota(l *ledger.Ledger, p *ledger.Placement) bool {
	quotas := l.Quotas()
	if quotas.IsScattered(p) {
		return true
	}
	return p.WantsGPUs() && quotas.Held(p.CountsFor()) > quotas.GPUs(p.CountsFor())
}

func mayBeKept(p *ledger.Placement) bool { return !p.Rests() && !p.IsStopping() }

// findKeptMember returns a member of the job with this name, one that runs if there is any. It returns nil if there is
// no such job, or a container has the name.
func findKeptMember(l *ledger.Ledger, job string) *ledger.Placement {
	members := l.Members(job)
	if len(members) == 0 || l.NameTaken(job) != nil && l.GangNamed(job) == nil {
		return nil
	}
	return members[max(0, slices.IndexFunc(members, mayBeKept))]
}
