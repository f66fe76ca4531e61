package why

import (
	"slices"
	"strings"

	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// describePipeline adds the inputs and the output to a job whose members are counted. An output that is not simply ready gets a note.
func (v *jobsView) describePipeline(job *protocol.Job) {
	members := v.membersOf(job.Name)
	if len(members) == 0 {
		return
	}
	first := members[0]
	for _, m := range first.Data {
		if newest := v.ledger.NewestInput(first, m); newest != nil && newest.Number >= m.Number {
			input := protocol.JobInput{Dataset: m.Ref().String(), From: newest.Output.Job}
			if newest.ID != m.ID {
				input.Newer = newest.Ref().String()
			}
			job.Inputs = append(job.Inputs, input)
		}
	}
	if first.Job.Output == nil {
		return
	}
	job.Output = v.describeOutput(first)
	if job.HasEnded() && job.Done > 0 && job.Output.Members < job.Output.Size {
		job.Note = strings.TrimPrefix(job.Note+"; "+job.Output.String(), "; ")
	}
}

func (v *jobsView) describeOutput(member *ledger.Placement) *protocol.JobOutput {
	o := &protocol.JobOutput{Dataset: member.Job.Output.Dataset, State: protocol.OutputRemoved, Size: member.Job.Output.Size}
	d := v.ledger.OutputOf(member)
	if d == nil {
		return o
	}
	o.Dataset, o.Members, o.Failure = d.Ref().String(), d.Output.Members, d.Output.Failure
	switch {
	case !d.IsPending():
		o.State, o.Omitted = protocol.OutputReady, d.Output.Omitted
	case o.Failure != "":
		o.State, o.Failed = protocol.OutputFailed, d.Output.Failed
	default:
		o.State = protocol.OutputPending
		for _, p := range v.progress.PlanCollection(d).Sources {
			o.State = protocol.OutputCollecting
			if host := v.ledger.NodeName(p.Node); !v.answers(p.Node) && !slices.Contains(o.Down, host) {
				o.Down = append(o.Down, host)
			}
		}
	}
	return o
}
