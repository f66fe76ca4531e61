package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"time"

	"golang.org/x/sync/errgroup"

	"ddocker/node/runner"
	"ddocker/protocol"
	"ddocker/test/lab"
)

// beforeLoop is the last commit that handles the members of a sweep one after another.
const beforeLoop = "d4f996e6"

// cost is a trial that also has the CPU seconds of each run, with those of its clients.
type cost struct {
	*trial
	used sample
}

func (d *desk) newCost(act func() error) *cost {
	return &cost{d.newTrial(func(_ *desk, s *sample) error { return timed(s, act) }), sample{unit: "s"}}
}

func (c *cost) run(ctx context.Context) error {
	before := c.cpu.total() + childrenCPU()
	err := c.trial.run(ctx, 3*quietBeat)
	c.used.values = append(c.used.values, (c.cpu.total() + childrenCPU() - before).Seconds())
	return err
}

// compareTimes adds rows for the ratios of two costs' times, and of their CPU.
func (b *bench) compareTimes(what string, sides [2]*cost, most float64) {
	b.limited(what, sides[0].median()/sides[1].median(), "%.2f×", most, fmt.Sprintf("%s ÷ %s", sides[0], sides[1]))
	b.ratio("  CPU, with the client's", sides[0].used, sides[1].used, 0)
}

// compareCPU adds a row for the ratio of two costs' CPU.
func (b *bench) compareCPU(what string, ours, theirs *cost, most float64) {
	detail := fmt.Sprintf("%s ÷ %s, in %s and %s", ours.used, theirs.used, ours, theirs)
	b.limited(what+", CPU", ours.used.median()/theirs.used.median(), "%.2f×", most, detail)
}

// ifLarge returns the target of a row that is measured at a large size and then at a small one.
func ifLarge(i int, most float64) float64 {
	if i > 0 {
		return 0
	}
	return most
}

// onLoop measures what a researcher waits for between two runs.
func (b *bench) onLoop(ctx context.Context, l *lab.Lab) (err error) {
	d, err := b.newDesk(ctx, l, b.bin)
	if err == nil {
		err = d.awaitWorker(ctx)
	}
	if err != nil {
		return err
	}
	b.measure(ctx, rowLoopFiles, func(ctx context.Context) error { return b.fetchTrees(ctx, d) })
	if !b.wants(rowLoopSubmit) && !b.wants(rowLoopMembers) {
		return nil
	}

	bin := b.loopBin
	if bin == "" {
		dir, err := os.MkdirTemp(b.dir, "before-")
		if err == nil {
			bin, err = lab.BuildCommit(dir, beforeLoop)
		}
		if err != nil {
			return err
		}
	}
	other, err := lab.Start(2)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, other.Stop()) }()
	before, err := b.newDesk(ctx, other, bin)
	if err == nil {
		err = errors.Join(before.awaitWorker(ctx), empty(ctx, []*site{d.agent, before.agent}))
	}
	if err != nil {
		return err
	}
	b.measure(ctx, rowLoopSubmit, func(ctx context.Context) error { return b.queueSweeps(ctx, [2]*desk{d, before}) })
	b.measure(ctx, rowLoopMembers, func(ctx context.Context) error { return b.readSweeps(ctx, [2]*desk{d, before}) })
	return nil
}

// queueSweeps measures the submit of a sweep of which all members but one have to wait, and a completion beside them.
func (b *bench) queueSweeps(ctx context.Context, desks [2]*desk) error {
	for i, members := range []int{b.size(protocol.MaxMembers, 3), b.size(protocol.MaxMembers/10, 2)} {
		var submits, tabs [2]*cost
		for side, d := range desks {
			submits[side] = d.newCost(func() error { return d.submit(ctx, "many", members, jobGPUs, time.Hour) })
			tabs[side] = d.newCost(func() error { return d.run(ctx, "__complete", "logs", "") })
		}
		err := alternate(b.few(), func(side int) error {
			return errors.Join(submits[side].run(ctx), tabs[side].run(ctx), desks[side].run(ctx, "jobs", "rm", "--force", "many"))
		})
		if err != nil {
			return err
		}
		b.compareTimes(fmt.Sprintf("submit of %d members until it returns ÷ commit %s", members, beforeLoop), submits, ifLarge(i, 0.5))
		b.compareTimes("completion beside them ÷ that commit", tabs, 0)
		b.limited("  its time", tabs[0].median()/1000, "%.2f s", 0.2, tabs[0].String())
	}
	return nil
}

// readSweeps measures the logs and the output of an ended sweep.
func (b *bench) readSweeps(ctx context.Context, desks [2]*desk) error {
	for i, members := range []int{b.size(200, 3), b.size(20, 2)} {
		name := fmt.Sprint("ended", members)
		var logs, outputs [2]*cost
		var both errgroup.Group
		for side, d := range desks {
			logs[side] = d.newCost(func() error { return d.run(ctx, "logs", name) })
			outputs[side] = d.newCost(func() error { return d.collectAgain(ctx, name) })
			both.Go(func() error { return d.runToArchive(ctx, name, members) })
		}
		if err := both.Wait(); err != nil {
			return err
		}

		err := alternate(b.n, func(side int) error { return logs[side].run(ctx) })
		if err == nil {
			err = alternate(b.few(), func(side int) error {
				return errors.Join(desks[side].run(ctx, "dataset", "rm", "--force", name), outputs[side].run(ctx))
			})
		}
		if err != nil {
			return err
		}
		b.compareTimes(fmt.Sprintf("logs of %d members with 1,000 lines each ÷ commit %s", members, beforeLoop), logs, ifLarge(i, 0.5))
		b.compareTimes("their output, of ten files each ÷ that commit", outputs, ifLarge(i, 0.5))
	}
	return nil
}

// runToArchive runs a sweep on the second host, and waits until its engine has only the members that it keeps.
func (d *desk) runToArchive(ctx context.Context, name string, members int) error {
	const program = `busybox seq 1000 | busybox sed "s/.*/epoch &: loss 0.5, accuracy 0.5/"; busybox mkdir /out; for i in 0 1 2 3 4 5 6 7 8 9; do echo {i} >/out/$i; done`
	err := d.run(ctx, "submit", "--name", name, "--gpus", "1", "--each", fmt.Sprint("i=1..", members), "--network", "none", "--output", name+":/out", d.image, "sh", "-c", program)
	if err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(ctx, 5*patience)
	defer cancel()
	for {
		info, err := d.worker.Info(ctx)
		if err != nil {
			return err
		}
		if info.Containers <= runner.KeptMembers {
			return d.run(ctx, "jobs", "wait", name)
		}
		if err := pause(ctx, time.Second); err != nil {
			return fmt.Errorf("wait for the archive of job %s: %w", name, err)
		}
	}
}

// collectAgain makes the removed output of a job. It asks more often than "jobs collect" does.
func (d *desk) collectAgain(ctx context.Context, name string) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	answer, err := d.agent.ask(ctx, http.MethodPost, protocol.FillPath(protocol.PathRetryOutput, protocol.MemberName(name, 1))+"?stopped=true", nil)
	if err != nil {
		return err
	}
	answer.Close()
	return lab.Poll(ctx, func() error {
		answer, err := d.agent.ask(ctx, http.MethodGet, protocol.FillPath(protocol.PathDatasetArchive, name)+"?path="+protocol.MemberName(name, 1), nil)
		if err != nil {
			return err
		}
		return answer.Close()
	})
}
