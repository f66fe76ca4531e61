package local

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/docker/docker/api/types/container"

	"ddocker/api/admission"
	"ddocker/api/request"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine/inside"
)

// Each run of a container is judged once, soon after its start or as soon as the agent can. What counts is what
// the kernel has mounted: since the start, a link may have been changed, or changed back. Only where that
// cannot be seen, the paths are resolved as before a start.

var errNowhere = errors.New("the path does not exist")

// runningContainer has the parts of an inspection that the check of a run needs.
type runningContainer struct {
	mounts
	HostConfig struct{ RestartPolicy container.RestartPolicy }
	State      struct {
		Running   bool
		Pid       int
		StartedAt string
	}
}

// beganAsStray reports whether the run began before the container had its placement. It may have had another owner then.
func (run *runningContainer) beganAsStray(p *ledger.Placement) bool {
	started, err := time.Parse(time.RFC3339Nano, run.State.StartedAt)
	return err == nil && started.Before(p.Created)
}

// isForbidden tells a refusal from the failure of a check.
func isForbidden(err error) bool {
	refused, ok := errors.AsType[*wire.StatusError](err)
	return ok && refused.Status == http.StatusForbidden
}

// JudgeRun returns as verdict why a running container must not go on, or nil. An error means that this cannot
// be decided now. Current says that the ledger has caught up since the agent started: only then is a run that
// passes never judged again.
func (l *Local) JudgeRun(ctx context.Context, container string, current bool) (verdict, err error) {
	p, err := l.findRuled(ctx, container)
	if err != nil {
		return nil, err
	}
	admitted := admittedRuns(l.Cfg.AdmittedDir)
	if p == nil && (!current || admitted.has(fileComplete, "")) {
		return nil, nil
	}
	var run runningContainer
	if err := l.Inspect(ctx, container, &run); err != nil || !run.State.Running {
		return nil, err
	}
	if p == nil { // a restore may give it a placement
		return nil, admitted.add(container, foundRunning+run.State.StartedAt)
	}
	if admitted.has(container, run.State.StartedAt) {
		return nil, nil
	}
	g, shared, err := l.rulesFor(p)
	if err != nil {
		return nil, err
	}
	if g != nil {
		if _, err := l.takeDataLinks(ctx, p, &run.mounts); err != nil {
			return nil, err
		}
		own := l.withoutShared(run.paths(), shared)
		if admitted.has(fileComplete, "") && !admitted.has(container, foundRunning+run.State.StartedAt) && !run.beganAsStray(p) {
			if verdict = l.checkObjects(ctx, p, shared, &run.mounts); verdict != nil && !isForbidden(verdict) {
				return nil, verdict
			}
			if verdict == nil && !run.HostConfig.RestartPolicy.IsNone() { // the engine may have begun the run by itself
				verdict = l.CheckPrivileges(p)
			}
		} else { // the settings of its start are not known, but a link never was a way out of the roots
			roots := g.Settings.Roots(g.User)
			own = slices.DeleteFunc(own, func(m request.MountRequest) bool { return !request.BelowAny(m.Source, roots) })
		}
		if verdict == nil && len(own) > 0 {
			verdict, err = l.judgeMounts(ctx, g, container, &run, own)
		}
	}
	if verdict == nil && err == nil && current {
		err = admitted.add(container, run.State.StartedAt)
	}
	return verdict, err
}

