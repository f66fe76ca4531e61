package setup

import (
	"context"
	"fmt"
	"os"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
)

// PauseFile exists on every host while the agents restart. host.sh writes it.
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

// upgrade gives all hosts the program, and then restarts their agents together: an upgraded agent waits for the others.
func (r *run) upgrade(ctx context.Context) error {
	if first(r.all, func(t *target) bool { return t.failed }) != nil {
		return r.outcome()
	}
	members := slices.DeleteFunc(slices.Clone(r.all), func(t *target) bool {
		return t.cluster != r.sponsor.cluster || len(t.nodes) == 0 && t.action != start
	})

	// An agent that has just started answers before the others know of it. If they never do, checkQuorum decides.
	for _, t := range members {
		if _, err := r.sponsor.await(ctx, t, isUp); err != nil && t.action == start {
			return err
		}
	}
	nodes, err := r.sponsor.listNodes(ctx)
	if err == nil {
		err = checkQuorum(nodes)
	}
	if err != nil {
		return err
	}

	hosts := those(r.all, upgrade)
	if each(hosts, func(t *target) error {
		if err := r.install(ctx, t); err != nil {
			return r.finish(ctx, t, "", err)
		}
		t.did = "got the program; its agent is still the old one"
		return nil
	}) != nil {
		return r.outcome()
	}
	if err := r.restart(ctx, hosts, members, nodes); err != nil {
		return err
	}

	for _, n := range r.findLeftOut(nodes) {
		fmt.Fprintf(r.Progress, "%s still has %s: run the same command again when it is up, and in %s\n", plain(n.Name), plain(n.Version), r.File)
	}
	return nil
}

// findLeftOut returns the nodes that keep another release after this run.
func (r *run) findLeftOut(nodes []node) []node {
	return slices.DeleteFunc(slices.Clone(nodes), func(n node) bool {
		t := first(r.all, func(t *target) bool { return t.is(n) })
		return n.Version == r.release.version || t != nil && t.action != refuse
	})
}

// checkLeftOut refuses an upgrade after which all other hosts would wait for one that setup cannot upgrade.
func (r *run) checkLeftOut() error {
	for _, n := range r.findLeftOut(r.sponsor.nodes) {
		if isUp(n) && !n.isInUpgradedCluster() {
			return fmt.Errorf(`nothing was changed, because all other hosts would wait for %s, which setup cannot upgrade: add it to %s, `+
				`or fix what the table shows. To upgrade it later, first run "sudo systemctl stop 'ddocker.*'" there`, plain(n.Name), r.File)
		}
	}
	return nil
}

// checkQuorum refuses an upgrade that could not finish, because too many voters are down.
func checkQuorum(nodes []node) error {
	voters := slices.DeleteFunc(slices.Clone(nodes), func(n node) bool { return n.Role != "leader" && n.Role != "voter" })
	down := slices.DeleteFunc(slices.Clone(voters), isUp)
	if len(down) > 0 && 2*len(down) >= len(voters) {
		return fmt.Errorf("no agent was restarted, because the cluster has no quorum: bring %s back first", plain(down[0].Name))
	}
	return nil
}

// restart restarts the agents of hosts while new commands wait on all members, and returns when these serve again. before is
// the list of nodes until then.
func (r *run) restart(ctx context.Context, hosts, members []*target, before []node) error {
	if len(hosts) > 0 {
		fmt.Fprintln(r.Progress, "Waiting for running commands to finish")
		defer onAll(ctx, members, "resume") // a session that has ended has resumed, too
		for _, step := range []string{"streams", "pause"} {
			if err := onAll(ctx, members, step); err != nil {
				return err
			}
		}
		fmt.Fprintf(r.Progress, "Restarting the agents of %s\n", names(hosts))
	}

	// Unlike each, this has no limit, because the first host waits for the last.
	var group errgroup.Group
	for _, t := range members {
		group.Go(func() error {
			worked := slices.ContainsFunc(before, func(n node) bool { return t.is(n) && works(n) })
			serves := func(n node) bool { return n.isInUpgradedCluster() && (works(n) || isUp(n) && !worked) }
			if t.action != upgrade {
				_, err := t.await(ctx, t, serves)
				return err
			}

			_, err := t.do(ctx, "restart")
			if err == nil {
				_, err = t.await(ctx, t, func(n node) bool { return n.Version == r.release.version && serves(n) })
			}
			return r.finish(ctx, t, "upgraded to "+r.release.version, err)
		})
	}
	err := group.Wait()
	if first(hosts, func(t *target) bool { return t.failed }) != nil {
		return r.outcome()
	}
	return err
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
