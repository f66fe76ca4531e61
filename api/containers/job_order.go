package containers

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/docker/docker/api/types/container"

	"ddocker/api/fleet"
	"ddocker/api/request"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// maxJobBody is the length in bytes up to which the ledger keeps the body of a job's create.
const maxJobBody = 16 << 10

// previousPatience is how long a member waits for the member before it, whose create may have failed.
const previousPatience = 3 * time.Second

// orderJob makes the order that of a job's member if its labels say so. Its body must be complete.
func (a *Containers) orderJob(c *fleet.Call, spec *request.Spec, o *Order) error {
	job, err := spec.Job()
	if err != nil {
		return wire.Invalid("%s", err)
	}
	if job == nil {
		return nil
	}
	var body struct {
		Env        []string
		HostConfig struct {
			AutoRemove    bool
			RestartPolicy container.RestartPolicy
		}
	}
	if err := json.Unmarshal(o.body, &body); err != nil {
		return wire.Invalid("read the request: %s", err)
	}
	switch {
	case body.HostConfig.AutoRemove:
		return wire.Invalid(`a job cannot have --rm: its container keeps its result until "ddocker jobs rm" or "ddocker jobs prune"`)
	case !body.HostConfig.RestartPolicy.IsNone():
		return wire.Invalid("a job cannot have --restart: use --retries")
	}
	if job.Index > 1 {
		o.retry = "" // submit pulls only for the first member; the hosts of the others fetch the image themselves
	}
	if job.Index > 1 && job.Gang == nil && spec.Labels[protocol.LabelSubmit] != "" {
		o.previous = protocol.MemberName(job.Name, job.Index-1)
	}
	if job.Gang != nil {
		if err := a.orderGang(c, spec, job, o); err != nil {
			return err
		}
	}
	if len(o.body) <= maxJobBody && spec.Labels[protocol.LabelSecrets] == "" && !slices.ContainsFunc(body.Env, protocol.MayHoldSecret) {
		job.Body = string(o.body)
	}
	o.Reserve.Job, o.Reserve.Wait = job, true
	if job.Output == nil {
		return nil
	}

	ref, _, _ := protocol.ParseOutput(spec.Labels[protocol.LabelJobOutput]) // the output was read from it
	return fleet.CheckOwnDataset(c.Caller, ref)
}

// awaitPrevious delays a member until the member before it has a placement. Submit creates several at once, and they are to
// start in their order. Once an earlier member is queued, the queue sorts the later ones, which is much quicker.
func (a *Containers) awaitPrevious(ctx context.Context, o *Order) {
	if o.previous == "" {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, previousPatience)
	defer cancel()
	job := o.Reserve.Job
	isQueuedBefore := func(p *ledger.Placement) bool { return p.Waits() && p.Job.Index < job.Index }
	a.AwaitLedger(ctx, func(l *ledger.Ledger) bool { // after an error the order does not matter
		return l.NameTaken(o.previous) != nil || slices.ContainsFunc(l.Members(job.Name), isQueuedBefore)
	})
}

// adviseOtherName adds to the refusal of a name that another user or a job's member has. Docker's own advice cannot be followed
// then, or would remove the job's results.
func (a *Containers) adviseOtherName(c *fleet.Call, name string, job *ledger.Job, err error) error {
	if !wire.IsRefused(err, ledger.Conflict) {
		return err
	}
	refusal, rival := ledger.RefusalIn(err), a.FindRecord(name, ledger.Present).Target
	if job != nil && rival.Name != name {
		if members := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) []*ledger.Placement { return l.Members(job.Name) }); len(members) > 0 {
			return a.ExplainConflict(c, refusal, members[0].Owner)
		}
	}

	if rival.Name != name {
		return err
	}
	if explained := a.ExplainConflict(c, refusal, rival.Owner()); explained != refusal {
		return explained
	}
	if rival.Placement != nil && rival.Placement.Job != nil {
		return refusal.WithAdvice(" To keep that container's results, choose another --name instead, or leave the name out.")
	}
	return err
}