// judgeMounts is JudgeRun for the paths of the host that the container's owner has asked for.
func (l *Local) judgeMounts(ctx context.Context, g *admission.Gate, container string, run *runningContainer, own []request.MountRequest) (verdict, err error) {
	roots := g.Settings.Roots(g.User)
	look := func() []evidence {
		table, _ := await(ctx, l, "mounts of "+container+run.State.StartedAt, func() ([]inside.Mount, error) { return l.Mounted(container, run.State.Pid) })
		return weighMounts(table, &run.mounts, own, roots) // without a table there is no evidence
	}
	seen := look()
	if !slices.ContainsFunc(seen, func(e evidence) bool { return e != within }) {
		return nil, nil
	}
	real, faults := make([]string, len(own)), make([]error, len(own))
	for i, m := range own {
		if seen[i] != within {
			real[i], faults[i] = l.RealPath(ctx, m.Source)
		}
	}
	for i, now := range look() { // resolving a path makes an automounter bring its file system back
		resolved := faults[i] == nil && real[i] != ""
		switch {
		case seen[i] == within || now == within:
		case now == beyond, now == absent && resolved, resolved && !request.BelowAny(real[i], roots):
			return l.outsideRoots(g, own[i].Source), nil
		case !resolved:
			err = l.unexamined(g, own[i].Source, cmp.Or(faults[i], errNowhere))
		}
	}
	return nil, err
}

// evidence is what the kernel's tables say about one mount that a user has asked for.
type evidence int

const (
	unseen evidence = iota // the tables cannot be read, or the host has no path to what is mounted
	within                 // what is mounted is below the user's roots
	beyond                 // it is somewhere else on the host
	absent                 // nothing is mounted at its target, and nothing of the user's at another place
)

// weighMounts returns the evidence for each of own. Table is nil if it cannot be read.
func weighMounts(table []inside.Mount, all *mounts, own []request.MountRequest, roots []string) []evidence {
	found := make([]evidence, len(own))
	if table == nil {
		return found
	}
	at := map[string]evidence{}
	for _, m := range table {
		switch {
		case at[m.Target] == within: // a runtime may mount something on top of the user's
		case slices.ContainsFunc(m.Paths, func(path string) bool { return request.BelowAny(path, roots) }):
			at[m.Target] = within
		case len(m.Paths) > 0:
			at[m.Target] = beyond
		default:
			at[m.Target] = unseen
		}
	}
	// A link in the image, or a renamed directory, puts a mount at another place than its target.
	expected := map[string]bool{}
	for _, m := range all.Mounts {
		expected[m.Destination] = true
	}
	elsewhere := 0
	for target, e := range at {
		if e == within && !expected[target] {
			elsewhere++
		}
	}
	for i, m := range own {
		e, there := at[m.Target]
		switch {
		case there:
			found[i] = e
		case elsewhere > 0:
			found[i], elsewhere = within, elsewhere-1
		default:
			found[i] = absent
		}
	}
	return found
}

// RunningContainers returns the IDs of the running containers that have an owner here, and at the first check
// also of those that had one. It forgets the runs of containers that are gone.
func (l *Local) RunningContainers(ctx context.Context) (ids []string, err error) {
	admitted := admittedRuns(l.Cfg.AdmittedDir)
	known := admitted.list() // first: a run that is admitted from now on may be missing in the engine's list
	list, err := l.Cfg.Engine.Containers(ctx)
	if err != nil {
		return nil, err
	}
	exists, placed := map[string]bool{}, map[string]bool{}
	for _, p := range ledger.See(l.Cfg.Log, func(lg *ledger.Ledger) []*ledger.Placement { return lg.Placed(l.Cfg.Self) }) {
		placed[p.Container] = true
	}
	given := ledger.See(l.Cfg.Log, (*ledger.Ledger).UnmanagedOwners)
	first := !admitted.has(fileComplete, "") // see foundRunning
	for _, c := range list {
		exists[c.ID] = true
		isStray := c.Placement != "" && (first || given[c.ID] != "")
		if c.Running && (placed[c.ID] || isStray) {
			ids = append(ids, c.ID)
		}
	}
	for _, id := range known {
		if !exists[id] {
			err = errors.Join(err, admitted.remove(id))
		}
	}
	return ids, err
}

// NoteAllJudged records that every running container was judged by a ledger that had caught up.
func (l *Local) NoteAllJudged() error {
	if admitted := admittedRuns(l.Cfg.AdmittedDir); !admitted.has(fileComplete, "") {
		return admitted.add(fileComplete, "")
	}
	return nil
}
