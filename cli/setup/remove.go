package setup

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
)

// remove takes one host out of the cluster. It need not be in the file any more.
func (r *run) remove(ctx context.Context) error {
	t := cmp.Or(
		first(r.all, func(t *target) bool { return t.String() == r.Remove || t.machine() == r.Remove }),
		first(r.all, func(t *target) bool { return t.name == r.Remove }))
	listed := t != nil
	sponsor, err := findSponsor(r.all)
	if listed && t.parted && sponsor == nil { // the file's first host has left in an earlier run
		sponsor = t
	} else if sponsor == nil || len(sponsor.nodes) == 0 {
		if first(r.all, func(t *target) bool { return len(t.nodes) > 0 }) == nil || err == nil {
			err = fmt.Errorf("no agent of the cluster answers: \"ddocker setup --dry-run %s\" shows why", r.File)
		}
		return err
	}
	if !listed {
		t = &target{Host: Host{r.Remove, r.all[0].User}, unseen: errBroken}
		if t.check() != nil || !slices.ContainsFunc(sponsor.nodes, t.is) {
			return fmt.Errorf("neither %s nor the cluster has a host %q: see \"ssh %s ddocker nodes\"", r.File, r.Remove, sponsor.login())
		}
		r.all = append(r.all, t)
		r.look(ctx, t)
	}
	id, err := t.planRemoval(sponsor, r.Force)
	if t.action == leave && r.Force {
		t.askForWarnings(ctx)
	}
	if agreed, err := r.propose(ctx, []*target{t}, err); !agreed {
		return err
	}
	var said string
	if force := "--force=" + strconv.FormatBool(r.Force); t.action == leave {
		said, err = t.do(ctx, "leave", force)
	} else {
		said, err = sponsor.do(ctx, "forget", force, "--", id)
	}
	if err != nil {
		return fmt.Errorf("remove %s: %w", t, err)
	}
	if t.unseen == nil && t.installed != "" {
		if _, err := t.do(ctx, "dismantle"); err != nil {
			r.say(t, `plain docker may not start all containers until "sudo ddocker dismantle" succeeds there: %v`, err)
		}
	}
	if said != "" {
		r.say(t, "%s", lastLines(said))
	}
	fmt.Fprintf(r.Tables, "%s is out of the cluster. Its containers, images and programs stay.\n", t)
	if listed {
		entries := slices.DeleteFunc(slices.Clone(r.all), func(o *target) bool { return o != t && !t.sameMachine(o) })
		fmt.Fprintf(r.Tables, "Take %s out of %s, or the next setup lets it join again.\n", names(entries), r.File)
	}
	return nil
}

// planRemoval returns the ID of the node that goes.
func (t *target) planRemoval(sponsor *target, force bool) (string, error) {
	t.plan(keep, "stay as it is")
	i := slices.IndexFunc(sponsor.nodes, t.is)
	switch {
	case t.cluster != "" && t.cluster != sponsor.cluster:
		return "", fmt.Errorf("%s is in another cluster than %s", t, sponsor)
	case i < 0 && t.unseen != nil:
		return "", fmt.Errorf("%s does not answer, and the cluster has no host of that name: see \"ssh %s ddocker nodes\"", t, sponsor.login())
	case i < 0:
		t.plan(keep, "stay out: it is not in the cluster")
		return "", nil
	case len(t.nodes) > 0:
		t.plan(leave, "leave the cluster")
	case isUp(sponsor.nodes[i]) && t.unseen != nil && !force:
		return "", fmt.Errorf("%s is up, and should leave by itself, but: %w; --force removes it anyway", t, t.unseen)
	default:
		t.plan(forget, "be removed while it is down; its containers count as lost")
	}
	return sponsor.nodes[i].ID, nil
}
