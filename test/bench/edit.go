package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"ddocker/test/lab"
)

// submitEdits compares the CPU of submits after an edit of one line, in a large and a small project.
func (b *bench) submitEdits(ctx context.Context, d *desk) error {
	var hosts, withClient [2]sample
	var trials [2]*trial
	for i, files := range []int{b.size(20_000, 200), b.size(2_000, 20)} {
		project := *d
		project.code = filepath.Join(b.dir, fmt.Sprint("project", files))
		defer func() { _ = os.RemoveAll(project.code) }() // otherwise it goes at the end of the run
		if err := writeProject(project.code, files); err != nil {
			return err
		}
		if err := project.runEdit(ctx); err != nil { // this one sends all files
			return err
		}

		hosts[i].unit, withClient[i].unit = "s", "s"
		trials[i] = project.newTrial(func(d *desk, took *sample) error { return timed(took, func() error { return d.runEdit(ctx) }) })
	}
	if err := d.awaitQuiet(ctx); err != nil {
		return err
	}

	err := alternate(b.n, func(side int) error {
		t := trials[side]
		daemonsBefore, clientBefore := t.cpu.total(), childrenCPU()
		err := t.run(ctx, afterChange)
		used := t.cpu.total() - daemonsBefore
		hosts[side].values = append(hosts[side].values, used.Seconds())
		withClient[side].values = append(withClient[side].values, (used + childrenCPU() - clientBefore).Seconds())
		return err
	})
	if err != nil {
		return err
	}
	b.ratio("a submit after an edit of one line, 20,000 files ÷ 2,000: CPU of all hosts", hosts[0], hosts[1], 2)
	b.ratio("  with the client's", withClient[0], withClient[1], 0)
	b.report("  the time until the job has ended, and both hosts have its code", trials[0].median()/trials[1].median(), "%.2f×", fmt.Sprintf("%s ÷ %s", trials[0], trials[1]))
	return empty(ctx, []*site{d.agent})
}

// writeProject writes files of 2 kB, fifty to a directory.
func writeProject(dir string, files int) error {
	content := make([]byte, 2000)
	for i := range files {
		below := filepath.Join(dir, fmt.Sprint(i/50))
		_, _ = rand.Read(content) // it never fails
		if err := errors.Join(os.MkdirAll(below, 0o777), os.WriteFile(filepath.Join(below, fmt.Sprint(i)), content, 0o666)); err != nil {
			return err
		}
	}
	return nil
}

// runEdit changes one line, runs a job, and waits for the second copy of its code.
func (d *desk) runEdit(ctx context.Context) error {
	name := uniqueName("edit")
	if err := os.WriteFile(filepath.Join(d.code, "train.py"), []byte(name), 0o666); err != nil {
		return err
	}
	if err := d.run(ctx, "submit", "--follow", "--name", name, d.image, "true"); err != nil {
		return err
	}
	job, err := d.agent.ContainerInspect(ctx, name)
	if err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	return lab.Poll(ctx, func() (err error) {
		for _, a := range d.agents {
			_, lacks := d.engine[a.name].ImageInspect(ctx, job.Config.Image)
			err = errors.Join(err, lacks)
		}
		return err
	})
}

// childrenCPU returns the CPU time of the commands that this process has run.
func childrenCPU() time.Duration {
	var used syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_CHILDREN, &used) // the arguments are valid
	return time.Duration(used.Utime.Nano() + used.Stime.Nano())
}
