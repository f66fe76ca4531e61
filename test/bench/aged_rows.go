package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/docker/docker/api/types/container"
	"golang.org/x/sync/errgroup"
)

// maxAging is the target for an everyday figure of the aged cluster divided by that of the new cluster.
const maxAging = 1.2

func (d *desk) newTrial(act func(*desk, *sample) error) *trial {
	return &trial{find: d.findDaemons, act: func(s *sample) error { return act(d, s) }}
}

func (d *desk) newPlainTrial(act func(*sample) error) *trial {
	return &trial{act: act, find: func() (daemons, error) {
		found := daemons{}
		return found, found.addEngine(d.cluster, d.plain.name)
	}}
}

// divide adds a row for the ratio of two trials' medians.
func (a *ages) divide(what string, ours, theirs *trial, most float64) {
	a.limited(a.title(what), ours.median()/theirs.median(), "%.2f×", most, fmt.Sprintf("%s ÷ %s", ours, theirs))
}

// renew removes what earlier rows have left in the new cluster, and waits until both clusters are quiet.
func (a *ages) renew(ctx context.Context) error {
	return errors.Join(empty(ctx, []*site{a.fresh.agent}), a.fresh.awaitQuiet(ctx), a.aged.awaitQuiet(ctx))
}

// compareWithNew lets both clusters act n times in turn.
func (a *ages) compareWithNew(ctx context.Context, what string, n int, most float64, act func(*desk, *sample) error) error {
	if err := a.renew(ctx); err != nil {
		return err
	}

	aged, fresh := a.aged.newTrial(act), a.fresh.newTrial(act)
	if err := runTrials(ctx, n, afterChange, aged, fresh); err != nil {
		return err
	}
	a.divide(what+", aged ÷ new", aged, fresh, most)
	return nil
}

// cpuAtRest watches both clusters during the same time.
func (a *ages) cpuAtRest(ctx context.Context) error {
	if err := a.renew(ctx); err != nil {
		return err
	}

	var used [2]restingCPU
	var both errgroup.Group
	for side, d := range []*desk{a.aged, a.fresh} {
		both.Go(func() (err error) {
			used[side], err = d.watchRest(ctx, a.duration(a.aging.rest), a.n)
			return err
		})
	}
	if err := both.Wait(); err != nil {
		return err
	}

	a.limited(a.title("a host's CPU at rest, aged ÷ new"), used[0].percent()/used[1].percent(), "%.2f×", maxAging, fmt.Sprintf("%s ÷ %s", used[0], used[1]))
	return nil
}

func (a *ages) editedSubmit(ctx context.Context) error {
	if err := a.renew(ctx); err != nil {
		return err
	}

	submit := func(d *desk, s *sample) error { return d.submitEdit(ctx, s) }
	aged, fresh := a.aged.newTrial(submit), a.fresh.newTrial(submit)
	plain := a.fresh.newPlainTrial(func(s *sample) error {
		took, _, err := a.fresh.launchPlainly(ctx)
		s.add(took)
		return err
	})

	trials := []*trial{aged, fresh}
	withPlain := a.beside == "" // later, the plain engine may have thousands of containers
	if withPlain {
		trials = append(trials, plain)
	}
	if err := runTrials(ctx, a.n, afterChange, trials...); err != nil {
		return err
	}

	a.divide("an edited submit of 1 MB until it runs, aged ÷ new", aged, fresh, maxAging)
	if withPlain {
		a.limited(a.title("that submit, aged, over a plain create and start"), aged.median()-plain.median(), "%.0f ms", 400, fmt.Sprintf("%s − %s", aged, plain))
	}
	return nil
}

func (a *ages) runWithCore(ctx context.Context) error {
	return a.compareWithNew(ctx, "run --rm --gpus 1 --cpus 1", a.n, maxAging, func(d *desk, s *sample) error {
		return timed(s, func() error { return d.run(ctx, "run", "--rm", "--gpus", "1", "--cpus", "1", d.image, "true") })
	})
}

