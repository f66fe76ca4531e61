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
	bin, code     string // the program, and the directory that is submitted
	agent         *site
	worker, plain *site // the engine of the second host, and one without an agent
}

// onDesk measures "ddocker submit" and what follows from it.
func (b *bench) onDesk(ctx context.Context, l *lab.Lab) error {
	c, err := b.newCluster(l)
	if err == nil {
		_, err = c.script(ctx, append([]string{"gpus", "2"}, slices.Repeat([]string{"gpu model=NVIDIA TITAN Xp"}, jobGPUs)...)...)
	}
	if err == nil {
		err = c.startAgents(ctx, 2)
	}
	if err != nil {
		return err
	}
	d := &desk{bin: b.bin, code: filepath.Join(b.dir, "code"), agent: c.agents[0], worker: c.engine["h2"], plain: c.engine["h3"]}
	if err := errors.Join(os.Mkdir(d.code, 0o777), d.awaitWorker(ctx)); err != nil {
		return err
	}
	if err := d.writeCode(); err != nil {
		return err
	}
	b.measure(ctx, rowSubmit, func(ctx context.Context) error { return b.submitCode(ctx, d) })
	b.measure(ctx, rowJobs, func(ctx context.Context) error { return b.jobs(ctx, d) })
	return nil
}

// writeCode gives the submitted directory new content.
func (d *desk) writeCode() error {
	data := make([]byte, codeSize)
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
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	return lab.Poll(ctx, func() error {
		err := d.run(ctx, "submit", "--name", "first", "--no-code", "--gpus", fmt.Sprint(jobGPUs), busybox, "sleep", "0")
		if err == nil {
			err = d.run(ctx, "jobs", "wait", "first")
		}
		return err
	})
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
func (d *desk) submit(ctx context.Context, name string, members, gpus int, sleep time.Duration) error {
	return d.run(ctx, "submit", "--name", name, "--gpus", fmt.Sprint(gpus), "--each", fmt.Sprint("i=1..", members), "--env", "I={i}",
		busybox, "sleep", fmt.Sprint(sleep.Seconds()))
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

// runSweep submits a sweep, waits for its success, and returns when its members have run, the earliest first.
func (d *desk) runSweep(ctx context.Context, name string, members, gpus int, sleep time.Duration) (ran []span, err error) {
	if err = d.submit(ctx, name, members, gpus, sleep); err == nil {
		err = d.run(ctx, "jobs", "wait", name)
	}
	ran = make([]span, members)
	for i := 0; i < members && err == nil; i++ {
		ran[i], err = d.worker.spanOf(ctx, protocol.MemberName(name, i+1))
	}
	slices.SortFunc(ran, func(a, b span) int { return a.began.Compare(b.began) })
	return ran, err
}

// launchPlainly returns how long it takes on the plain engine from a create, and from its start, until the container runs.
func (d *desk) launchPlainly(ctx context.Context) (sinceCreate, sinceStart time.Duration, err error) {
	began := time.Now()
	made, err := d.plain.ContainerCreate(ctx, sleeper(""), nil, nil, nil, "")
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
	for i := range b.n {
		if err := d.writeCode(); err != nil {
			return err
		}
		name, began := fmt.Sprint("code", i), time.Now()
		if err := d.run(ctx, "submit", "--name", name, "--label", "ddocker.node="+d.worker.name, "--follow", busybox, "sh", "-c", "test -s data"); err != nil {
			return err
		}
		ran, err := d.worker.spanOf(ctx, name)
		took, _, failed := d.launchPlainly(ctx)
		if err := errors.Join(err, failed); err != nil {
			return err
		}
		ours.add(ran.began.Sub(began))
		plain.add(took)
	}
	b.over("submit of 1 MB until it runs on another host, over a plain create and start", ours, plain)
	return nil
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
		var worked, whole time.Duration
		for _, r := range ran {
			worked, whole = worked+r.ended.Sub(r.began), max(whole, r.ended.Sub(ran[0].began))
		}
		share.values = append(share.values, 100*worked.Seconds()/(jobGPUs*whole.Seconds()))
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
