package user

import (
	"context"
	"fmt"
	"strings"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/console"
	"ddocker/protocol"
)

// purgeThings has the agent delete what a plan removes of a user's things, and returns those that are left.
func purgeThings(ctx context.Context, a *command.App, cluster *apiclient.Connection, user string, plan *protocol.Plan) (left []protocol.Thing, failed error) {
	done, err := cluster.CarryOut(ctx, protocol.FillPath(protocol.PathUserPurge, user), nil, plan)
	if err != nil {
		return nil, fmt.Errorf("the things of %s may not all be deleted, so run this command again: %w", user, err)
	}
	for _, warning := range done.Warnings {
		a.Warn(console.OneLine(warning))
	}

	var deleted, backups, lost []protocol.Thing
	for _, e := range done.Effects {
		t := protocol.Thing{Kind: string(e.Kind), Name: e.Name, Host: strings.Join(e.Hosts, ", ")}
		switch {
		case e.Change == protocol.ChangeKept:
			left = append(left, t)
			if e.Detail != "" {
				a.Complain(fmt.Errorf("%s %s was not deleted, because %s", e.Kind, e.Name, e.Detail))
				failed = fmt.Errorf("not all things of %s were deleted", user)
			}
		case e.Change == protocol.ChangeLost:
			lost = append(lost, t)
		case e.Kind == protocol.ItemBackup:
			backups = append(backups, protocol.Thing{Kind: "container", Name: e.Name})
		case e.Kind == protocol.ItemVolumeBackup:
			backups = append(backups, protocol.Thing{Kind: "volume", Name: e.Name})
		default:
			deleted = append(deleted, t)
		}
	}
	printThings(a, "Deleted:", deleted)
	printThings(a, "Deleted the backups of "+user+":", backups)
	printThings(a, "Not deleted, because they are missing from their hosts; if they come back, run this command again:", lost)
	return left, failed
}
