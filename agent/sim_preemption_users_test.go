package agent

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/docker/docker/api/types/container"

	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// simUsers returns the users of a simulation of preemption. The first is a hog, and the last of a schedule comes when all
// GPUs are taken.
func simUsers() []string { return []string{"alice", "carol", "bob", "dave"} }

const (
	// userGrace is the longest grace of a user's stop. Limits give more, which tells their signals apart.
	userGrace = time.Second
	// longStopTimeout is the stop timeout of some containers. It is longer than any grace of the limits.
	longStopTimeout = 4 * time.Second
	// maxWaiters is how many containers are made after all GPUs are taken.
	maxWaiters = 3
)

// rival is a user who competes for the GPUs.
type rival struct {
	*rivalry
	client *simClient
	id     int
	rng    *rand.Rand
	name   string
}

func (r *rivalry) newUser(id int) *rival {
	rng := rand.New(rand.NewPCG(r.plan.Seed, uint64(20+id)))
	return &rival{rivalry: r, client: &simClient{simulation: r.simulation, rng: rng}, id: id, rng: rng, name: simUsers()[id]}
}

func (u *rival) actions() []action {
	all := []action{{3, u.addWaiter}, {3, u.keepOne}, {2, u.stopOne}, {3, u.startOne}, {1, u.removeOne}, {5, func() { time.Sleep(2 * time.Second) }}}
	if u.plan.Mix != "" {
		all = append(all, action{3, u.resizeJob})
	}
	return all
}

// fill applies the first rules, and takes all GPUs, or only some beside a sweep without GPUs.
func (r *rivalry) fill() {
	r.applyRules(0)
	var users []*rival
	for id := range r.plan.Clients - 1 {
		users = append(users, r.newUser(id))
		users[id].rng = rand.New(rand.NewPCG(r.plan.Seed, uint64(30+id)))
	}
	rng, free := users[0].rng, slices.Clone(r.plan.GPUs)
	users[0].beginMix()
	if r.plan.Mix == mixHog {
		users = users[:1]
	}
	if rng.IntN(8) == 0 && r.plan.Mix == "" {
		free[0]--
		r.runUnmanaged(r.machines[0])
	}
	if hosts := len(slices.DeleteFunc(slices.Clone(free), func(n int) bool { return n == 0 })); hosts >= 2 && rng.IntN(5) == 0 && r.plan.Mix != mixShares {
		oneOf(rng, users...).submitGang()
		r.eventually("the first gang has its places", func() bool {
			return !slices.ContainsFunc(r.hosts[0].placements(), func(p *ledger.Placement) bool { return p.Gang() != nil && p.Rests() })
		})
	}
	for range 2 * len(free) * slices.Max(free) { // a create may fail
		most := 0
		r.hosts[0].inside().Log.Read(r.soon()) // an old state costs a refusal
		r.hosts[0].inside().Log.View(func(l *ledger.Ledger) {
			for _, id := range l.NodeIDs() {
				most = max(most, countCapacity(l, id, func(*ledger.Placement) bool { return false }))
			}
		})
		if most == 0 || r.plan.Mix == mixSweep && rng.IntN(2) == 0 {
			break
		}
		u := oneOf(rng, append(users, users[0])...)
		u.addOne(min(most, oneOf(rng, 1, 1, 2)), false)
	}
	r.change(func() { r.crowd = len(r.tenants) + maxWaiters })
}

// runUnmanaged runs a container that sleeps on the first GPU of a machine, without its agent.
func (r *rivalry) runUnmanaged(m *simHost) {
	t, gpu := &tenant{name: "outsider", gpus: 1, exempt: "was made outside", habit: habitIdles}, gpuUUIDs(m.member, 1)
	t.gang = []*tenant{t}
	r.change(func() { r.tenants = append(r.tenants, t) })
	hc := &container.HostConfig{}
	hc.DeviceRequests = []container.DeviceRequest{{DeviceIDs: gpu, Capabilities: [][]string{{"gpu"}}}}
	r.must(m.engine().ContainerCreate(r.soon(), &container.Config{Image: busybox}, hc, nil, nil, t.name))
	r.must(nil, m.engine().ContainerStart(r.soon(), t.name, container.StartOptions{}))
	r.eventually("the ledger knows the outsider", func() bool {
		return ledger.See(m.inside().Log, func(l *ledger.Ledger) bool { return l.Host(m.inside().ID.NodeID()).Held.HasGPU(gpu[0]) })
	})
}

// changeRules applies the later versions of the rules.
func (r *rivalry) changeRules() {
	for version := 1; version < len(r.plan.Rules); version++ {
		time.Sleep(r.plan.Rules[version].At - r.plan.Rules[version-1].At)
		r.applyRules(version)
	}
}

