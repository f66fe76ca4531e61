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

// paired adds a row for the median ratio of our values to those that the earlier commit had in the same rounds.
func (b *bench) paired(what string, sides [2]sample) {
	ratios := sample{unit: "×"}
	for i, ours := range sides[0].values {
		ratios.values = append(ratios.values, ours/sides[1].values[i])
	}
	b.limited(what+" ÷ commit "+b.before, ratios.median(), "%.2f×", maxSlowdown, fmt.Sprintf("%s: %s ÷ %s", ratios, sides[0], sides[1]))
}
