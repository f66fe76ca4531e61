package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"github.com/docker/docker/api/types/container"

	"ddocker/protocol"
	"ddocker/test/lab"
)

const (
	jobGPUs  = 4       // of the host that runs the jobs
	codeSize = 1 << 20 // bytes in the submitted directory
)

// desk is a user of a cluster of two hosts. They ask the first one, and the second one has the GPUs.
type desk struct {
	*cluster
	image, code   string // of the jobs, and the directory that is submitted
	agent         *site
	worker, plain *site // the engine of the second host, and one without an agent
}

// onDesk measures "ddocker submit" and what follows from it.
func (b *bench) onDesk(ctx context.Context, l *lab.Lab) error {
	d, err := b.newDesk(ctx, l, b.bin)
	if err != nil {
		return err
	}
	if err := d.awaitWorker(ctx); err != nil {
		return err
	}
	b.measure(ctx, rowSubmit, func(ctx context.Context) error { return b.submitCode(ctx, d) })
	b.measure(ctx, rowPackages, func(ctx context.Context) error { return b.submitPackages(ctx, d) })
	b.measure(ctx, rowEdit, func(ctx context.Context) error { return b.submitEdits(ctx, d) })
	b.measure(ctx, rowJobs, func(ctx context.Context) error { return b.jobs(ctx, d) })
	return nil
}

// newDesk starts a cluster of this program on the lab's first two hosts.
func (b *bench) newDesk(ctx context.Context, l *lab.Lab, bin string) (*desk, error) {
	c, err := b.newCluster(l)
	if err != nil {
		return nil, err
	}
	if c.bin, err = filepath.Abs(bin); err != nil {
		return nil, err
	}

	if _, err := c.script(ctx, append([]string{"gpus", "2"}, slices.Repeat([]string{"gpu model=NVIDIA TITAN Xp"}, jobGPUs)...)...); err != nil {
		return nil, err
	}
	if err := c.startAgents(ctx, 2); err != nil {
		return nil, err
	}

	d := &desk{cluster: c, image: busybox, agent: c.agents[0], worker: c.engine["h2"], plain: c.engine["h3"]}
	if d.code, err = os.MkdirTemp(b.dir, "code"); err != nil {
		return nil, err
	}
	return d, d.writeCode(codeSize)
}

// uniqueName returns a name that no earlier run on the same lab has used.
func uniqueName(prefix string) string { return fmt.Sprintf("%s%x", prefix, time.Now().UnixMicro()) }

// writeCode gives the submitted directory new content.
func (d *desk) writeCode(size int) error {
	data := make([]byte, size)
	rand.Read(data)
	return os.WriteFile(filepath.Join(d.code, "data"), data, 0o666)
}

// jobs measures sweeps.
func (b *bench) jobs(ctx context.Context, d *desk) error {
	for _, measure := range []func(context.Context, *desk) error{b.handOver, b.sweep, b.submitMany} {
		if err := errors.Join(empty(ctx, []*site{d.agent}), measure(ctx, d)); err != nil {
			return err
		}
	}
	return nil
}

// awaitWorker waits until the second host has run a job on its GPUs.
func (d *desk) awaitWorker(ctx context.Context) error {
	_, err := d.runFirstJob(ctx)
	return err
}

// runFirstJob submits a job for the second host's GPUs until the cluster accepts it, and returns when it has run.
func (d *desk) runFirstJob(ctx context.Context) (span, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()

	var name string
	err := lab.Poll(ctx, func() error {
		name = uniqueName("first")
		err := d.run(ctx, "submit", "--name", name, "--no-code", "--gpus", fmt.Sprint(jobGPUs), d.image, "sleep", "0")
		if err == nil {
			err = d.run(ctx, "jobs", "wait", name)
		}
		return err
	})
	if err != nil {
		return span{}, err
	}
	return d.agent.spanOf(ctx, name)
}

// run runs a command of the program in the submitted directory.
func (d *desk) run(ctx context.Context, args ...string) error {
	ctx, cancel := context.WithTimeout(ctx, 2*patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, d.bin, args...)
	cmd.Dir, cmd.Env = d.code, append(os.Environ(), "DDOCKER_HOST=unix://"+d.agent.socket)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("ddocker %q: %w: %s", args, err, out)
	}
	return nil
}

// submit submits a sweep whose members need so many GPUs each, and sleep for a while.
func (d *desk) submit(ctx context.Context, name string, members, gpus int, sleep time.Duration, flags ...string) error {
	sweep := []string{"submit", "--name", name, "--gpus", fmt.Sprint(gpus), "--each", fmt.Sprint("i=1..", members), "--env", "I={i}"}
	return d.run(ctx, slices.Concat(sweep, flags, []string{d.image, "sleep", fmt.Sprint(sleep.Seconds())})...)
}

// span is when a container has run, by its engine's clock. That is this machine's.
type span struct{ began, ended time.Time }

func (s *site) spanOf(ctx context.Context, name string) (ran span, err error) {
	in, err := s.ContainerInspect(ctx, name)
	if err == nil {
		err = errors.Join(ran.began.UnmarshalText([]byte(in.State.StartedAt)), ran.ended.UnmarshalText([]byte(in.State.FinishedAt)))
	}
	if err == nil && ran.began.IsZero() {
		err = fmt.Errorf("%s has not started on %s", name, s.name)
	}
	return ran, err
}

