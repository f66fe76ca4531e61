package main

import (
	"context"
	"fmt"
	"math"
	"runtime"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"ddocker/test/week"
)

// firstWeek is the first seed of the reported weeks. Lower seeds are for tests and for tuning the queue's rules.
const firstWeek = 300

// playWeeks returns the figures of each week.
func (b *bench) playWeeks(ctx context.Context, count int, limits bool) ([][]week.Figure, error) {
	weeks := make([][]week.Figure, b.size(count, 1))
	playing, ctx := errgroup.WithContext(ctx)
	playing.SetLimit(runtime.GOMAXPROCS(0))
	for i := range weeks {
		playing.Go(func() error {
			if ctx.Err() != nil {
				return ctx.Err()
			}
			config := week.Config{Seed: uint64(firstWeek + i), Limits: limits, Days: b.size(7, 2), Hosts: 5, Sweep: 150}
			result := week.Play(config)
			if len(result.Faults) > 0 {
				return fmt.Errorf("%+v: %s", config, result.Faults[0])
			}
			weeks[i] = result.Figures()
			return nil
		})
	}
	return weeks, playing.Wait()
}

// week plays the same weeks of a lab with and without limits.
func (b *bench) week(ctx context.Context) error {
	for _, limits := range []bool{true, false} {
		heading, count := "a lab's week without limits: ", 10
		if limits {
			heading, count = "a lab's week with limits: ", 30
		}
		weeks, err := b.playWeeks(ctx, count, limits)
		if err != nil {
			return err
		}
		for i, figure := range weeks[0] {
			all := sample{unit: figure.Unit}
			for _, figures := range weeks {
				if value := figures[i].Value; !math.IsNaN(value) {
					all.values = append(all.values, value)
				}
			}
			b.limited(heading+figure.Name, all.median(), "%.1f "+strings.ReplaceAll(figure.Unit, "%", "%%"), figure.Target, all.String())
			heading = "  "
		}
	}
	return nil
}

// turns measures how the work under the ledger's lock grows with the cluster and its line, and what limits add to it.
func (b *bench) turns(context.Context) (err error) {
	var crowds [3]*week.Crowd // small, large, and small without limits
	for i, size := range []int{1, b.size(10, 2), 1} {
		if crowds[i], err = week.NewCrowd(size, i < 2); err != nil {
			return err
		}
	}
	for _, chore := range week.Chores() {
		var took [3]sample
		for range b.n {
			for i, crowd := range crowds {
				began := time.Now()
				if err := chore.Do(crowd); err != nil {
					return err
				}
				took[i].add(time.Since(began))
			}
		}
		// Sorting alone makes it 13.
		b.ratio(chore.Name+": ten times as much ÷ 50 hosts × 8 GPUs, 1,000 queued, 30 earmarks", took[1], took[0], 20)
		b.ratio("  with ÷ without limits", took[0], took[2], 0)
	}
	return nil
}
