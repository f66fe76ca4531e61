package main

import (
	"context"
	"time"
)

// rest measures the three agents while they have no requests.
func (b *bench) rest(ctx context.Context, c *cluster) error {
	pids, err := c.processes()
	if err != nil {
		return err
	}
	held, cpu, err := b.atRest(ctx, pids)
	if err != nil {
		return err
	}
	b.limited("agent at rest: resident memory, the largest of three", held.quantile(1), "%.1f MB", 30, held.String())
	own := sample{unit: "MB"}
	for _, pid := range pids {
		bytes, err := memory(pid, "RssAnon")
		if err != nil {
			return err
		}
		own.values = append(own.values, float64(bytes)/1e6)
	}
	b.limited("  without the pages of the program's file", own.quantile(1), "%.1f MB", 0, own.String())
	b.limited("  CPU of one core over a minute, the leader", cpu.values[0], "%.2f %%", 0.8, "")
	cpu.values = cpu.values[1:]
	b.limited("  the busier of the others", cpu.quantile(1), "%.2f %%", 0.4, cpu.String())
	return nil
}

// atRest returns the resident memory of the processes, and their share of a core over a minute.
func (b *bench) atRest(ctx context.Context, pids []string) (held, cpu sample, err error) {
	if err := pause(ctx, time.Duration(b.size(15, 0))*time.Second); err != nil { // until the work after the start is done
		return held, cpu, err
	}
	held, cpu = sample{unit: "MB"}, sample{unit: "%"}
	before, began := make([]time.Duration, len(pids)), time.Now()
	for i, pid := range pids {
		if before[i], err = cpuTime(pid); err != nil {
			return held, cpu, err
		}
	}
	if err := pause(ctx, time.Duration(b.size(60, 1))*time.Second); err != nil {
		return held, cpu, err
	}
	for i, pid := range pids {
		now, err := cpuTime(pid)
		if err != nil {
			return held, cpu, err
		}
		rss, err := memory(pid, "VmRSS")
		if err != nil {
			return held, cpu, err
		}
		cpu.values = append(cpu.values, 100*float64(now-before[i])/float64(time.Since(began)))
		held.values = append(held.values, float64(rss)/1e6)
	}
	return held, cpu, nil
}

func pause(ctx context.Context, d time.Duration) error {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
