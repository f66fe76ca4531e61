package plans

import (
	"cmp"
	"fmt"
	"slices"

	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// KeepsRunning is the warning of a plan that withdraws a right from containers.
const KeepsRunning = "a container that cannot start again is not stopped, and keeps its mounts for as long as it runs"

// Container describes a placement's container, which may be lost.
func Container(l *ledger.Ledger, p *ledger.Placement) protocol.Effect {
	e := protocol.Effect{Kind: protocol.ItemContainer, ID: cmp.Or(p.Container, p.Name), State: p.ID, Name: p.Name, Owner: p.Owner, Hosts: On(l.NodeName(p.Node))}
	if p.Job != nil {
		e.Job = p.Job.Name
	}
	return e
}

// Run describes a container for a change that ends it. What was approved for a queued container, or for one of the runs that
// the ledger knows of, does not apply to the next run.
func Run(l *ledger.Ledger, p *ledger.Placement) protocol.Effect {
	e := Container(l, p)
	e.State = fmt.Sprintf("%s@%d %d", p.ID, p.Run, p.Woke.UnixNano())
	if p.Waits() {
		e.State += " queued"
	}
	return e
}

// IdentifyUse returns the [protocol.Effect.State] of a network or volume. It changes with each container that is made with it.
func IdentifyUse(o *ledger.Object) string { return fmt.Sprint(o.Identity(), " ", o.Users) }

// Object describes a network or volume that the caller knows by name.
func Object(l *ledger.Ledger, o *ledger.Object, name string) protocol.Effect {
	return protocol.Effect{Kind: protocol.ItemKind(o.Kind), ID: o.Identity(), Name: name, OwnersName: o.Thing().Name, Owner: o.Owner, Hosts: On(l.NodeName(o.Home))}
}

// On returns the hosts of a thing that has at most one.
func On(host string) []string {
	if host == "" {
		return nil
	}
	return []string{host}
}

// Removal returns the effects of a thing's removal. Backup is nil if the thing has none, and otherwise outlives it.
func Removal(thing protocol.Effect, backup *ledger.Backup) []protocol.Effect {
	details := map[protocol.ItemKind]string{protocol.ItemContainer: "with files and logs", protocol.ItemVolume: "with all files"}
	effects := []protocol.Effect{thing.As(protocol.ChangeRemoved, details[thing.Kind])}
	if len(backup.Recorded()) > 0 {
		effects = append(effects, thing.Backup().As(protocol.ChangeKept, ""))
	}
	return effects
}

// DeletePoints returns the deletion of a container's or volume's restore points, if it has any.
func DeletePoints(thing protocol.Effect, backup *ledger.Backup, isLastCopy bool) []protocol.Effect {
	count := len(backup.Points())
	if count == 0 {
		return nil
	}

	detail := "1 restore point"
	if count > 1 {
		detail = fmt.Sprintf("%d restore points", count)
	}
	if isLastCopy {
		detail += ", which may be the last copy of the files"
	}
	thing.IsLastCopy = isLastCopy
	return []protocol.Effect{thing.Backup().As(protocol.ChangeRemoved, detail)}
}

// WithoutNetwork returns the containers that cannot start once a network is gone. Engines remove a network that only stopped
// containers use. Removed has the IDs of containers that go as well.
func WithoutNetwork(l *ledger.Ledger, o *ledger.Object, removed map[string]bool) (effects []protocol.Effect) {
	if o == nil { // the cluster has not created it
		return nil
	}
	for _, p := range l.UsersOf(o) {
		if !removed[p.Container] {
			effects = append(effects, Container(l, p).As(protocol.ChangeBlocked, "needs network "+o.Name))
		}
	}
	return effects
}

// WithoutDataset returns the containers that cannot start without the versions, also those that only have a backup.
func WithoutDataset(l *ledger.Ledger, versions []*ledger.Dataset) (effects []protocol.Effect) {
	lastCopies := l.LastCopies()
	for _, d := range versions {
		detail := "mounts dataset " + d.Ref().String()
		for _, p := range l.Mounting(d.ID) {
			effects = append(effects, Container(l, p).As(protocol.ChangeBlocked, detail))
		}
		for _, lost := range lastCopies {
			if slices.ContainsFunc(lost.Placement.Data, func(m ledger.DataMount) bool { return m.ID == d.ID }) {
				effects = append(effects, Container(l, lost.Placement).Backup().As(protocol.ChangeBlocked, detail))
			}
		}
	}
	return effects
}

// Redact returns the plan for a caller who may know only the things of some owners. The others are only counted.
func Redact(plan protocol.Plan, sees func(owner string) bool) protocol.Plan {
	plan.Effects = slices.Clone(plan.Effects)
	for i, e := range plan.Effects {
		if !sees(e.Owner) {
			plan.Effects[i] = protocol.Effect{Change: e.Change, Kind: e.Kind, Owner: "another user", Detail: e.Detail}
		}
	}
	return plan
}
