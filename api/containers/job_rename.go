package containers

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"slices"
	"time"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// namesPatience is how long the answer to the rename of a job waits for the engines. They follow the ledger all the same.
const namesPatience = 5 * time.Second

// planRenameJob answers with what renameJob would do.
func (a *Containers) planRenameJob(w http.ResponseWriter, c *fleet.Call) error {
	a.ReadSoon(c.Context()) // the client has just seen the job's end, perhaps through another host
	rename, err := a.readRename(c)
	if err != nil {
		return err
	}

	renamed := protocol.RenamedJob{Shared: c.Container.Placement.IsShared()}
	var refusal *ledger.Refusal
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		renamed.Name, refusal = l.PlanRenameJob(rename, time.Now())
		renamed.AwaitedBy = l.Awaiting()[ledger.JobKey{Name: rename.Job, Owner: rename.Owner}]
	})
	if refusal != nil {
		return refusal
	}
	wire.Reply(w, http.StatusOK, renamed)
	return nil
}

// renameJob frees the name of the caller's job for a new run.
func (a *Containers) renameJob(w http.ResponseWriter, c *fleet.Call) error {
	rename, err := a.readRename(c)
	if err != nil {
		return err
	}
	c.Audit.On(rename.Job)
	if _, err := a.Decide(c.Context(), ledger.Command{RenameJob: rename}); err != nil {
		return err
	}

	var renamed protocol.RenamedJob
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		if p := l.FindPlacement(rename.Placement).Placement; p.IsRenamed() {
			renamed = protocol.RenamedJob{Name: p.Job.Name, Shared: p.IsShared(), AwaitedBy: l.Awaiting()[ledger.JobKey{Name: p.Job.Name, Owner: p.Owner}]}
		}
	})
	if renamed.Name == "" {
		return wire.Refusef(http.StatusConflict, "job %s was removed while it was being renamed: repeat the command", rename.Job)
	}
	c.Audit.With(url.Values{"name": {renamed.Name}})

	// Lists show the engines' names, and a script may read one next. The job is renamed even if they are late.
	ctx, cancel := context.WithTimeout(c.Context(), namesPatience)
	defer cancel()
	isDue := func(p *ledger.Placement) bool { return p.IsOwedName() && a.Cfg.Alive(p.Node) }
	_ = a.AwaitLedger(ctx, func(l *ledger.Ledger) bool { return !slices.ContainsFunc(l.Members(renamed.Name), isDue) })

	wire.Reply(w, http.StatusOK, renamed)
	return nil
}

// readRename returns the command for a call. Its owner is the caller, so not even an admin takes the name of another user's job.
func (a *Containers) readRename(c *fleet.Call) (*ledger.RenameJob, error) {
	p, job := c.Container.Placement, c.URL.Query().Get(protocol.QueryJob)
	if p == nil || p.Job == nil {
		return nil, wire.Refusef(http.StatusConflict, `container %s is not a member of a job: see "ddocker jobs"`, c.Container.Name)
	}
	if !wire.Reference.MatchString(job) {
		return nil, wire.Invalid("the query %s must have the name of the job", protocol.QueryJob)
	}
	return &ledger.RenameJob{Job: job, Owner: a.Who(c).Name, Placement: p.ID}, nil
}

// withJobLabel returns the labels, a JSON object or nil, with the present name of a member's job.
func withJobLabel(labels []byte, p *ledger.Placement) []byte {
	var all map[string]string
	_ = json.Unmarshal(labels, &all) // none, if it fails
	return wire.Raw(wire.WithJob(all, p.Job.Name))
}

// showJob names the member's present job in the label, which never changes on the engine.
func showJob(inspection []byte, p *ledger.Placement) []byte {
	return wire.Edit(inspection, "Config/Labels", func(labels []byte) []byte { return withJobLabel(labels, p) })
}

// takeJobFilter takes the filters for the names of jobs. Where it can, it leaves one that the engines can judge: a list of
// all members that were ever archived would be slow.
func (a *Containers) takeJobFilter(f wire.Filters) wire.JobFilter {
	jobs := f.TakeJob()
	if len(jobs) == 0 {
		return nil
	}

	labels := []string{jobs[0]}
	if members := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) []*ledger.Placement { return l.Members(jobs[0]) }); len(members) > 0 {
		labels = nil
		for _, p := range members {
			labels = append(labels, p.Job.FirstName())
		}
	}
	if labels = slices.Compact(labels); len(labels) == 1 { // a member that was added after a rename has the new name
		f["label"] = append(f["label"], protocol.LabelJob+"="+labels[0])
	}
	return jobs
}
