package ledger

import (
	"cmp"
	"slices"
	"strings"

	"ddocker/protocol"
	"ddocker/sched"
)

// RunSetup is what a run of a member has had. A move, a new size or another version of a dataset changes the placement, although
// the member's results are still those of that run. So it has names, which also outlive the host and the version.
type RunSetup struct {
	Host   string                 `json:"host"`
	GPUs   []string               `json:"gpus,omitempty"` // the model of each
	Inputs []protocol.RecordInput `json:"inputs,omitempty"`
}

// SetupOf returns the setup of a member's present or last run. Without a run at level 34, it is that of the placement.
func (l *Ledger) SetupOf(p *Placement) *RunSetup {
	if p.Job.Setup != nil {
		return p.Job.Setup
	}
	return l.describeSetup(p, p.Place())
}

// noteSetup records in the copy of a placement that a run has the grant.
func (l *Ledger) noteSetup(p *Placement, grant *sched.Grant) {
	// In old logs, the setup of a run was not recorded.
	if !l.replaysBelow(34) {
		p.changeJob(func(job *Job) { job.Setup = l.describeSetup(p, grant) })
	}
}

func (l *Ledger) describeSetup(p *Placement, grant *sched.Grant) *RunSetup {
	setup := &RunSetup{Host: l.NodeName(p.Node)}
	for _, m := range p.Data {
		setup.Inputs = append(setup.Inputs, protocol.RecordInput{Dataset: m.Ref().String(), Path: m.Target})
	}

	var known []sched.GPU
	if h := l.Host(p.Node); h != nil {
		known = h.GPUs
	}
	for _, uuid := range grant.GPUs {
		model := ""
		if at := slices.IndexFunc(known, func(g sched.GPU) bool { return g.UUID == uuid }); at >= 0 {
			model = strings.TrimSpace(known[at].Model + " " + known[at].Profile)
		}
		setup.GPUs = append(setup.GPUs, cmp.Or(model, "unknown"))
	}
	return setup
}
