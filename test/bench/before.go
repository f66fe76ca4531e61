package main

import (
	"context"
	"errors"
	"fmt"
	"os"

	"ddocker/test/lab"
)

// maxSlowdown is the target for a figure divided by that of the earlier commit.
const maxSlowdown = 1.15

// buildBefore builds the program of the earlier commit, once for all rows.
func (b *bench) buildBefore() error {
	if b.beforeBin != "" {
		return nil
	}
	dir, err := os.MkdirTemp(b.dir, "before-")
	if err != nil {
		return err
	}
	b.beforeBin, err = lab.BuildCommit(dir, b.before)
	return err
}

// withBefore calls compare with c and a new cluster of the earlier commit, in that order.
func (b *bench) withBefore(ctx context.Context, c *cluster, compare func(context.Context, [2]*cluster) error) (err error) {
	if err := b.buildBefore(); err != nil {
		return err
	}
	l, err := lab.Start(3)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, l.Stop()) }()
	before, err := b.startThree(ctx, l, b.beforeBin)
	if err != nil {
		return err
	}
	return compare(ctx, [2]*cluster{c, before})
}

// alternate calls measure n times for each of the sides 0 and 1, which take turns to go first.
func alternate(n int, measure func(side int) error) error {
	for round := range n {
		if err := errors.Join(measure(round%2), measure(1-round%2)); err != nil {
			return err
		}
	}
	return nil
}

// paired adds a row for the sum of our values divided by that of the earlier commit. The ratios of the rounds show the spread.
func (b *bench) paired(what string, sides [2]sample) {
	ratios := sample{unit: "×"}
	var ourSum, theirSum float64
	for i, ours := range sides[0].values {
		theirs := sides[1].values[i]
		ourSum, theirSum = ourSum+ours, theirSum+theirs
		ratios.values = append(ratios.values, ours/theirs)
	}
	b.limited(what+" ÷ commit "+b.before, ourSum/theirSum, "%.2f×", maxSlowdown, fmt.Sprintf("%s: %s ÷ %s", ratios, sides[0], sides[1]))
}