// spansOf returns when the containers have run, the earliest first.
func (s *site) spansOf(ctx context.Context, names []string) (ran []span, err error) {
	ran = make([]span, len(names))
	for i, name := range names {
		if ran[i], err = s.spanOf(ctx, name); err != nil {
			return nil, err
		}
	}
	slices.SortFunc(ran, func(a, b span) int { return a.began.Compare(b.began) })
	return ran, nil
}

// percentAtWork returns the share of the time in which the GPUs have a container, from the first start to the last end.
func percentAtWork(ran []span) float64 {
	var worked, whole time.Duration
	for _, r := range ran {
		worked, whole = worked+r.ended.Sub(r.began), max(whole, r.ended.Sub(ran[0].began))
	}
	return 100 * worked.Seconds() / (jobGPUs * whole.Seconds())
}

// runSweep submits a sweep, waits for its success, and returns when its members have run, the earliest first.
func (d *desk) runSweep(ctx context.Context, name string, members, gpus int, sleep time.Duration, flags ...string) ([]span, error) {
	if err := d.submit(ctx, name, members, gpus, sleep, flags...); err != nil {
		return nil, err
	}
	if err := d.run(ctx, "jobs", "wait", name); err != nil {
		return nil, err
	}

	names := make([]string, members)
	for i := range names {
		names[i] = protocol.MemberName(name, i+1)
	}
	return d.agent.spansOf(ctx, names) // the engine does not know archived members
}

// launchPlainly returns how long it takes on the plain engine from a create, and from its start, until the container runs.
func (d *desk) launchPlainly(ctx context.Context) (sinceCreate, sinceStart time.Duration, err error) {
	config := sleeper("")
	config.Image = d.image

	began := time.Now()
	made, err := d.plain.ContainerCreate(ctx, config, nil, nil, nil, "")
	if err != nil {
		return 0, 0, err
	}
	created := time.Now()
	err = d.plain.ContainerStart(ctx, made.ID, container.StartOptions{})
	ran, unknown := d.plain.spanOf(ctx, made.ID)
	return ran.began.Sub(began), ran.began.Sub(created), errors.Join(err, unknown, d.plain.remove(ctx, made.ID))
}

// over adds a row for the difference of two medians.
func (b *bench) over(what string, ours, plain sample) {
	b.report(what, ours.median()-plain.median(), "%.0f ms", fmt.Sprintf("%s − %s", ours, plain))
}

// submitCode measures how long new code takes until it runs.
func (b *bench) submitCode(ctx context.Context, d *desk) error {
	var ours, plain sample
	for range b.n {
		if err := d.submitEdit(ctx, &ours); err != nil {
			return err
		}
		took, _, err := d.launchPlainly(ctx)
		if err != nil {
			return err
		}
		plain.add(took)
	}
	b.over("submit of 1 MB until it runs on another host, over a plain create and start", ours, plain)
	return nil
}

// submitEdit submits new code to the second host, and adds the time until it runs to s.
func (d *desk) submitEdit(ctx context.Context, s *sample) error {
	if err := d.writeCode(codeSize); err != nil {
		return err
	}

	name, began := uniqueName("code"), time.Now()
	if err := d.run(ctx, "submit", "--name", name, "--node", d.worker.name, "--follow", d.image, "sh", "-c", "test -s data"); err != nil {
		return err
	}
	ran, err := d.agent.spanOf(ctx, name)
	s.add(ran.began.Sub(began))
	return err
}

// handOver measures how long GPUs stand empty between two jobs.
func (b *bench) handOver(ctx context.Context, d *desk) error {
	var ours, plain sample
	ran, err := d.runSweep(ctx, "relay", b.n+1, jobGPUs, time.Duration(b.size(2000, 100))*time.Millisecond)
	for i := 0; i < b.n && err == nil; i++ {
		var took time.Duration
		_, took, err = d.launchPlainly(ctx)
		ours.add(ran[i+1].began.Sub(ran[i].ended))
		plain.add(took)
	}
	if err != nil {
		return err
	}
	b.over("one job ends until the next runs on its GPUs, over a plain start without GPUs", ours, plain)
	return nil
}

// sweep measures the share of the time in which GPUs have a running job, from the first start to the last end.
func (b *bench) sweep(ctx context.Context, d *desk) error {
	share, members := sample{unit: "%"}, b.size(40, 2)
	for i := range b.few() {
		ran, err := d.runSweep(ctx, fmt.Sprint("sweep", i), members, 1, time.Duration(b.size(5000, 100))*time.Millisecond)
		if err != nil {
			return err
		}
		share.values = append(share.values, percentAtWork(ran))
	}
	b.atLeast(fmt.Sprintf("GPUs at work in a sweep of %d jobs of 5 s on %d GPUs", members, jobGPUs), share.median(), "%.0f %%", 90, share.String())
	return nil
}

// submitMany measures the submit of a large sweep and of a small one. All members but one have to wait.
func (b *bench) submitMany(ctx context.Context, d *desk) error {
	var took [2]sample
	members := [2]int{b.size(protocol.MaxMembers, 3), b.size(protocol.MaxMembers/10, 2)}
	for range b.few() {
		for side, n := range members {
			err := timed(&took[side], func() error { return d.submit(ctx, "many", n, jobGPUs, time.Hour) })
			if err == nil {
				err = d.run(ctx, "jobs", "rm", "--force", "many")
			}
			if err != nil {
				return err
			}
		}
	}
	b.report(fmt.Sprintf("submitting %d jobs", members[0]), took[0].median()/1000, "%.1f s", took[0].String())
	b.ratio(fmt.Sprintf("  ÷ submitting %d", members[1]), took[0], took[1], 0)
	return nil
}
