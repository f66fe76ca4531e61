package cli

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/docker/go-units"

	"ddocker/protocol"
)

// backupRow is a row of "ddocker backup".
type backupRow struct{ Name, ID, Owner, State, Every, Host, Age, Size, Note string }

func (a *app) listBackups(ctx context.Context, cluster *connection, l listing) error {
	var list []protocol.ListedBackup
	if err := cluster.get(ctx, protocol.PathBackups, nil, &list); err != nil {
		return err
	}
	rows := make([]backupRow, len(list))
	for i, b := range list {
		rows[i] = backupRow{Name: b.Name, ID: fmt.Sprintf("%.12s", b.ID), Owner: b.Owner, State: string(b.State), Every: b.Every, Host: "-", Age: "-", Size: "-"}
		if b.Host != "" {
			rows[i].Host, rows[i].Age, rows[i].Size = b.Host, strings.ToLower(units.HumanDuration(time.Since(b.At))), diskSize(b.Bytes)
		}
		notes := noteBackup(&protocol.ContainerExtra{Backup: &b.Backup}, time.Now())
		if b.LacksVolume {
			notes = append(notes, "a volume is not in the copy")
		}
		rows[i].Note = strings.Join(notes, ", ")
	}
	return write(a.Stdout, table{
		columns: "{{.Name}}\t{{.ID}}\t{{.Owner}}\t{{.State}}\t{{.Every}}\t{{.Host}}\t{{.Age}}\t{{.Size}}\t{{.Note}}",
		titles:  titles{"Name": "NAME", "ID": "ID", "Owner": "USER", "State": "CONTAINER", "Every": "EVERY", "Host": "COPY ON", "Age": "AGE", "Size": "SIZE", "Note": "NOTE"},
	}, l, rows)
}

// tellLastCopies names the copies of the lost and removed containers that have a name or ID. A newer container of that name
// would hide them.
func (a *app) tellLastCopies(ctx context.Context, cluster *connection, ref string) {
	var list []protocol.ListedBackup
	cluster.get(ctx, protocol.PathBackups, nil, &list) // an older agent has no such list
	for _, b := range list {
		isGone := b.State == protocol.BackupLost || b.State == protocol.BackupRemoved
		isNamed := b.Name == ref || (len(ref) >= 12 && strings.HasPrefix(b.ID, ref))
		if isGone && isNamed && b.Host != "" {
			advice := fmt.Sprintf(`"ddocker start --from-backup %.12s" starts it`, b.ID)
			if b.Done {
				advice = fmt.Sprintf(`"ddocker cp --from-backup %.12s:PATH ." reads it`, b.ID)
			}
			fmt.Fprintf(a.Stderr, "The %s container %s (%.12s) has %s on %s, which is not renewed: %s.\n", b.State, b.Name, b.ID, describeCopy(b.At, time.Now()), b.Host, advice)
		}
	}
}

// endBackup ends a backup. On a terminal it asks before it removes what may be the last copy.
func (a *app) endBackup(ctx context.Context, cluster *connection, name string, force bool) error {
	path := protocol.FillPath(protocol.PathBackup, name)
	err := cluster.delete(ctx, path, forced(force))
	if refusalKind(err) == protocol.KindLastCopy && isTerminal(a.Stdin) {
		fmt.Fprintf(a.Stderr, "WARNING! This deletes what may be the last copy of the files of %s.\n", name)
		if yes, _ := a.askToContinue(ctx, "--force"); yes {
			err = cluster.delete(ctx, path, forced(true))
		}
	}
	if err == nil {
		fmt.Fprintf(a.Stdout, "%s has no backup now.\n", name)
	}
	return err
}
