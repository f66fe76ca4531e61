package setup

import (
	"context"
	"fmt"
	"os"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
)

// PauseFile exists on every host while the agent of one of them restarts. host.sh writes it.
const PauseFile = "/run/ddocker-setup/paused"

// longestPause ends a pause whose setup hangs, or has lost its network.
const longestPause = time.Minute

// Paused reports whether new commands should wait, because of the file at path.
func Paused(path string) bool {
	file, err := os.Stat(path)
	return err == nil && time.Since(file.ModTime()).Abs() < longestPause
}

// AwaitResume returns when the pause or ctx has ended.
func AwaitResume(ctx context.Context, path string) {
	for Paused(path) && sleep(ctx, 50*time.Millisecond) {
	}
}

// upgrade restarts the agents one by one, and stops at the first that does not come back. All hosts
// get the program first, because it is their client, too, and an older one knows no pause.
func (r *run) upgrade(ctx context.Context) error {
	if first(r.all, func(t *target) bool { return t.failed }) != nil {
		return r.outcome()
	}
	members := slices.DeleteFunc(slices.Clone(r.all), func(t *target) bool {
		return t.cluster != r.sponsor.cluster || len(t.nodes) == 0 && t.action != start
	})

	// An agent that has just started answers before the others know of it. If they never do, maySpare decides.
	for _, t := range members {
		if _, err := r.sponsor.await(ctx, t, isUp); err != nil && t.action == start {
			return err
		}
	}

	hosts := those(r.all, upgrade)
	if _, err := r.maySpare(ctx, hosts...); err != nil {
		return err
	}
	if each(hosts, func(t *target) error {
		if err := r.install(ctx, t); err != nil {
			return r.finish(ctx, t, "", err)
		}
		t.did = "got the program; its agent is still the old one"
		return nil
	}) != nil {
		return r.outcome()
	}
	for i, t := range hosts {
		if i > 0 {
			sleep(ctx, 2*time.Second) // for the commands that have waited
		}
		if r.finish(ctx, t, "upgraded to "+r.release.version, r.restart(ctx, t, members)) != nil {
			return r.outcome()
		}
	}
	for _, n := range r.sponsor.nodes {
		if n.Version != r.release.version && first(r.all, func(t *target) bool { return t.is(n) }) == nil {
			fmt.Fprintf(r.Progress, "%s still has %s: add it to %s\n", plain(n.Name), plain(n.Version), r.File)
		}
	}
	return nil
}

// maySpare returns the nodes, or an error if the cluster would lose its quorum without one of the
// hosts because others are down.
func (r *run) maySpare(ctx context.Context, hosts ...*target) ([]node, error) {
	nodes, err := r.sponsor.listNodes(ctx)
	voters := slices.DeleteFunc(slices.Clone(nodes), func(n node) bool { return n.Role != "leader" && n.Role != "voter" })
	down := slices.DeleteFunc(slices.Clone(voters), isUp)
	needed := first(hosts, func(t *target) bool { return slices.ContainsFunc(voters, t.is) })
	if needed != nil && len(down) > 0 && 2*(len(down)+1) >= len(voters) {
		err = fmt.Errorf("the cluster needs the vote of %s while %s is down: bring %[2]s back, or run setup with --remove %[2]s", needed, plain(down[0].Name))
	}
	return nodes, err
}

// restart restarts one agent while new commands wait on all members. A drain would not do: it
// refuses what fits nowhere else, and does nothing for the containers that the host has.
func (r *run) restart(ctx context.Context, t *target, members []*target) error {
	before, err := r.maySpare(ctx, t)
	if err != nil {
		return err
	}
	worked := slices.ContainsFunc(before, func(n node) bool { return t.is(n) && works(n) })
	r.say(t, "waiting for running commands to finish")
	defer onAll(ctx, members, "resume") // a session that has ended has resumed, too
	for _, step := range []string{"streams", "pause"} {
		if err := onAll(ctx, members, step); err != nil {
			return err
		}
	}
	if err := onAll(ctx, slices.DeleteFunc(slices.Clone(members), func(m *target) bool { return m.id == t.id }), "hold"); err != nil {
		return err
	}
	r.say(t, "restarting its agent")
	if _, err := t.do(ctx, "restart"); err != nil {
		return err
	}
	return each(members, func(m *target) error {
		_, err := m.await(ctx, t, func(n node) bool { return n.Version == r.release.version && (works(n) || isUp(n) && !worked) })
		return err
	})
}

// onAll runs a step on all hosts at the same time.
func onAll(ctx context.Context, hosts []*target, words ...string) error {
	var group errgroup.Group
	for _, t := range hosts {
		group.Go(func() error {
			if _, err := t.do(ctx, words...); err != nil {
				return fmt.Errorf("%s: %w", t, err)
			}
			return nil
		})
	}
	return group.Wait()
}