// sweepGap gives the members a whole core, because that makes the agent change the cores of other containers.
func (a *ages) sweepGap(ctx context.Context) error {
	return a.compareWithNew(ctx, "the gap between a sweep's members", a.size(2, 1), maxAging, func(d *desk, s *sample) error {
		ran, err := d.runSweep(ctx, uniqueName("gap"), a.n/2+2, jobGPUs, time.Second, "--cpus", "1")
		for i := 1; i < len(ran); i++ {
			s.add(ran[i].began.Sub(ran[i-1].ended))
		}
		return err
	})
}

// restart counts from the start of the second host's agent until a job runs on its GPUs.
func (a *ages) restart(ctx context.Context) error {
	return a.compareWithNew(ctx, "an agent's restart until a job runs", a.few(), 2, func(d *desk, s *sample) error {
		if _, err := d.script(ctx, "halt", "2"); err != nil {
			return err
		}

		began := time.Now()
		if _, err := d.script(ctx, "agent", "2"); err != nil {
			return err
		}
		ran, err := d.runFirstJob(ctx)
		s.add(ran.began.Sub(began))
		return err
	})
}

// besideImages repeats the everyday rows with other images in the aged cluster. The new cluster gets none.
func (a *ages) besideImages(ctx context.Context) error {
	images, began := a.size(a.aging.images, 3), time.Now()
	a.beside = fmt.Sprintf(", beside %d other images", images)
	if err := a.aged.age(ctx, history{images: images}); err != nil {
		return err
	}

	_, counts, err := a.aged.countObjects(ctx)
	if err := errors.Join(err, a.aged.awaitQuiet(ctx)); err != nil {
		return err
	}
	a.report(a.title("loading the images"), time.Since(began).Seconds(), "%.0f s", counts)

	for _, measure := range []func(context.Context) error{a.editedSubmit, a.runWithCore, a.sweepGap, a.cpuAtRest} {
		a.finish(rowAgedImages, measure(ctx))
	}
	return nil
}

// readOldest compares the oldest job with a new job that has done the same on the same host.
func (a *ages) readOldest(ctx context.Context) error {
	const resultSize, logLines = 1 << 20, 1000
	d, newestJob := a.aged, uniqueName("newest")
	script := fmt.Sprintf("head -c %d /dev/urandom >result; seq %d", resultSize, logLines)
	err := d.run(ctx, "submit", "--name", newestJob, "--node", d.worker.name, "--network", "none", "--follow", d.image, "sh", "-c", script)
	if err := errors.Join(err, d.awaitQuiet(ctx)); err != nil {
		return err
	}

	logs := func(job string) error {
		return lines(ctx, logLines-1, d.bin, "-H", "unix://"+d.agent.socket, "logs", job) // a log has no heading
	}
	fetch := func(job string) error {
		dir := filepath.Join(a.dir, uniqueName("fetched"))
		if err := d.run(ctx, "jobs", "fetch", job, "result", dir); err != nil {
			return err
		}
		file, err := os.Stat(filepath.Join(dir, job, "result"))
		if err == nil && file.Size() != resultSize {
			return fmt.Errorf("the result of %s has %d bytes, not %d", job, file.Size(), resultSize)
		}
		return err
	}

	compare := func(what string, read func(job string) error) error {
		trialOf := func(job string) *trial {
			return d.newTrial(func(_ *desk, s *sample) error { return timed(s, func() error { return read(job) }) })
		}
		oldest, newest := trialOf(oldestJob), trialOf(newestJob)
		if err := runTrials(ctx, a.n, quietBeat, oldest, newest); err != nil {
			return err
		}
		a.divide(what+", the oldest job ÷ the newest", oldest, newest, 2)
		return nil
	}
	return errors.Join(compare("logs", logs), compare("jobs fetch of 1 MB", fetch))
}

