package containers

import (
	"fmt"
	"net/http"
	"strings"

	"ddocker/api/fleet"
	"ddocker/api/local"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

// unblock lets a member of a job, or all of them, go on without the members of other jobs that cannot succeed.
func (a *Containers) unblock(w http.ResponseWriter, c *fleet.Call) error {
	t := c.Container.Target
	if t.Placement == nil || t.Placement.Job == nil {
		return wire.Refusef(http.StatusConflict, `container %s is not a member of a job: see "ddocker jobs"`, t.Name)
	}
	unblock := &ledger.Unblock{Placement: t.Placement.ID, All: wire.ParseBool(c.URL.Query().Get("all"))}
	return a.DecideAndAcknowledge(w, c, ledger.Command{Unblock: unblock})
}

// retryOutput has the output of a member's job collected again.
func (a *Containers) retryOutput(w http.ResponseWriter, c *fleet.Call) error {
	p := c.Container.Placement
	if p == nil || p.Job == nil || p.Job.Output == nil {
		return wire.Refusef(http.StatusConflict, `container %s is not a member of a job with --output: see "ddocker jobs"`, c.Container.Name)
	}

	retry := &ledger.RetryOutput{Placement: p.ID, Stopped: wire.ParseBool(c.URL.Query().Get("stopped"))}
	return a.DecideAndAcknowledge(w, c, ledger.Command{RetryOutput: retry})
}

// warnOfBlocking returns a writer for the answer to a removal. After a success, it names the jobs that needed the container.
func (a *Containers) warnOfBlocking(w http.ResponseWriter, c *fleet.Call) http.ResponseWriter {
	jobs := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) []string { return l.ListBlockedWithout(c.Container.Placement) })
	if len(jobs) == 0 {
		return w
	}
	return &local.AfterSuccess{ResponseWriter: w, NotFound: func() error { return nil }, Then: func() error {
		wire.Warn(w.Header(), fmt.Sprintf(`removing %s has blocked %s: to go on without it, run "ddocker jobs unblock %s"`, c.Ref, strings.Join(jobs, ", "), strings.Join(jobs, " ")))
		return nil
	}}
}
