package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/docker/docker/api/types/volume"

	"ddocker/protocol"
	"ddocker/test/lab"
)

// backupRounds is a cluster in which the host from has many small volumes, and the host to has their backups.
type backupRounds struct {
	*mover
	keep    int
	volumes []string
	holder  int      // the process of the agent on the host from
	metered []string // the processes of all agents and engines
}

// roundCost describes one round of backups.
type roundCost struct {
	made      int
	cpu, took time.Duration
}

// round compares a round of backups of 500 volumes with a round of 50. No point expires in them, because those that
// were asked for stay for a week.
func (b *bench) round(ctx context.Context, l *lab.Lab) error {
	c, err := b.startThree(ctx, l, b.bin)
	if err != nil {
		return err
	}
	r := &backupRounds{mover: b.newMover(c), keep: b.size(b.roundKeep, 1)}
	if err := errors.Join(r.findProcesses(), r.ddocker(ctx, "node", "drain", c.agents[0].name)); err != nil { // so r.to stores the backups
		return err
	}

	sizes := [2]int{b.size(50, 2), b.size(500, 4)}
	var cpu, took [2]sample
	for i, size := range sizes {
		if err := r.growTo(ctx, size); err != nil {
			return err
		}

		for played := 0; len(cpu[i].values) < b.few(); played++ {
			if played > r.keep+2*b.few()+2 {
				return fmt.Errorf("after %d rounds, a round does not yet make one point for each of %d volumes", played, size)
			}
			cost, err := r.play(ctx)
			if err != nil {
				return err
			}
			b.say("%d volumes: %d points made in %.1f s, with %.1f s of CPU", size, cost.made, cost.took.Seconds(), cost.cpu.Seconds())

			// The first rounds only fill the history, and may include the early renewals of a new backup.
			if played >= r.keep && cost.made == size {
				cpu[i].add(cost.cpu)
				took[i].add(cost.took)
			}
		}
	}

	b.ratio(fmt.Sprintf("CPU of agents and engines in a round of backups after %d earlier ones: %d volumes ÷ %d", r.keep, sizes[1], sizes[0]), cpu[1], cpu[0], 12)
	b.ratio("  its time", took[1], took[0], 12)
	return nil
}

func (r *backupRounds) findProcesses() (err error) {
	if r.metered, err = r.processes(); err != nil {
		return err
	}
	holder := slices.IndexFunc(r.agents, func(a *site) bool { return a.name == r.from })
	if r.holder, err = strconv.Atoi(r.metered[holder]); err != nil {
		return err
	}

	for _, a := range r.agents {
		dockerd, err := r.engineProcess(a.name)
		if err != nil {
			return err
		}
		containerd, err := r.containerdProcess(a.name)
		if err != nil {
			return err
		}
		r.metered = append(r.metered, dockerd, containerd)
	}
	return nil
}

// growTo adds volumes with a few files and a daily backup, until there are that many.
func (r *backupRounds) growTo(ctx context.Context, size int) error {
	ctx, cancel := context.WithTimeout(ctx, movePatience)
	defer cancel()

	if err := r.ddocker(ctx, "node", "drain", r.to); err != nil { // so r.from gets the volumes
		return err
	}
	had := len(r.volumes)
	for i := had; i < size; i++ {
		made, err := r.agents[0].VolumeCreate(ctx, volume.CreateOptions{Name: fmt.Sprint("home", i)})
		if err != nil {
			return err
		}
		if made, err = r.engine[r.from].VolumeInspect(ctx, made.Name); err != nil {
			return err
		}
		if err := writeMany(made.Mountpoint, 0, 3, smallFile); err != nil {
			return err
		}
		r.volumes = append(r.volumes, made.Name)
	}
	if err := r.ddocker(ctx, "node", "activate", r.to); err != nil {
		return err
	}

	for _, name := range r.volumes[had:] {
		if err := r.setBackup(ctx, name, fmt.Sprintf("every=24h&%s=%d", protocol.QueryKeep, r.keep)); err != nil {
			return err
		}
	}
	return nil
}

func (r *backupRounds) setBackup(ctx context.Context, name, query string) error {
	body, err := r.agents[0].ask(ctx, http.MethodPost, protocol.FillPath(protocol.PathVolumeBackup, name)+"?"+query, nil)
	if err != nil {
		return err
	}
	return body.Close()
}

// play makes all volumes due at once, and measures their backups. The holder's agent is suspended during the requests, so that
// no backup begins early, and no client waits during the round.
func (r *backupRounds) play(ctx context.Context) (roundCost, error) {
	ctx, cancel := context.WithTimeout(ctx, movePatience)
	defer cancel()

	log, err := os.Open(filepath.Join(r.lab.Dir, r.to, "agent.log"))
	if err != nil {
		return roundCost{}, err
	}
	defer log.Close()

	if err := syscall.Kill(r.holder, syscall.SIGSTOP); err != nil {
		return roundCost{}, err
	}
	err = r.askForAll(ctx)
	_, seekErr := log.Seek(0, io.SeekEnd)
	if err := errors.Join(err, seekErr, syscall.Kill(r.holder, syscall.SIGCONT)); err != nil {
		return roundCost{}, err
	}
	return r.watch(ctx, log)
}

// askForAll asks for a backup of each volume, which the cluster must put off.
func (r *backupRounds) askForAll(ctx context.Context) error {
	// A backup host that has not noticed the silence would begin a backup, and fail.
	for _, a := range r.agents {
		if a.name == r.from {
			continue
		}
		err := lab.Poll(ctx, func() error {
			nodes, err := a.nodes(ctx)
			if err == nil && nodes[r.from].State == "alive" {
				return fmt.Errorf("%s still lists %s as alive", a.name, r.from)
			}
			return err
		})
		if err != nil {
			return err
		}
	}

	for _, name := range r.volumes {
		err := r.setBackup(ctx, name, "now=1")
		if err == nil || !strings.Contains(err.Error(), "when the host is back") {
			return errors.Join(fmt.Errorf("the backup of volume %s does not wait for host %s", name, r.from), err)
		}
	}
	return nil
}

// watch follows the backup host's log, and measures from the first new point to the last. The time in which
// the holder returns is left out, because a fixed cost would make the ratio smaller.
func (r *backupRounds) watch(ctx context.Context, log io.Reader) (cost roundCost, err error) {
	const quiet = 5 * time.Second // for further points
	var began time.Time
	var usedBefore time.Duration

	for cost.made < len(r.volumes) || time.Since(began) < cost.took+quiet {
		time.Sleep(10 * time.Millisecond)
		read, err := io.ReadAll(log)
		if err := errors.Join(err, ctx.Err()); err != nil {
			return cost, fmt.Errorf("wait for %d backups on %s, after %d: %w", len(r.volumes), r.to, cost.made, err)
		}
		news := string(read)
		if strings.Contains(news, "backup failed") {
			return cost, fmt.Errorf("%s: %s", r.to, news)
		}
		made := strings.Count(news, "backup made")
		if made == 0 {
			continue
		}

		used, err := sumCPU(r.metered)
		if err != nil {
			return cost, err
		}
		if cost.made == 0 {
			began, usedBefore = time.Now(), used
		}
		cost = roundCost{made: cost.made + made, cpu: used - usedBefore, took: time.Since(began)}
		if cost.made > len(r.volumes) { // early renewals have begun, so this round will not count
			break
		}
	}
	return cost, nil
}
