package user

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"sync"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/protocol"
)

// purgeThings deletes a user's things, and returns those that are left. It keeps what the plan keeps.
// A script may have got no plan, so it also checks for what all users' containers get, and for hosts that are down.
func purgeThings(ctx context.Context, a *command.App, cluster *apiclient.Connection, user string, all []protocol.Thing, plan *protocol.Plan) (left []protocol.Thing, failed error) {
	whyKept := map[[2]string]string{}
	for _, e := range plan.Effects {
		if e.Change == protocol.ChangeKept {
			whyKept[[2]string{string(e.Kind), e.ID}] = e.Detail
		}
	}

	var deleted, absent, lost, backups []protocol.Thing
	purgeLastCopies := sync.OnceValue(func() error { return purgeBackups(ctx, a, cluster, user, left) })
	nodes, _ := cluster.Nodes(ctx) // after an error, the agent still refuses what is on a host that is down
	for _, t := range all {        // containers come first
		if t.Kind == "image" { // a container's backup would keep its image
			failed = cmp.Or(purgeLastCopies(), failed)
		}
		if t.Shared {
			a.Warn(fmt.Sprintf("%s %s is kept: \"additional_options\" uses it for the containers of all users", t.Kind, t.Name))
			left = append(left, t)
			continue
		}
		var err error
		host := slices.IndexFunc(nodes, func(n protocol.Node) bool { return n.Name == t.Host })
		switch why := whyKept[[2]string{t.Kind, t.PlanID()}]; {
		case host >= 0 && nodes[host].State == "down":
			err = fmt.Errorf(`%s %s was not deleted, because host %s is down: see "ddocker nodes"`, t.Kind, t.Name, t.Host)
		case why != "":
			err = fmt.Errorf("%s %s was not deleted, because %s", t.Kind, t.Name, why)
		case t.Lost && t.Backup: // the removal would leave its backup
			if err = purgeBackup(ctx, cluster, user, protocol.PathBackup, t.Ref); err == nil {
				backups = append(backups, t)
			}
		}
		if err == nil {
			err = purgeThing(ctx, cluster, user, t)
		}
		refusal, isRefused := errors.AsType[*apiclient.APIError](err)
		isAbsent := isRefused && refusal.Status == http.StatusNotFound
		switch {
		case t.Lost && err == nil, t.Lost && isAbsent && host < 0:
			lost = append(lost, t)
		case err == nil:
			deleted = append(deleted, t)
		case isAbsent:
			absent = append(absent, t)
		case ctx.Err() != nil:
			left, failed = append(left, t), err
		default:
			a.Complain(err)
			left, failed = append(left, t), fmt.Errorf("not all things of %s were deleted", user)
		}
	}
	printThings(a, "Deleted:", deleted)
	printThings(a, "Deleted the backups of "+user+":", backups)
	printThings(a, "Already gone, or deleted with their containers:", absent)
	printThings(a, "Not deleted, because they are missing from their hosts; if they come back, run this command again:", lost)
	return left, cmp.Or(purgeLastCopies(), failed)
}

func purgeThing(ctx context.Context, cluster *apiclient.Connection, user string, t protocol.Thing) error {
	ref, query := t.Ref, url.Values{protocol.QueryOwner: {user}, protocol.QueryIdentity: {t.Identity}}
	switch t.Kind {
	case "dataset":
		return cluster.Delete(ctx, protocol.FillPath(protocol.PathDataset, ref), query)
	case "volume":
		ref = t.Name
	case "container":
		query.Set("force", "1")
		query.Set("v", "1")
	}
	return cluster.Delete(ctx, "/"+t.Kind+"s/"+ref, query)
}

func purgeBackup(ctx context.Context, cluster *apiclient.Connection, user, path, id string) error {
	return cluster.Delete(ctx, protocol.FillPath(path, id), url.Values{"force": {"1"}, protocol.QueryOwner: {user}})
}

// purgeBackups deletes the backups that have outlived a user's containers and volumes. What is left keeps its backup.
func purgeBackups(ctx context.Context, a *command.App, cluster *apiclient.Connection, user string, left []protocol.Thing) (failed error) {
	var deleted []protocol.Thing
	for _, route := range []struct{ kind, list, one string }{
		{"container", protocol.PathBackups, protocol.PathBackup},
		{"volume", protocol.PathVolumeBackups, protocol.PathVolumeBackup},
	} {
		var list []protocol.ListedBackup
		if err := cluster.Get(ctx, route.list, nil, &list); err != nil {
			failed = fmt.Errorf("list the backups of %ss: %w", route.kind, err)
		}
		for _, b := range list {
			isLastCopy := b.State == protocol.BackupRemoved && b.ID != ""
			isLeft := slices.ContainsFunc(left, func(t protocol.Thing) bool { return t.Kind == route.kind && t.Name == b.Name })
			if b.Owner != user || !isLastCopy || isLeft {
				continue
			}
			err := purgeBackup(ctx, cluster, user, route.one, b.ID)
			if err == nil {
				deleted = append(deleted, protocol.Thing{Kind: route.kind, Name: b.Name})
			}
			failed = cmp.Or(failed, err)
		}
	}
	printThings(a, "Deleted the backups of "+user+":", deleted)
	return failed
}
