package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"ddocker/test/lab"
)

// disk fills the disk that the leader shares with its engine, and measures when a follower shows the host as full and as open.
func (b *bench) disk(ctx context.Context, l *lab.Lab) error {
	if err := l.Do("disk", "1", "100m"); err != nil {
		return err
	}
	c, err := b.startThree(ctx, l, b.bin)
	if err != nil {
		return err
	}
	var closing, opening sample
	random := rand.New(rand.NewPCG(1, 1))
	measure := func(times *sample, command string, isFull bool) error {
		// Without a pause, each change would come just after the agent has measured.
		if err := pause(ctx, time.Duration(random.IntN(b.size(4000, 1)))*time.Millisecond); err != nil {
			return err
		}
		if err := l.Do(command, "1"); err != nil {
			return err
		}
		return timed(times, func() error { return c.entry().awaitDisk(ctx, "h1", isFull) })
	}
	for range b.n {
		if err := measure(&closing, "fill", true); err != nil {
			return err
		}
		if err := measure(&opening, "empty", false); err != nil {
			return err
		}
	}
	b.limited("a host with a full disk closes, at worst", closing.quantile(1)/1000, "%.1f s", 15, closing.String())
	b.limited("  and opens after the clean-up", opening.quantile(1)/1000, "%.1f s", 15, opening.String())
	return nil
}

func (s *site) awaitDisk(ctx context.Context, host string, isFull bool) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	return lab.Poll(ctx, func() error {
		nodes, err := s.nodes(ctx)
		if disk := nodes[host].Disk; err == nil && (disk.Full != "") != isFull {
			return fmt.Errorf("the disk of %s is still %+v", host, disk)
		}
		return err
	})
}
