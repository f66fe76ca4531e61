package ledger

import (
	"cmp"
	"slices"
	"strings"

	"ddocker/protocol"
	"ddocker/sched"
)

// RunSetup is what a run of a member has had. A move, a new size or owner, or another version of a dataset changes the placement,
// although the member's results are still those of that run. So it has names, which also outlive the host and the version.
type RunSetup struct {
	Host   string                 `json:"host"`
	GPUs   []string               `json:"gpus,omitempty"` // the model of each
	Inputs []protocol.RecordInput `json:"inputs,omitempty"`

	// The rest is stored from level 36 on, as IsWhole says. Versions has the ID of each input.
	IsWhole   bool                  `json:"whole,omitempty"`
	Owner     string                `json:"owner,omitempty"`
	Resources protocol.RunResources `json:"resources,omitzero"`
	Versions  []string              `json:"versions,omitempty"`
}

// SetupOf returns the setup of a member's present or last run. What is not stored is taken from the placement.
func (l *Ledger) SetupOf(p *Placement) *RunSetup {
	stored := p.Job.Setup
	if stored.isWhole() {
		return stored
	}

	setup := l.describeSetup(p, p.Place())
	if stored != nil {
		if !slices.Equal(setup.Inputs, stored.Inputs) {
			setup.Versions = nil
		}
		setup.Host, setup.GPUs, setup.Inputs = stored.Host, stored.GPUs, stored.Inputs
	}
	return setup
}

func (s *RunSetup) isWhole() bool { return s != nil && s.IsWhole }

// noteSetup records in the copy of a placement that a run has the grant, since the time in Woke.
func (l *Ledger) noteSetup(p *Placement, grant *sched.Grant) {
	// In old logs, the setup of a run was not recorded.
	if p.Job == nil || l.replaysBelow(34) {
		return
	}

	l.keepOlderRun(l.Placement(p.ID), p)
	setup := l.describeSetup(p, grant)
	// In old logs, it had only the host, the GPUs and the inputs.
	if l.replaysBelow(36) {
		setup = &RunSetup{Host: setup.Host, GPUs: setup.GPUs, Inputs: setup.Inputs}
	}
	p.changeJob(func(job *Job) { job.Setup = setup })
	l.beginAttempt(p)
}

// keepOlderRun stores what is known of a run from before level 36, when its placement is about to change for the first time.
func (l *Ledger) keepOlderRun(old, next *Placement) {
	// In old logs, a change of the placement changed its record.
	if old.Job == nil || next.Job == nil || next.Job.Setup.isWhole() || !old.HasRun() || l.replaysBelow(36) {
		return
	}

	next.changeJob(func(job *Job) {
		job.Setup = l.SetupOf(old)
		if job.Attempts == nil {
			job.Attempts = l.AttemptsOf(old)
		}
	})
}

func (l *Ledger) describeSetup(p *Placement, grant *sched.Grant) *RunSetup {
	setup := &RunSetup{Host: l.NodeName(p.Node), IsWhole: true, Owner: p.Owner}
	setup.Resources = protocol.RunResources{Cores: p.Request.CountCores(), MemoryBytes: p.Request.Memory, GPUs: len(p.Request.GPUs), GPUShareBytes: p.Request.Share()}
	for _, m := range p.Data {
		setup.Inputs = append(setup.Inputs, protocol.RecordInput{Dataset: m.Ref().String(), Path: m.Target})
		setup.Versions = append(setup.Versions, m.ID)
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
