package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/docker/docker/api/types/container"

	"ddocker/protocol"
	"ddocker/test/lab"
)

// dataGPUs is the number of GPUs on each host of the row data.
const dataGPUs = 2

// dataSize is the size of a dataset whose files are equally large.
type dataSize struct{ mb, files int }

func (s dataSize) String() string { return fmt.Sprintf("%d MB in %d files", s.mb, s.files) }
func (s dataSize) fileBytes() int { return s.mb * 1e6 / s.files }

func (b *bench) dataSize() dataSize { return dataSize{b.size(b.dataMB, 20), b.size(b.dataFiles, 200)} }

// data measures a dataset's way from a laptop to the GPUs of three hosts.
func (b *bench) data(ctx context.Context, l *lab.Lab) error {
	for i := range 3 {
		if err := l.Do(append([]string{"gpus", fmt.Sprint(i + 1)}, slices.Repeat([]string{"gpu"}, dataGPUs)...)...); err != nil {
			return err
		}
	}
	d, err := b.newDataLab(ctx, l, 3, "1gbit")
	if err != nil {
		return err
	}
	defer os.RemoveAll(d.source)
	return runSteps(
		func() error { return d.logIn(ctx) },
		func() error { return b.copyData(ctx, d) },
		func() error { return b.startWithData(ctx, d) },
		func() error { return b.sweepOverData(ctx, d) },
		func() error { return d.reset(ctx) },
	)
}

// copyData measures a first and a second version. Both stay on two hosts.
func (b *bench) copyData(ctx context.Context, d *dataLab) error {
	size, first, second := b.dataSize(), newDataCosts(), newDataCosts()
	stored, added, sent := sample{unit: "%"}, sample{unit: "%"}, sample{unit: "%"}
	percent := func(bytes int64) float64 { return 100 * float64(bytes) / float64(size.files*size.fileBytes()) }
	if err := writeMany(d.source, 0, size.files, size.fileBytes()); err != nil {
		return err
	}
	for range b.few() {
		var before, after [2]hostCounts
		err := runSteps(
			func() error { return d.reset(ctx) },
			func() error { return d.tarDurably(ctx, first) },
			func() error { return d.upload(ctx, first) },
			func() error { return d.copyTo(ctx, 1, first) },
			func() error {
				return errors.Join(d.count(ctx, &before), d.drainReceivers(ctx), changeFiles(d.source, 0))
			},
			func() error { return d.upload(ctx, second) },
			func() error { return d.copyTo(ctx, 1, second) },
			func() error { return d.count(ctx, &after) },
		)
		if err != nil {
			return err
		}
		for i := range before {
			stored.values = append(stored.values, percent(before[i].stored))
			added.values = append(added.values, percent(after[i].stored-before[i].stored))
			sent.values = append(sent.values, percent(after[i].traffic-before[i].traffic))
		}
	}
	b.ratio(fmt.Sprintf("links of 1 Gbit/s, dataset of %s: create from a laptop ÷ tar and sync", size), first.upload, first.tar, 1.3)
	b.ratio("  a copy to one host ÷ tar and sync", first.copy, first.tar, 1.3)
	b.limited("  disk on a host ÷ the data, the most", stored.quantile(1)/100, "%.3f×", 1.05, stored.String())
	b.report("  peak memory of the client", first.client.quantile(1), "%.0f MB", first.client.String())
	b.report("  of an agent", first.agents.quantile(1), "%.0f MB", first.agents.String())
	b.limited("a version with 1 % of the files changed: bytes on the link of the laptop or the second host, the most", sent.quantile(1), "%.2f %%", 3, sent.String())
	b.limited("  bytes stored on a host, the most", added.quantile(1), "%.2f %%", 3, added.String())
	b.ratio("  its create ÷ the first", second.upload, first.upload, 0)
	return nil
}

// startWithData compares containers with and without the dataset, on a host that has it.
func (b *bench) startWithData(ctx context.Context, d *dataLab) error {
	var took [2]sample
	entry, configs := d.agents[0], [2]*container.Config{d.reader(d.to), sleeper(d.to)}
	for round := range b.size(3*b.n, 1) {
		for _, i := range []int{round % 2, 1 - round%2} {
			err := timed(&took[i], func() error {
				if _, err := entry.ContainerCreate(ctx, configs[i], nil, nil, nil, "reader"); err != nil {
					return err
				}
				return entry.ContainerStart(ctx, "reader", container.StartOptions{})
			})
			if err := errors.Join(err, entry.remove(ctx, "reader")); err != nil {
				return err
			}
		}
	}
	b.ratio("create and start on a host that has the dataset ÷ without a dataset", took[0], took[1], 1.1)
	return nil
}

