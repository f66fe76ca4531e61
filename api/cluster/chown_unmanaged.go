package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"ddocker/api/local"
	"ddocker/api/objects"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

// renameTimeout bounds the renaming of volumes, which copies their files if a file system cannot exchange directories.
const renameTimeout = time.Hour

// chownPlan is a chown, and the volumes that their hosts must rename first because the cluster has their names.
type chownPlan struct {
	ledger.Chown
	renames []volumeRename
	impacts []ledger.Impact
	// removedUser will have been removed by the time of the chown, and so be no administrator.
	removedUser string
}

type volumeRename struct{ node, from, to string }

// addUnmanaged adds a network or volume that the ledger does not know to a plan, and returns its key.
func (a *Cluster) addUnmanaged(ctx context.Context, plan *chownPlan, f objects.Found) (key string, err error) {
	if plan.Kind == ledger.Network && slices.Contains(wire.Predefined, f.Name) {
		return "", wire.Invalid("network %s is part of every host, and cannot have an owner", f.Name)
	}
	if err := a.KeepActive(ctx, f.Node); err != nil {
		return "", wire.Refusef(http.StatusServiceUnavailable, "%s %s: %s", plan.Kind, f.Name, err)
	}
	earlier, isPlanned := plan.Found[f.Name]
	isNamesake := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool { return l.IsNamesake(plan.Kind, f.Name, f.Node) })
	if !isNamesake && (!isPlanned || earlier.Node == f.Node) {
		plan.Found[f.Name] = ledger.Instance{Node: f.Node, ID: f.ID}
		return f.Name, nil
	}
	if at := slices.IndexFunc(plan.renames, func(r volumeRename) bool { return r.node == f.Node && r.from == f.Name }); at >= 0 {
		return plan.renames[at].to, nil
	}
	if why := a.whyNoRename(ctx, plan, f); why != "" {
		return "", wire.Refusef(http.StatusConflict, "%s %s/%s needs another name, because the cluster can have only one %[1]s %[3]s: %s", plan.Kind, a.Hosts.Name(f.Node), f.Name, why)
	}
	for try := 1; ; try++ {
		key = ledger.PrivateVolume(ledger.VolumeName(f.Name), plan.To, try)
		_, isPlanned := plan.Found[key]
		isKnown := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool { return l.VolumeNamed(key) != nil || l.LeftVolume(key) != nil })
		if isPlanned || isKnown {
			continue
		}
		if isTaken, err := a.objects.HasUnmanagedVolume(ctx, key); err != nil {
			return "", err
		} else if !isTaken {
			break
		}
	}
	plan.Found[key] = ledger.Instance{Node: f.Node, ID: key}
	plan.renames = append(plan.renames, volumeRename{f.Node, f.Name, key})
	return key, nil
}

// whyNoRename says what keeps a chown from renaming a network or volume, and how to go on. It is "" if nothing does.
func (a *Cluster) whyNoRename(ctx context.Context, plan *chownPlan, f objects.Found) string {
	if plan.Kind == ledger.Network {
		return `create a new network with "ddocker network create"`
	}
	switch facts, err := a.Cfg.Files.ExamineVolume(ctx, f.Node, f.Name, -1); {
	case err != nil:
		return fmt.Sprintf("its host cannot rename it (%v), so copy its files into a new volume", err)
	case facts.HasMounts, facts.IsPlaceholder:
		return "its files are not all on Docker's disk, so copy them into a new volume"
	case len(facts.Users) > 0:
		return fmt.Sprintf(`--rename works when no container mounts it, see "ddocker ps -a --filter volume=%s/%s"`, a.Hosts.Name(f.Node), f.Name)
	case !plan.Rename:
		return "add --rename, which keeps its files"
	}
	return ""
}

// readSpecs returns how other hosts create the plan's unmanaged volumes with their labels, by which compose knows them.
func (a *Cluster) readSpecs(ctx context.Context, plan *chownPlan) map[string]json.RawMessage {
	if plan.Kind != ledger.Volume {
		return nil
	}
	specs := map[string]json.RawMessage{}
	for name, at := range plan.Found {
		facts, err := a.Cfg.Files.ExamineVolume(ctx, at.Node, name, -1) // fails for a volume that cannot move
		spec := wire.Raw(map[string]any{"Name": name, "Labels": facts.Labels, "DriverOpts": facts.Options})
		if err == nil && len(facts.Labels) > 0 && len(spec) <= objects.MaxSpec {
			specs[name] = spec
		}
	}
	return specs
}

// readApprovals returns the present real paths of the plan's things. Naming a thing that the user has already approves it anew.
func (a *Cluster) readApprovals(ctx context.Context, plan *chownPlan) (approved []ledger.Approve, unexamined []string) {
	change := ledger.Supposed{User: plan.To}
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		change.Given, _ = l.PlanChown(&plan.Chown) // the chown itself is refused then
		for _, b := range l.Belongings(plan.To) {
			if b.Kind == plan.Kind && slices.Contains(plan.Keys, b.Key) {
				change.Given = append(change.Given, b)
			}
		}
	})
	return a.FindApprovals(ctx, change)
}

// carryOutChown returns a warning for each volume that it has renamed. An error names those volumes too.
func (a *Cluster) carryOutChown(ctx context.Context, plan *chownPlan) (warnings []string, err error) {
	warnings = []string{}
	renaming, cancel := context.WithTimeout(context.WithoutCancel(ctx), renameTimeout)
	defer cancel()
	for _, r := range plan.renames {
		host := a.Hosts.Name(r.node)
		if _, err = a.Hosts.Do(renaming, wire.Post, r.node, local.PathRenameVolume, url.Values{"name": {r.from}, "to": {r.to}}); err != nil {
			err = fmt.Errorf(`rename volume %s/%s to %s: %v: see "ddocker volume ls"`, host, r.from, r.to, err)
			break
		}
		warnings = append(warnings, fmt.Sprintf("volume %s/%s was renamed to %s", host, r.from, r.to))
	}
	if err == nil {
		plan.Specs = a.readSpecs(ctx, plan)
		_, err = a.Decide(ctx, ledger.Command{Chown: &plan.Chown, Impacts: plan.impacts})
	}
	if err != nil && len(warnings) > 0 {
		return nil, fmt.Errorf("%s, but the chown failed: %v", strings.Join(warnings, ", "), err)
	}
	if err == nil && plan.Kind == ledger.Volume && len(plan.Found) > 0 {
		a.objects.RefreshNamesakes(ctx)
	}
	return warnings, err
}
