package agent

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"strconv"

	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/sched"
)

// In a mixed schedule, requests differ in more than their number of GPUs. Only quotas make room there, so that a
// preemption for idleness or time cannot hide a broken promise.

// mix names the situation with which a mixed schedule begins.
type mix string

const (
	mixSweep  mix = "sweep"  // a sweep without GPUs takes the memory or the cores of the largest host
	mixHog    mix = "hog"    // one user takes all GPUs, and the others need a certain host or model
	mixShares mix = "shares" // one user spreads small shares with --rm over the GPUs
)

// rareModel is the model of the first GPU of the first two machines.
const rareModel = "A100"

// needs is what a container asks for beside its number of GPUs.
type needs struct {
	host, model, index string
	share              int // in GiB
	cores              float64
	memory             int64
}

// addMix turns a schedule into a mixed one. Half of them have no faults, which would excuse delays.
func (s *schedule) addMix(rng *rand.Rand) {
	s.Mix, s.Rules[0].None = oneOf(rng, mixSweep, mixHog, mixShares), false
	hard := oneOf(rng, 0.5, 1, 1.5)
	for i := range s.Rules {
		s.Rules[i].Time, s.Rules[i].Idle, s.Rules[i].Hard = 0, 0, hard
	}
	if rng.IntN(2) == 0 {
		s.Faults = nil
	}
}

// plugRareModel changes the model of a machine's first GPU.
func plugRareModel(m *simHost) {
	gpus := slices.Clone(m.machine.GPUs().GPUs)
	gpus[0].Model = rareModel
	m.machine.gpus.Set(gpus...)
}

func (r *rivalry) largestHost() string {
	return r.machines[slices.Index(r.plan.GPUs, slices.Max(r.plan.GPUs))].name
}

// partOfHost returns the needs for a percentage of a host's memory or, in every other schedule, of its cores. All hosts have as much.
func (r *rivalry) partOfHost(percent int64) needs {
	if r.plan.Seed%2 == 0 {
		return needs{memory: (r.hostSize.Memory >> 20) * percent / 100 << 20}
	}
	return needs{cores: float64(r.hostSize.Cores*percent/100) / sched.Core}
}

// beginMix creates the first containers of a mixed schedule.
func (u *rival) beginMix() {
	u.hosts[0].inside().Log.View(func(l *ledger.Ledger) { u.hostSize = describeHost(l.Hosts()[0]) })
	switch u.plan.Mix {
	case mixSweep:
		u.submitCPUSweep()
	case mixShares:
		u.spreadShares()
	}
}

// submitCPUSweep submits members of which two run at a time.
func (u *rival) submitCPUSweep() {
	job := u.nextName()
	for i := 1; i <= 5; i++ {
		t := u.drawTenant(protocol.MemberName(job, i), 0)
		t.job, t.lasts, t.needs = job, between(u.rng, 2, 6), u.partOfHost(40)
		t.host = u.largestHost()
		u.createTenant(t, wanted{labels: url.Values{protocol.LabelJob: {job}, protocol.LabelJobIndex: {fmt.Sprint(i)}}.Encode()})
	}
}

// spreadShares asks for a share of each of the first three GPUs, by index.
func (u *rival) spreadShares() {
	var all []needs
	for at, m := range u.machines {
		for index := range u.plan.GPUs[at] {
			all = append(all, needs{host: m.name, index: strconv.Itoa(index), share: 3})
		}
	}
	for _, each := range all[:3] {
		t := u.drawTenant(u.nextName(), 1)
		t.needs, t.exempt, t.waits = each, removable, u.rng.IntN(3) == 0
		u.runTenant(t, nil)
	}
}

// drawNeeds returns what a container with some GPUs asks for beside them. An empty cluster has room for it.
func (u *rival) drawNeeds(gpus int, waits bool) (n needs) {
	if u.plan.Mix == mixShares && gpus == 1 {
		n.share = oneOf(u.rng, 0, 0, 3, 6)
	}
	if u.plan.Mix == "" || !waits {
		return n
	}
	if u.plan.Mix == mixSweep {
		n = u.partOfHost(oneOf[int64](u.rng, 30, 70, 70))
		n.host = u.largestHost()
	}
	switch kind := u.rng.IntN(4); {
	case gpus > 1:
	case kind == 0:
		n.model = rareModel
	case kind < 3 && n.host == "":
		n.host = oneOf(u.rng, u.machines...).name
	}
	if n.model != "" && n.host == u.machines[2].name {
		n.host = ""
	}
	return n
}

// resizeJob changes the memory of a job's queued members, as "jobs update" does.
func (u *rival) resizeJob() {
	isQueuedJob := func(p *ledger.Placement) bool { return p.Waits() && p.Job != nil }
	u.act(isQueuedJob, func(ctx context.Context, by *simHost, t *tenant) {
		size, _ := json.Marshal(protocol.Size{Memory: new(u.hostSize.Memory / oneOf[int64](u.rng, 2, 4))})
		var updated protocol.JobUpdated
		err := by.send(ctx, u.name, http.MethodPost, "/ddocker/jobs/"+cmp.Or(t.job, t.name)+"/update", bytes.NewReader(size), &updated)
		u.note(u.id, "update the job of %s to %s by %s: %+v, %v", t.name, size, by.name, updated, err)
		if len(updated.Resized) > 0 {
			u.count("jobs resized in the queue")
		}
	})
}