// sweepOverData measures the share of the time in which GPUs have a running job, from the first start to the last end.
func (b *bench) sweepOverData(ctx context.Context, d *dataLab) error {
	if err := d.copyTo(ctx, len(d.agents)-1, newDataCosts()); err != nil {
		return err
	}
	gpus := dataGPUs * len(d.agents)
	members, seconds := gpus*b.size(3, 1), b.size(10, 2)
	all, least := sample{unit: "%"}, sample{unit: "%"}
	for range b.few() {
		err := d.ddocker(ctx, "submit", "--no-code", "--name", "sweep", "--gpus", "1", "--each", fmt.Sprint("i=1..", members), "--env", "I={i}",
			"--data", d.mount(), busybox, "sh", "-c", fmt.Sprint("test -s /data/0/0 && sleep ", seconds))
		if err := errors.Join(err, d.ddocker(ctx, "jobs", "wait", "sweep")); err != nil {
			return err
		}
		shares, err := d.readWork(ctx, "sweep", members)
		if err := errors.Join(err, d.ddocker(ctx, "jobs", "rm", "sweep")); err != nil {
			return err
		}
		var sum float64
		for _, share := range shares {
			sum += share
		}
		all.values, least.values = append(all.values, sum/float64(len(shares))), append(least.values, slices.Min(shares))
	}
	b.atLeast(fmt.Sprintf("GPUs at work in a sweep over the dataset: %d jobs of %d s on %d GPUs of %d hosts", members, seconds, gpus, len(d.agents)),
		all.median(), "%.0f %%", 90, all.String())
	b.atLeast("  on the host with the least work", least.median(), "%.0f %%", 90, least.String())
	return nil
}

// readWork returns for each host the percentage of a sweep's time in which its GPUs have worked.
func (d *dataLab) readWork(ctx context.Context, job string, members int) (shares []float64, err error) {
	worked := map[string]time.Duration{}
	var times []time.Time
	for _, a := range d.agents {
		for i := range members {
			if ran, err := d.engine[a.name].spanOf(ctx, protocol.MemberName(job, i+1)); err == nil { // otherwise it has run elsewhere
				worked[a.name] += ran.ended.Sub(ran.began)
				times = append(times, ran.began, ran.ended)
			}
		}
	}
	if runs := len(times) / 2; runs != members {
		return nil, fmt.Errorf("the engines have run %d of %d members", runs, members)
	}
	whole := slices.MaxFunc(times, time.Time.Compare).Sub(slices.MinFunc(times, time.Time.Compare))
	for _, a := range d.agents {
		shares = append(shares, 100*worked[a.name].Seconds()/(dataGPUs*whole.Seconds()))
	}
	return shares, nil
}

// dataFan measures how a dataset spreads from one host to many.
func (b *bench) dataFan(ctx context.Context, l *lab.Lab) error {
	d, err := b.newDataLab(ctx, l, 1+b.receivers(), fanRate)
	if err != nil {
		return err
	}
	defer os.RemoveAll(d.source)
	size, costs := dataSize{b.size(40, 2), b.size(400, 20)}, [2]*dataCosts{newDataCosts(), newDataCosts()}
	if err := writeMany(d.source, 0, size.files, size.fileBytes()); err != nil {
		return err
	}
	for range b.few() {
		for i, receivers := range []int{1, b.receivers()} {
			err := runSteps(
				func() error { return d.ddocker(ctx, "dataset", "create", dataName, d.source) },
				func() error { return d.copyTo(ctx, receivers, costs[i]) },
				func() error { return d.reset(ctx) },
			)
			if err != nil {
				return err
			}
		}
	}
	b.ratio(fmt.Sprintf("links of 40 Mbit/s, dataset of %s: copies to %d hosts at once ÷ to one", size, b.receivers()), costs[1].copy, costs[0].copy, 2)
	return nil
}

// dataGrowth compares a dataset with a tenth of it, once each. At most two copies exist at a time.
func (b *bench) dataGrowth(ctx context.Context, l *lab.Lab) error {
	d, err := b.newDataLab(ctx, l, 3, "1gbit")
	if err == nil {
		err = d.logIn(ctx)
	}
	if err != nil {
		return err
	}
	whole, small, large := b.dataSize(), newDataCosts(), newDataCosts()
	measure := func(files int, costs *dataCosts) error {
		return runSteps(
			func() error { return writeMany(d.source, 0, files, whole.fileBytes()) },
			func() error { return errors.Join(d.upload(ctx, costs), os.RemoveAll(d.source)) },
			func() error { return d.copyTo(ctx, 1, costs) },
			func() error { return d.reset(ctx) },
		)
	}
	if err := measure(whole.files/10, small); err != nil {
		return err
	}
	if err := measure(whole.files, large); err != nil {
		return err
	}
	b.ratio(fmt.Sprintf("links of 1 Gbit/s, dataset of %s ÷ a tenth of it: time of the create", whole), large.upload, small.upload, 0)
	b.ratio("  of a copy to one host", large.copy, small.copy, 0)
	b.ratio("  peak memory of the client", large.client, small.client, flat)
	b.limited("  of an agent", large.agents.quantile(1)/small.agents.quantile(1), "%.2f×", flat, fmt.Sprintf("%s ÷ %s", large.agents, small.agents))
	return nil
}

// runSteps stops at the first error.
func runSteps(steps ...func() error) error {
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}
