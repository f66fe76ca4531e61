package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

// rest measures the three agents while they have no requests.
func (b *bench) rest(ctx context.Context, c *cluster) error {
	pids, err := c.processes()
	if err != nil {
		return err
	}
	is, err := b.atRest(ctx, pids)
	if err != nil {
		return err
	}
	b.report("at rest: memory that a host needs beyond its engine", is.resident.median(), "%.1f MB", is.resident.String())
	b.besideSwarm(jobResident)
	b.report("  without the pages of the program's file", is.anonymous.median(), "%.1f MB", is.anonymous.String())
	b.besideSwarm(jobAnonymous)
	b.report("  CPU of one core, the leader", is.cpu.values[0], "%.2f %%", "")
	b.besideSwarm(jobLeaderCPU)
	others := sample{is.cpu.values[1:], "%"}
	b.report("  CPU of one core, the others", others.median(), "%.2f %%", others.String())
	b.besideSwarm(jobFollowerCPU)
	return b.withBefore(ctx, c, b.compareRest)
}

// idle measures what a host uses at rest together with its engine, which does much of the work that the agent causes.
func (b *bench) idle(ctx context.Context, c *cluster) error {
	if err := b.settle(ctx); err != nil {
		return err
	}
	used, err := c.watchRest(ctx, b.duration(2*time.Minute), b.n)
	if err != nil {
		return err
	}
	b.report("an idle host with agent, dockerd and containerd: CPU of one core", used.percent(), "%.2f %%", used.String())

	processes, err := c.findDaemons()
	if err != nil {
		return err
	}
	resident := [daemonKinds]sample{{unit: "MB"}, {unit: "MB"}, {unit: "MB"}}
	for pid, kind := range processes {
		bytes, err := memory(pid, "VmRSS")
		if err != nil {
			return err
		}
		resident[kind].values = append(resident[kind].values, float64(bytes)/1e6)
	}

	agent, dockerd, containerd := resident[agentDaemon], resident[dockerDaemon], resident[containerDaemon]
	b.report("  memory", agent.median()+dockerd.median()+containerd.median(), "%.0f MB", fmt.Sprintf("agent %s, dockerd %s, containerd %s", agent, dockerd, containerd))
	return nil
}

// compareRest watches the agents of both clusters during the same windows. These add up to two minutes, so that both
// sides have the same number of reconciliations and of periodic garbage collections.
func (b *bench) compareRest(ctx context.Context, sides [2]*cluster) error {
	ours, ourErr := sides[0].processes()
	theirs, theirErr := sides[1].processes()
	if err := errors.Join(ourErr, theirErr, b.settle(ctx)); err != nil {
		return err
	}
	leader, followers := [2]sample{{unit: "%"}, {unit: "%"}}, [2]sample{{unit: "%"}, {unit: "%"}}
	for range b.n {
		is, err := watchIdle(ctx, slices.Concat(ours, theirs), time.Duration(b.size(120, 1))*time.Second/time.Duration(b.n))
		if err != nil {
			return err
		}
		for side := range sides {
			cpu := is.cpu.values[side*len(ours):]
			leader[side].values = append(leader[side].values, cpu[0])
			followers[side].values = append(followers[side].values, (cpu[1]+cpu[2])/2)
		}
	}
	b.paired("CPU at rest, the leader", leader)
	b.paired("  the others", followers)
	return nil
}

// settle waits until the work after an agent's start is done.
func (b *bench) settle(ctx context.Context) error {
	return pause(ctx, time.Duration(b.size(10, 0))*time.Second)
}

// idleCost has one value for each process: its resident memory, the part of that which no file
// backs, and its share of a core.
type idleCost struct{ resident, anonymous, cpu sample }

// atRest watches the processes for a while.
func (b *bench) atRest(ctx context.Context, pids []string) (idleCost, error) {
	if err := b.settle(ctx); err != nil {
		return idleCost{}, err
	}
	return watchIdle(ctx, pids, time.Duration(b.size(20_000, 100))*time.Millisecond)
}

func watchIdle(ctx context.Context, pids []string, window time.Duration) (is idleCost, err error) {
	is = idleCost{sample{unit: "MB"}, sample{unit: "MB"}, sample{unit: "%"}}
	before, began := make([]time.Duration, len(pids)), time.Now()
	for i, pid := range pids {
		if before[i], err = cpuTime(pid); err != nil {
			return is, err
		}
	}
	if err := pause(ctx, window); err != nil {
		return is, err
	}
	for i, pid := range pids {
		now, cpuErr := cpuTime(pid)
		resident, residentErr := memory(pid, "VmRSS")
		anonymous, anonymousErr := memory(pid, "RssAnon")
		if err := errors.Join(cpuErr, residentErr, anonymousErr); err != nil {
			return is, err
		}
		is.cpu.values = append(is.cpu.values, 100*float64(now-before[i])/float64(time.Since(began)))
		is.resident.values = append(is.resident.values, float64(resident)/1e6)
		is.anonymous.values = append(is.anonymous.values, float64(anonymous)/1e6)
	}
	return is, nil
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
