package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"
)

// daemon is a kind of process whose CPU counts. Clients, shims and containers do not count.
type daemon int

const (
	agentDaemon daemon = iota
	dockerDaemon
	containerDaemon
	daemonKinds
)

// daemonCPU is the CPU time of each kind of daemon.
type daemonCPU [daemonKinds]time.Duration

func (u daemonCPU) total() time.Duration {
	return u[agentDaemon] + u[dockerDaemon] + u[containerDaemon]
}

// format describes the times as multiples of unit.
func (u daemonCPU) format(unit time.Duration, symbol string) string {
	in := func(d daemon) string { return fmt.Sprintf("%.2f %s", float64(u[d])/float64(unit), symbol) }
	return fmt.Sprintf("agents %s, dockerd %s, containerd %s", in(agentDaemon), in(dockerDaemon), in(containerDaemon))
}

// daemons has the kinds of some processes, by their IDs.
type daemons map[string]daemon

// findDaemons returns the agents and their engines.
func (c *cluster) findDaemons() (daemons, error) {
	agents, err := c.processes()
	found := daemons{}
	for i, pid := range agents {
		found[pid] = agentDaemon
		err = errors.Join(err, found.addEngine(c, c.agents[i].name))
	}
	return found, err
}

func (d daemons) addEngine(c *cluster, host string) error {
	dockerd, dockerErr := c.engineProcess(host)
	containerd, containerErr := c.containerdProcess(host)
	d[dockerd], d[containerd] = dockerDaemon, containerDaemon
	return errors.Join(dockerErr, containerErr)
}

// meter has the CPU time of each process at the last reading. A restarted agent therefore counts from zero.
type meter map[string]time.Duration

// read returns what the processes have used since the last reading, and adds that to sum.
func (m meter) read(processes daemons, sum *daemonCPU) (used time.Duration, err error) {
	for pid, kind := range processes {
		now, err := cpuTime(pid)
		if err != nil {
			return 0, fmt.Errorf("read the CPU time of process %s: %w", pid, err)
		}
		sum[kind] += now - m[pid]
		used += now - m[pid]
		m[pid] = now
	}
	return used, nil
}

func startMeter(find func() (daemons, error)) (meter, daemons, error) {
	m := meter{}
	processes, err := find()
	if err == nil {
		_, err = m.read(processes, &daemonCPU{})
	}
	return m, processes, err
}

const (
	// quietBeat is the time between two readings. A beat is quiet with less than a fifth of a core.
	quietBeat = 100 * time.Millisecond
	// afterChange is how long daemons must be quiet after a change, because agents put some work off for a second.
	afterChange = 1200 * time.Millisecond
	// maxBusy ends the wait for daemons that never become quiet.
	maxBusy = 20 * time.Second
)

// readUntilQuiet adds to sum what the processes use until they have been quiet for so long.
func (m meter) readUntilQuiet(ctx context.Context, processes daemons, quiet time.Duration, sum *daemonCPU) error {
	began := time.Now()
	for busy := began; ; {
		used, err := m.read(processes, sum)
		if used > quietBeat/5 {
			busy = time.Now()
		}
		if err != nil || time.Since(busy) >= quiet {
			return err
		}
		if time.Since(began) > maxBusy {
			fmt.Fprintf(os.Stderr, "bench: daemons are still busy after %s, which disturbs the next row: %s\n", maxBusy, sum.format(time.Second, "s"))
			return nil
		}

		if err := pause(ctx, quietBeat); err != nil {
			return err
		}
	}
}

func (c *cluster) awaitQuiet(ctx context.Context) error {
	m, processes, err := startMeter(c.findDaemons)
	if err != nil {
		return err
	}
	return m.readUntilQuiet(ctx, processes, afterChange, &daemonCPU{})
}

// trial is one side of a comparison: an action that adds its results to a sample, and the CPU that it causes.
type trial struct {
	find func() (daemons, error)
	act  func(*sample) error
	sample
	cpu daemonCPU
}

// String returns the sample, and the mean CPU for one of its values.
func (t *trial) String() string {
	return fmt.Sprintf("%s [%s]", t.sample, t.cpu.format(time.Duration(len(t.values))*time.Second, "s"))
}

// run acts once. The work that the action leaves behind counts too, and so cannot slow down the next trial.
func (t *trial) run(ctx context.Context, quiet time.Duration) error {
	m, _, err := startMeter(t.find)
	if err != nil {
		return err
	}
	if err := t.act(&t.sample); err != nil {
		return err
	}

	processes, err := t.find()
	if err != nil {
		return err
	}
	return m.readUntilQuiet(ctx, processes, quiet, &t.cpu)
}

// runTrials runs each trial n times. They take turns to go first.
func runTrials(ctx context.Context, n int, quiet time.Duration, trials ...*trial) error {
	for round := range n {
		for i := range trials {
			if err := trials[(round+i)%len(trials)].run(ctx, quiet); err != nil {
				return err
			}
		}
	}
	return nil
}

// restingCPU is what a mean host of a cluster uses at rest, with its engine.
type restingCPU struct {
	windows  sample // in percent of a core
	cpu      daemonCPU
	hostTime time.Duration // the time of all windows, multiplied by the hosts
}

func (r restingCPU) percent() float64 { return 100 * float64(r.cpu.total()) / float64(r.hostTime) }

func (r restingCPU) String() string {
	return fmt.Sprintf("%.2f %% [%s], in windows %s", r.percent(), r.cpu.format(r.hostTime/100, "%"), r.windows)
}

// watchRest watches the cluster for so long, in n windows.
func (c *cluster) watchRest(ctx context.Context, whole time.Duration, n int) (restingCPU, error) {
	r := restingCPU{windows: sample{unit: "%"}}
	m, processes, err := startMeter(c.findDaemons)
	if err != nil {
		return r, err
	}

	for range n {
		began := time.Now()
		if err := pause(ctx, whole/time.Duration(n)); err != nil {
			return r, err
		}
		used, err := m.read(processes, &r.cpu)
		if err != nil {
			return r, err
		}

		hostTime := time.Since(began) * time.Duration(len(c.agents))
		r.hostTime += hostTime
		r.windows.values = append(r.windows.values, 100*float64(used)/float64(hostTime))
	}
	return r, nil
}