func (r *rivalry) applyRules(version int) {
	ctx, cancel := context.WithTimeout(context.Background(), 15*time.Second)
	defer cancel()
	r.record(&r.applied, -1, "apply "+r.plan.Rules[version].format(version), func() error {
		return r.machines[version%len(r.machines)].configure(ctx, r.plan.Rules[version].format(version))
	})
}

// record adds a request to a list, and sends it.
func (r *rivalry) record(to *[]span, who int, what string, send func() error) {
	var at int
	r.change(func() { at, *to = len(*to), append(*to, span{r.now(), never}) })
	sent := r.now()
	err := send()
	if r.note(who, "%s, sent at %v: %v", what, sent, err); err == nil {
		r.change(func() { (*to)[at].to = r.now() })
	}
}

// drawTenant returns a container with a random program.
func (u *rival) drawTenant(name string, gpus int) *tenant {
	t := &tenant{
		name: name, owner: u.name, gpus: gpus, made: never, habit: oneOf(u.rng, habitWorks, habitIdles, habitIdles, habitDozes), lasts: between(u.rng, 6, 30),
		linger: oneOf(u.rng, 0, 0, between(u.rng, 0.1, 1.9), never), code: oneOf(u.rng, 0, 0, 143), stopTimeout: oneOf(u.rng, 0, 0, 0, 0, longStopTimeout),
	}
	u.change(func() {
		if len(u.tenants) == 0 { // so that one can be preempted
			t.habit, t.lasts = habitIdles, time.Minute
		}
	})
	t.gang = []*tenant{t}
	return t
}

// nextName returns a name that has not been used.
func (u *rival) nextName() (name string) {
	u.change(func() { u.names++; name = fmt.Sprint(u.name, u.names) })
	return name
}

func (u *rival) addWaiter() {
	var full bool
	switch u.change(func() { full = len(u.tenants) >= u.crowd }); {
	case full:
	case u.rng.IntN(8) == 0:
		u.submitGang()
	default:
		u.addOne(oneOf(u.rng, 1, 1, 1, 2), true)
	}
}

// addOne creates a notebook, a job or a sweep.
func (u *rival) addOne(gpus int, waits bool) {
	t, labels := u.drawTenant(u.nextName(), gpus), url.Values{}
	t.needs = u.drawNeeds(gpus, waits)
	if t.spare = u.rng.IntN(8) == 0 && u.id < u.plan.Clients-1; t.spare {
		labels.Set(protocol.LabelSpare, "")
	}
	switch kind := u.rng.IntN(16); {
	case kind < 6:
		size := map[bool]int{true: 2, false: 1}[kind == 0 && waits]
		t.job, t.retries = t.name, u.rng.IntN(2)
		t.fails = u.rng.IntN(2 + t.retries)
		labels.Set(protocol.LabelJob, t.job)
		labels.Set(protocol.LabelJobRetries, fmt.Sprint(t.retries))
		for i := range size {
			m := *t
			m.name, m.gang = protocol.MemberName(t.job, i+1), []*tenant{&m}
			labels.Set(protocol.LabelJobIndex, fmt.Sprint(i+1))
			u.createTenant(&m, wanted{labels: labels.Encode()})
		}
		return
	case kind == 6:
		t.exempt = removable
	case kind == 7 && !waits:
		t.exempt = composed
		labels.Set(wire.LabelProject, t.name)
	}
	t.waits = waits || u.rng.IntN(2) == 0 && t.exempt == ""
	u.runTenant(t, labels)
}

// runTenant creates and starts a container that is not a job.
func (u *rival) runTenant(t *tenant, labels url.Values) {
	by := u.createTenant(t, wanted{labels: labels.Encode(), wait: t.waits, remove: t.exempt == removable})
	if by == nil {
		return
	}
	if p := by.placement(t.name); p != nil && p.Start == "" && !p.HasQueueEntry() { // otherwise the cluster starts it
		u.record(&t.starts, u.id, "start "+t.name, func() error {
			return by.dockerOf(u.name).ContainerStart(u.soon(), t.name, container.StartOptions{})
		})
	}
}

// These say why a container is never preempted.
const (
	removable = "would be removed at its end"
	composed  = "is part of a compose project"
)

func (u *rival) submitGang() {
	job, spare := u.nextName(), u.rng.IntN(4) == 0
	gang := []*tenant{u.drawTenant(protocol.RankName(job, 0), 1), u.drawTenant(protocol.RankName(job, 1), 1)}
	if u.rng.IntN(3) > 0 {
		gang[1].habit, gang[1].lasts = gang[0].habit, gang[0].lasts
	}
	for rank, t := range gang {
		t.job, t.gang, t.spare = job, gang, spare
		want := rankOf(job, rank, len(gang))
		want.labels += fmt.Sprint("&", protocol.LabelSpare, "=", spare)
		u.createTenant(t, want)
	}
}

