package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// packagesImage has an installer that only makes the environment's directory. The row measures submits that install nothing.
const packagesImage = "FROM " + busybox + `
RUN busybox --install -s /bin && printf '#!/bin/sh\nmkdir -p /opt/env\n' >/bin/micromamba && chmod +x /bin/micromamba`

// submitPackages compares submits of edited code with and without an existing environment.
func (b *bench) submitPackages(ctx context.Context, d *desk) error {
	const image, rounds, maxRatio = "bench-conda", 4, 1.1

	err := errors.Join(
		os.WriteFile(filepath.Join(d.code, "Dockerfile"), []byte(packagesImage), 0o666),
		os.WriteFile(filepath.Join(d.code, "environment.yml"), []byte("dependencies: [python]"), 0o666),
		d.run(ctx, "build", "--tag", image, "."),
	)
	if err != nil {
		return err
	}

	submit := func(flags ...string) func(*desk, *sample) error {
		return func(d *desk, s *sample) error {
			if err := d.writeCode(codeSize); err != nil {
				return err
			}

			name, began := uniqueName("env"), time.Now()
			err := d.run(ctx, slices.Concat([]string{"submit", "--name", name, "--node", d.worker.name}, flags, []string{image, "true"})...)
			s.add(time.Since(began))
			return errors.Join(err, d.run(ctx, "jobs", "wait", name), d.run(ctx, "jobs", "rm", name))
		}
	}
	withFlag := submit("--packages", "environment.yml")
	if err := withFlag(d, &sample{}); err != nil { // this one installs
		return err
	}

	with, without := d.newTrial(withFlag), d.newTrial(submit())
	if err := runTrials(ctx, rounds*b.n, afterChange, with, without); err != nil {
		return err
	}
	b.limited("an edited submit with an existing environment ÷ without --packages", with.median()/without.median(), "%.2f×", maxRatio, fmt.Sprintf("%s ÷ %s", with, without))
	return nil
}