// separateCreates measures how busy the queue keeps the GPUs with containers that are no members.
func (a *ages) separateCreates(ctx context.Context) error {
	names := make([]string, a.size(24, jobGPUs+1))
	share := a.aged.newTrial(func(d *desk, s *sample) error {
		for i := range names {
			names[i] = uniqueName("separate")
			if err := d.run(ctx, "create", "--name", names[i], "--gpus", "1", "--wait", d.image, "sleep", "5"); err != nil {
				return err
			}
		}
		if err := d.run(ctx, slices.Concat([]string{"wait"}, names)...); err != nil {
			return err
		}

		ran, err := d.agent.spansOf(ctx, names)
		if err != nil {
			return err
		}
		s.values = append(s.values, percentAtWork(ran))
		return d.run(ctx, slices.Concat([]string{"rm"}, names)...)
	})
	share.unit = "%"

	if err := runTrials(ctx, a.few(), afterChange, share); err != nil {
		return err
	}
	what := fmt.Sprintf("GPUs at work, aged: %d separate create --gpus 1 --wait of 5 s on %d GPUs", len(names), jobGPUs)
	a.atLeast(a.title(what), share.median(), "%.1f %%", 90, share.String())
	return nil
}

func (a *ages) composeBuild(ctx context.Context) (err error) {
	dir, project := filepath.Join(a.dir, uniqueName("compose")), uniqueName("build")
	write := func(name, text string) error { return os.WriteFile(filepath.Join(dir, name), []byte(text), 0o666) }
	err = errors.Join(os.Mkdir(dir, 0o777),
		write("compose.yaml", "services:\n  app:\n    build: .\n    command: sleep 100000\n    stop_grace_period: 0s\n"),
		write("Dockerfile", "FROM "+agedImage+"\nCOPY --chmod=644 code /code\n")) // only BuildKit knows --chmod
	if err != nil {
		return err
	}

	file := filepath.Join(dir, "compose.yaml")
	editAndBuild := func(on *site, s *sample) error {
		if err := write("code", uniqueName("edit")); err != nil {
			return err
		}
		return timed(s, func() error { return on.compose(ctx, file, project, "up", "-d", "--build") })
	}

	// The first build also reads the base image and creates the network.
	for _, on := range []*site{a.aged.agent, a.fresh.plain} {
		defer func() { err = errors.Join(err, on.compose(ctx, file, project, "down", "-t", "0")) }()
		if err := editAndBuild(on, &sample{}); err != nil {
			return err
		}
	}

	ours := a.aged.newTrial(func(d *desk, s *sample) error { return editAndBuild(d.agent, s) })
	plain := a.fresh.newPlainTrial(func(s *sample) error { return editAndBuild(a.fresh.plain, s) })
	if err := runTrials(ctx, a.size(a.n-2, 1), afterChange, ours, plain); err != nil {
		return err
	}
	a.divide("compose up --build after an edit, aged ÷ a plain engine", ours, plain, 1.3)
	return nil
}

// listAll gives the plain engine as many containers as the aged cluster lists. To save time, they are never started.
func (a *ages) listAll(ctx context.Context) error {
	all, err := a.aged.agent.ContainerList(ctx, container.ListOptions{All: true})
	if err := errors.Join(err, empty(ctx, []*site{a.fresh.plain})); err != nil {
		return err
	}

	a.say("creating %d containers in the plain engine", len(all))
	creates, some := errgroup.WithContext(ctx)
	creates.SetLimit(4)
	for range all {
		creates.Go(func() error {
			_, err := a.fresh.plain.ContainerCreate(some, &container.Config{Image: agedImage}, nil, nil, nil, "")
			return err
		})
	}
	if err := creates.Wait(); err != nil {
		return err
	}

	list := func(program string, on *site, s *sample) error {
		return timed(s, func() error { return lines(ctx, len(all), program, "-H", "unix://"+on.socket, "ps", "-a") })
	}
	ours := a.aged.newTrial(func(d *desk, s *sample) error { return list(d.bin, d.agent, s) })
	plain := a.fresh.newPlainTrial(func(s *sample) error { return list("docker", a.fresh.plain, s) })
	if err := runTrials(ctx, a.few(), quietBeat, ours, plain); err != nil {
		return err
	}
	a.divide(fmt.Sprintf("ps -a with %d containers, aged ÷ a plain engine", len(all)), ours, plain, 0.25)
	return nil
}