// createTenant sends a create, and returns the machine that has acknowledged it, or nil.
func (u *rival) createTenant(t *tenant, want wanted) *simHost {
	u.change(func() { u.tenants = append(u.tenants, t) })
	want.name, want.gpus, want.user, want.stopTimeout = t.name, t.gpus, t.owner, int(t.stopTimeout/time.Second)
	want.on, want.model, want.index, want.share, want.cpus, want.memory = t.host, t.model, t.index, t.share, t.cores, t.memory
	by := u.anyUp()
	_, err := by.create(u.soon(), want)
	if u.note(u.id, "create %+v by %s: %v", want, by.name, err); err != nil {
		return nil
	}
	u.change(func() { t.made = u.now() })
	return by
}

// anyUp returns a machine whose agent runs, if there is one.
func (u *rival) anyUp() *simHost {
	if up := u.up(); len(up) > 0 {
		return oneOf(u.rng, up...)
	}
	return u.machines[0]
}

// act sends a request about one of the user's containers. It waits a while for one for which likes is true, and
// seldom takes another.
func (u *rival) act(likes func(*ledger.Placement) bool, do func(ctx context.Context, by *simHost, t *tenant)) {
	by := u.anyUp()
	var own []*tenant
	u.change(func() {
		own = slices.DeleteFunc(slices.Clone(u.tenants), func(t *tenant) bool { return t.owner != u.name || t.made == never || len(t.removals) > 0 })
	})
	var liked []*tenant
	for end := time.Now().Add(time.Second); len(liked) == 0 && time.Now().Before(end); time.Sleep(between(u.rng, 0, 0.2)) {
		liked = slices.DeleteFunc(slices.Clone(own), func(t *tenant) bool {
			p := by.placement(t.name)
			return p == nil || !likes(p)
		})
	}
	if len(liked) == 0 && u.rng.IntN(8) == 0 {
		liked = own
	}
	if len(liked) > 0 {
		ctx, cancel := u.client.patience()
		defer cancel()
		do(ctx, by, oneOf(u.rng, liked...))
	}
}

func (u *rival) keepOne() {
	u.act((*ledger.Placement).IsNoticed, func(ctx context.Context, by *simHost, t *tenant) {
		k, path, at := keeping{span: span{u.now(), never}}, "/ddocker/keep/"+t.name, 0
		if u.rng.IntN(3) == 0 {
			k.lasts, path = time.Minute, path+"?for=1m"
		}
		u.change(func() { at, t.keeps = len(t.keeps), append(t.keeps, k) })
		var standing protocol.Standing
		err := by.send(ctx, u.name, http.MethodPost, path, nil, &standing)
		if u.note(u.id, "%s by %s, sent at %v: %v", path, by.name, k.from, err); err == nil && standing.Exempt != protocol.ExemptNoLimits {
			u.change(func() { t.keeps[at].to = u.now() })
		}
	})
}

// isAffected reports whether a container is being stopped, or others are for it.
func isAffected(p *ledger.Placement) bool {
	return p.IsStopping() || p.IsEarmarked() && !p.QueueEntry.Freed.IsZero()
}

func (u *rival) stopOne() {
	u.act(isAffected, func(ctx context.Context, by *simHost, t *tenant) {
		u.stopTenant(ctx, by, t, u.rng.IntN(2))
	})
}

// stopTenant stops a container as its owner. Seconds must not exceed userGrace.
func (r *rivalry) stopTenant(ctx context.Context, by *simHost, t *tenant, seconds int) {
	r.record(&t.stops, slices.Index(simUsers(), t.owner), "stop "+t.name+" by "+by.name, func() error {
		return by.dockerOf(t.owner).ContainerStop(ctx, t.name, container.StopOptions{Timeout: &seconds})
	})
}

func (u *rival) startOne() {
	rests := func(p *ledger.Placement) bool { return p.State() == ledger.StateResting || p.IsStopping() }
	u.act(rests, func(ctx context.Context, by *simHost, t *tenant) {
		if u.rng.IntN(3) > 0 {
			u.record(&t.starts, u.id, "put "+t.name+" in line by "+by.name, func() error {
				return by.send(ctx, u.name, http.MethodPost, "/ddocker/queue/"+t.name+"/join", nil, nil)
			})
			return
		}
		ctx, cancel := context.WithTimeout(ctx, 3*time.Second) // it may have no capacity for a long time
		defer cancel()
		u.record(&t.kills, u.id, "stop for a restart of "+t.name, func() (err error) {
			u.record(&t.starts, u.id, "restart "+t.name+" by "+by.name, func() error {
				err = by.dockerOf(u.name).ContainerRestart(ctx, t.name, container.StopOptions{Timeout: new(0)})
				return err
			})
			return err
		})
	})
}

func (u *rival) removeOne() {
	u.act(isAffected, func(ctx context.Context, by *simHost, t *tenant) {
		u.record(&t.removals, u.id, "rm "+t.name+" by "+by.name, func() error {
			return by.dockerOf(u.name).ContainerRemove(ctx, t.name, container.RemoveOptions{Force: true})
		})
	})
}
