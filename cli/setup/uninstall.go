package setup

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"ddocker/protocol"
)

// uninstall takes ddocker off all hosts. No host leaves the cluster: the others would take over its work, and delete its backups.
// So the agents' data stays valid, and another setup brings the same cluster back.
func (r *run) uninstall(ctx context.Context) error {
	obstacle := planUninstall(r.all, r.Force)
	hosts := those(r.all, uninstall)
	each(hosts, func(t *target) error { t.askForWarnings(ctx); return nil })
	if !r.Force && first(hosts, func(t *target) bool { return t.seesMoves }) != nil {
		obstacle = cmp.Or(obstacle, errors.New(`nothing was changed, because containers or volumes are moving: wait until "ddocker ps -a" and "ddocker volume ls" show no move`))
	}
	if agreed, err := r.propose(ctx, r.all, obstacle); !agreed {
		if err != nil {
			return err
		}
		return r.outcome()
	}
	// No program goes before every host's containers work without it.
	for _, step := range []string{"stop", "dismantle", "uninstall"} {
		if err := each(hosts, func(t *target) error { return r.doUninstallStep(ctx, t, step) }); err != nil {
			return fmt.Errorf(`%w: run the same command again to continue, or "ddocker setup %s" to bring the cluster back`, err, r.File)
		}
	}
	for _, t := range hosts {
		t.did = "uninstalled ddocker, and kept its data in " + t.data
	}
	r.report()
	fmt.Fprintf(r.Tables, "Containers, volumes and images stay in each host's Docker, including copies of other hosts' images.\n"+
		"Backups stay in its \"ddocker-stages\" directories, datasets in \"ddocker-datasets\", and old jobs in \"ddocker-archive\".\n"+
		"Users who have run \"ddocker context install\" or \"ddocker login\" get their own Docker back with \"docker context use default\".\n"+
		"\"ddocker setup %s\" brings the cluster back.\n", r.File)
	return r.outcome()
}

func (r *run) doUninstallStep(ctx context.Context, t *target, step string) error {
	said, err := r.doWhenUnlocked(ctx, t, step)
	if err != nil {
		return fmt.Errorf("%s on %s: %w", step, t, err)
	}
	for line := range strings.Lines(strings.TrimSpace(said)) { // the cluster has worked on since the plan
		if !slices.ContainsFunc(t.warnings, func(told string) bool { return strings.Contains(line, told) }) {
			r.say(t, "%s", strings.TrimSpace(line))
		}
	}
	return nil
}

// planUninstall gives each host its action. Unless force is set, it refuses to leave a part of the cluster behind.
func planUninstall(all []*target, force bool) error {
	sponsor, err := findSponsor(all)
	for i, t := range all {
		switch {
		case t.unseen != nil:
			t.plan(refuse, "be left out: %v", t.unseen)
		case first(all[:i], t.sameMachine) != nil:
			t.plan(keep, "be left out: it is listed twice")
		case t.cluster != "" && (sponsor == nil || t.cluster != sponsor.cluster):
			t.plan(refuse, "stay as it is: it is in another cluster than %s", all[0])
		case t.running == "" && t.listening:
			t.plan(refuse, "stay as it is: its agent was not started by ddocker.service. Stop the agent, and run setup again")
		case t.installed == "":
			t.plan(keep, "stay as it is: nothing is installed")
		case t.cluster != "" && !t.handsBack:
			t.plan(refuse, "stay as it is: %s", tooOldToHandBack)
		default:
			t.plan(uninstall, "hand its containers back to plain docker, and uninstall ddocker")
		}
	}
	if force {
		return nil
	}
	if refused := those(all, refuse); len(refused) > 0 {
		return fmt.Errorf("nothing was changed, because of %s: fix the problem that the table shows, or uninstall the other hosts with --force", names(refused))
	}
	if sponsor == nil {
		return err
	}
	for _, n := range sponsor.nodes {
		if first(all, func(t *target) bool { return t.is(n) }) == nil {
			return fmt.Errorf("nothing was changed, because the file lacks the cluster's host %s: add it, or uninstall the other hosts with --force", n.Name)
		}
	}
	return nil
}

const tooOldToHandBack = "with its release, containers may lose their GPUs and restart policies. First run setup with --upgrade"

// askForWarnings finds out what plain docker could not do with the host's containers.
func (t *target) askForWarnings(ctx context.Context) {
	if len(t.nodes) == 0 {
		return // no agent answers; the step dismantle has the same warnings
	}
	if !t.handsBack {
		t.warnings = []string{tooOldToHandBack}
		return
	}
	var d protocol.Departure
	said, err := t.do(ctx, "preview")
	if err == nil {
		err = json.Unmarshal([]byte(said), &d)
	}
	if t.warnings, t.seesMoves = d.Warnings, d.Moving > 0; err != nil {
		t.warnings = []string{"its containers could not be checked: " + err.Error()}
	}
}
