package why

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/sched"
)

// describeRun returns what [protocol.QueryRuns] adds to a member for a reader.
func describeRun(l *ledger.Ledger, p *ledger.Placement, reader string) *protocol.MemberRun {
	setup := l.SetupOf(p)
	run := &protocol.MemberRun{
		Submitted: p.Created, Image: p.Image, ImageID: p.ImageID, Host: setup.Host, GPUs: setup.GPUs, Inputs: setup.Inputs,
		User: setup.Owner, Resources: setup.Resources, Sources: map[string]string{},
		TimeLimit: int64(p.TimeLimit() / time.Second), HasNextCode: p.Code() != nil && p.Code().ImageID != p.ImageID,
	}
	if r := &p.Request; p.WasResized() {
		run.Resized = []protocol.Flag{
			{Name: "cpus", Value: fmt.Sprint(r.CountCores())}, {Name: "memory", Value: fmt.Sprint(r.Memory)}, {Name: "gpus", Value: formatGPUs(r)},
		}
	}

	for i, id := range setup.Versions {
		d := l.Dataset(id)
		if d == nil || d.Removed {
			continue
		}

		source := protocol.DataRequest{Ref: protocol.DatasetRef{Name: d.Name, Version: d.Number}, Target: setup.Inputs[i].Path}
		if d.Owner != reader {
			source.Ref.Owner = d.Owner
		}
		source.Scratch = slices.ContainsFunc(p.Data, func(m ledger.DataMount) bool { return m.Target == source.Target && m.Scratch })
		run.Sources[source.Target] = source.String()
	}
	return run
}

// formatGPUs returns the value of --gpus for a request.
func formatGPUs(r *sched.Request) string {
	if r.AllGPUs {
		return "all"
	} else if len(r.GPUs) == 0 {
		return "0"
	}

	var devices, models []string
	for _, g := range r.GPUs {
		devices, models = append(devices, g.UUID+g.Index), append(models, "1:"+g.Model)
	}

	first := r.GPUs[0]
	parts := []string{strconv.Itoa(len(r.GPUs))}
	if devices[0] != "" {
		parts = []string{"device=" + strings.Join(devices, ";")}
	} else if first.Model != "" {
		parts = models
	}

	if first.Memory > 0 {
		parts = append(parts, fmt.Sprint("mem=", first.Memory>>20, "m"))
	}
	if first.Share > 0 {
		parts = append(parts, fmt.Sprint("share=", first.Share>>20, "m"))
	}
	if first.Profile != "" {
		parts = append(parts, "mig="+first.Profile)
	}
	return strings.Join(parts, ",")
}
