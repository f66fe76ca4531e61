package why

import (
	"net/http"
	"slices"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

func refuseUnknownJob(name string) error {
	return wire.Refusef(http.StatusNotFound, `No such job: %s: see "ddocker jobs"`, name)
}

// findMember is the [fleet.Route.Find] of a route for a whole job. It prefers a member of the caller, because a chown may have
// split the job.
func (a *Explainer) findMember(c *fleet.Call) (member ledger.Record, err error) {
	a.ReadSoon(c.Context()) // the caller may just have submitted the job
	reader := a.readerOf(c)
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		members := a.viewJobsAs(l, reader).membersOf(c.Ref)
		if len(members) == 0 {
			err = refuseUnknownJob(c.Ref)
			return
		}
		own := slices.IndexFunc(members, func(p *ledger.Placement) bool { return p.Owner == reader.Name })
		member = l.FindPlacement(members[max(own, 0)].ID)
	})
	return member, err
}

// shareJob shares a job, or with a DELETE makes it private.
func (a *Explainer) shareJob(w http.ResponseWriter, c *fleet.Call) error {
	p := c.Container.Placement
	share := &ledger.ShareJob{Job: p.Job.Name, Owner: p.Owner, Placement: p.ID, Private: c.Method == wire.Del}
	c.Audit.On(share.Job)

	done := protocol.JobSharing{Name: share.Job, Shared: !share.Private}
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		if share.Private {
			done.EarlierRuns = l.ListSharedRuns(ledger.JobKey{Name: share.Job, Owner: share.Owner})
		}
		if d := l.OutputOf(p); d != nil {
			done.Output, done.OutputShared = d.Name, l.MayReadDataset("", "", d)
			if d.Owner != c.Caller.Name {
				done.Output = d.Owner + "/" + d.Name
			}
		}
	})

	if _, err := a.Decide(c.Context(), ledger.Command{ShareJob: share}); err != nil {
		return err
	}
	wire.Reply(w, http.StatusOK, done)
	return nil
}

// checkReadable refuses a request for a job's results or records unless the caller reads all its members. A part would look
// like the whole.
func (a *Explainer) checkReadable(c *fleet.Call, members []*ledger.Placement) error {
	for _, p := range members {
		job := fleet.Thing{Name: "job " + p.Job.Name, Owners: []string{p.Owner}, Shared: p.IsShared(), Share: p.ShareCommand(), Unknown: refuseUnknownJob(p.Job.Name)}
		if err := a.May(c, fleet.Reads, &job); err != nil {
			return err
		}
	}
	return nil
}

// shows reports whether the view has a member.
func (v *jobsView) shows(p *ledger.Placement) bool {
	return v.sees(p.Owner) || v.reader != nil && p.IsShared()
}

// reads reports whether the view has a member's contents. One without a reader is for the cluster's own texts.
func (v *jobsView) reads(p *ledger.Placement) bool {
	return v.reader == nil || v.reader.Reads(v.ledger.ContentsOf(ledger.TargetOf(p)))
}
