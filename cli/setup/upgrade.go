package setup

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"

	"ddocker/protocol"
)

// PauseFile exists on every host while the agents restart. host.sh writes it.
const PauseFile = "/run/ddocker-setup/paused"

// longestPause ends a pause whose setup hangs, or has lost its network.
const longestPause = time.Minute

// Paused reports whether new commands should wait, because of the file at path or the one for this program's level.
func Paused(path string) bool {
	return slices.ContainsFunc([]string{path, fmt.Sprint(path, "-", protocol.Level)}, func(name string) bool {
		file, err := os.Stat(name)
		return err == nil && time.Since(file.ModTime()).Abs() < longestPause
	})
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
	if len(hosts) > 0 {
		defer func() { _ = onAll(ctx, members, "resume") }() // a session that has ended has resumed, too
		if err := r.prepareRestart(ctx, hosts, members, nodes); err != nil {
			return err
		}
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

// prepareRestart installs the program on hosts, and lets new commands wait on all members.
func (r *run) prepareRestart(ctx context.Context, hosts, members []*target, nodes []node) error {
	// Commands may wait from the first installation on, so no host installs while another still gets its copy.
	if err := r.eachThatLacks(ctx, hosts, func(t *target) error {
		return r.stage(ctx, t, t.kind, r.release.archives[t.arch+"."+t.kind])
	}); err != nil {
		return err
	}
	if err := onAll(ctx, members, "streams"); err != nil {
		return err
	}

	// The new program is the hosts' client, too, and cannot work with agents of a lower level. So it waits as soon as it
	// is there. The old client must not: it would meet the new agent afterwards.
	if !slices.ContainsFunc(nodes, node.isInUpgradedCluster) {
		if err := onAll(ctx, hosts, "pause_level", strconv.Itoa(protocol.Level)); err != nil {
			return err
		}
	}
	if err := r.eachThatLacks(ctx, hosts, func(t *target) error {
		t.did = "got the program; its agent is still the old one"
		return r.installStaged(ctx, t, t.kind)
	}); err != nil {
		return err
	}

	fmt.Fprintln(r.Progress, "Waiting for running commands to finish")
	return onAll(ctx, members, "pause")
}

// eachThatLacks calls do for the hosts that lack the program, and records their failures.
func (r *run) eachThatLacks(ctx context.Context, hosts []*target, do func(*target) error) error {
	lacking := slices.DeleteFunc(slices.Clone(hosts), func(t *target) bool { return t.kind == "" })
	if each(lacking, func(t *target) error {
		if err := do(t); err != nil {
			return r.finish(ctx, t, "", err)
		}
		return nil
	}) != nil {
		return r.outcome()
	}
	return nil
}

// restart restarts the agents of hosts, and returns when all members serve again. before is the list of nodes until then.
func (r *run) restart(ctx context.Context, hosts, members []*target, before []node) error {
	if len(hosts) > 0 {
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
