package containers

import (
	"context"
	"regexp"
	"slices"
	"strings"

	"ddocker/api/request"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/sched"
)

// Compose, Portainer and users replace a container by making a new one while the old one still
// holds its ports, cores and GPUs. For the new one, these count as free.

// Labels that Compose sets.
const (
	// LabelReplace marks a container that replaces another one. Until the old one is removed, the
	// new one's name has the old one's short ID and an underscore as its prefix.
	LabelReplace = "com.docker.compose.replace"
	labelService = "com.docker.compose.service"
	labelNumber  = "com.docker.compose.container-number"
)

// shortID matches the short ID of a container.
var shortID = regexp.MustCompile(`^[0-9a-f]{12}$`)

// replaced returns the ID of the placement that a new container of Compose's takes over, or "" if
// there is none. The old container must have the same owner and belong to the same project.
func (a *Containers) replaced(ctx context.Context, spec *request.Spec, name, owner string) (placement string) {
	short, project := recreatedID(name), spec.Labels[wire.LabelProject]
	called := short != "" && (spec.Labels[LabelReplace] != "" || project != "") // --renew-anon-volumes may omit the label
	var old []*ledger.Placement
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		if !called {
			if project != "" {
				old = l.SetAside(owner, project)
			}
			return
		}
		t, refusal := l.Resolve(short)
		if p := t.Placement; refusal == nil && p != nil && strings.HasPrefix(p.Container, short) &&
			p.Owner == owner && (p.Project == "" || p.Project == project) {
			placement = p.ID
		}
	})
	for _, p := range old { // docker-compose 1 renames the old container instead of setting the label
		var in struct {
			Config struct{ Labels map[string]string }
		}
		if a.Inspect(ctx, p.Node, p.Container, &in) != nil {
			continue
		}
		same := func(label string) bool { return in.Config.Labels[label] == spec.Labels[label] }
		if same(wire.LabelProject) && same(labelService) && same(labelNumber) {
			return p.ID
		}
	}
	return placement
}

// former returns the ID of a placement whose container has ended and whose resources the new
// container takes over, or "" if there is none. It is the one from whose inspection the new
// container is made, as Portainer does, or one that holds a port which the new container names.
// Both must have the same owner. On a single engine, too, a container that does not run holds
// nothing.
func (a *Containers) former(ctx context.Context, spec *request.Spec, c *ledger.Reserve) (placement string) {
	var old []*ledger.Placement
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		if p := l.Placement(spec.Labels[engine.LabelPlacement]); p != nil && p.Owner == c.Owner && p.Container != "" && (len(p.Grant.GPUs) > 0 || !p.Grant.IsUnpinned()) {
			old = append(old, p)
		}
		old = append(old, l.InTheWay(c)...)
		old = slices.DeleteFunc(old, func(p *ledger.Placement) bool { return l.Successor(p) != nil })
	})
	for _, p := range old {
		// A container that was never started may still be. It keeps its resources, and the new one
		// goes to another host.
		if state := a.StateOf(ctx, p); state == "exited" || state == "dead" {
			return p.ID
		}
	}
	return ""
}

// returnTo makes a container prefer the host of the one that it replaces, or from whose inspection
// it is made.
func (a *Containers) returnTo(o *Order) {
	node := a.nodeOf(o.Reserve.Replaces)
	if n := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) *ledger.Node { return l.NodeNamed(o.origin) }); node == "" && n != nil {
		node = n.Node
	}
	if node != "" {
		o.Reserve.Request.Prefer = append(o.Reserve.Request.Prefer, sched.Rule{Words: "the host of the old container", Hosts: []string{node}, Weak: true})
	}
}
