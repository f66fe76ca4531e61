package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
)

// clients is how many request placements at the same time.
const clients = 64

// placements measures how fast containers are placed, compared with bare raft.
func (b *bench) placements(ctx context.Context) (err error) {
	dir, err := os.MkdirTemp(b.dir, "place-")
	if err != nil {
		return err
	}
	l, err := newLoopback(ctx, b.bin, dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, l.stop()) }()
	bare, err := newBareRaft(ctx, dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, bare.stop()) }()
	if err := b.throughput(ctx, l, bare); err != nil {
		return err
	}
	return b.latency(ctx, l, bare)
}

func (b *bench) throughput(ctx context.Context, l *loopback, bare *bareRaft) error {
	ours, plain := sample{unit: "/s"}, sample{unit: "/s"}
	segment := time.Duration(b.size(2000, 100)) * time.Millisecond // before the other side's turn
	for i := range b.few() {
		rate, err := l.rate(ctx, segment, i)
		if err != nil {
			return err
		}
		ours.values = append(ours.values, rate)
		if rate, err = crowded(ctx, segment, func(int, int64) error { return bare.apply() }); err != nil {
			return err
		}
		plain.values = append(plain.values, rate)
	}
	b.atLeast("placements per second, 64 clients ÷ bare raft Apply", 100*ours.median()/plain.median(), "%.0f %%", 0,
		fmt.Sprintf("%s ÷ %s", ours, plain))
	return nil
}

// rate creates containers through all three agents for one segment, returns the rate, and removes
// them.
func (l *loopback) rate(ctx context.Context, segment time.Duration, turn int) (float64, error) {
	rate, err := crowded(ctx, segment, func(client int, i int64) error {
		_, err := l.agents[client%len(l.agents)].ContainerCreate(ctx, sleeper(""), nil, nil, nil, fmt.Sprintf("p-%d-%d", turn, i))
		return err
	})
	if err != nil {
		return 0, err
	}
	return rate, empty(ctx, l.agents[:1])
}

// crowded lets all clients repeat do for one segment and returns the calls per second. Each call
// gets a new number.
func crowded(ctx context.Context, segment time.Duration, do func(client int, i int64) error) (float64, error) {
	var done atomic.Int64
	all, ctx := errgroup.WithContext(ctx)
	began := time.Now()
	for client := range clients {
		all.Go(func() error {
			for ctx.Err() == nil && time.Since(began) < segment {
				if err := do(client, done.Add(1)); err != nil {
					return err
				}
			}
			return ctx.Err()
		})
	}
	err := all.Wait()
	return float64(done.Load()) / time.Since(began).Seconds(), err
}

// latency measures single placements one after another, until the chosen host's engine gets the
// request for the container.
func (b *bench) latency(ctx context.Context, l *loopback, bare *bareRaft) error {
	var plain, near, far sample
	for i := range b.n {
		for j := range b.size(60, 2) {
			if err := timed(&plain, bare.apply); err != nil {
				return err
			}
			name := fmt.Sprintf("q-%d-%d", i, j)
			err := errors.Join(l.place(ctx, &near, l.agents[0], name+"-near"), l.place(ctx, &far, l.agents[1], name+"-far"))
			if err != nil {
				return err
			}
		}
		if err := empty(ctx, l.agents[:1]); err != nil {
			return err
		}
	}
	b.ratio("one placement through the leader ÷ a bare Apply", near, plain, 2.6)
	b.onlyGuard()
	is, base := near.quantile(0.99), plain.quantile(0.99)
	b.limited("  the 99th percentile", is/base, "%.2f×", 2.3, fmt.Sprintf("%.2f ms ÷ %.2f ms", is, base))
	b.onlyGuard()
	b.ratio("  through a non-leader", far, plain, 0)
	return nil
}

// place creates a container and adds the time of its placement to took.
func (l *loopback) place(ctx context.Context, took *sample, through *site, name string) error {
	began := time.Now()
	_, err := through.ContainerCreate(ctx, sleeper(""), nil, nil, nil, name)
	if err != nil {
		return err
	}
	at, ok := l.asked.LoadAndDelete(name)
	if !ok {
		return fmt.Errorf("no engine was asked for %s", name)
	}
	took.add(at.(time.Time).Sub(began))
	return nil
}
