package cli

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/docker/go-units"

	"ddocker/cli/turns"
	"ddocker/protocol"
)

// backupRow is the backup of one container or volume, as templates and --format json see it.
type backupRow struct {
	Name, ID, Owner, State, Every, Host, Age, Size, Note string

	FullID                               string
	EverySeconds, SizeBytes              int64
	CreatedTime, FailingSinceTime        time.Time `json:",omitzero"`
	IsConsistent, IsDamaged, LacksVolume bool
	// The agent tells the rest only about a single backup.
	Error, Changed string              `json:",omitempty"`
	Omitted        []protocol.Omission `json:",omitempty"`
	LastConsistent *olderBackup        `json:",omitempty"`
}

// olderBackup is kept beside an inconsistent backup.
type olderBackup struct {
	Host        string
	CreatedTime time.Time
	SizeBytes   int64
	IsDamaged   bool
}

func newBackupRow(b *protocol.ListedBackup, words turns.Words) backupRow {
	row := backupRow{
		Name: b.Name, ID: fmt.Sprintf("%.12s", b.ID), Owner: b.Owner, State: string(b.State), Every: b.Every, Host: "-", Age: "-", Size: "-",
		FullID: b.ID, SizeBytes: b.Bytes, CreatedTime: b.At, FailingSinceTime: b.Failing,
		IsConsistent: b.Consistency == protocol.Consistent, IsDamaged: b.Damaged, LacksVolume: b.LacksVolume,
		Error: b.Why, Changed: b.Changed, Omitted: b.Omitted,
	}
	if every, ok := parseLength(b.Every); ok {
		row.EverySeconds = int64(every.Seconds())
	}
	if b.Host != "" {
		row.Host, row.Age, row.Size = b.Host, strings.ToLower(units.HumanDuration(time.Since(b.At))), diskSize(b.Bytes)
	}
	if c := b.Sound; c != nil {
		row.LastConsistent = &olderBackup{c.Host, c.At, c.Bytes, c.Damaged}
	}
	notes := noteBackup(&protocol.ContainerExtra{Backup: &b.Backup}, words, time.Now())
	if b.LacksVolume {
		notes = append(notes, words.Choose("a volume is not in the backup", "a volume is not in the copy"))
	}
	if b.AtHome {
		notes = append(notes, "backup on the same host")
	}
	row.Note = strings.Join(notes, ", ")
	return row
}

func backupTable(kind backupKind) table {
	state := strings.ToUpper(kind.noun)
	return table{
		columns: "{{.Name}}\t{{.ID}}\t{{.Owner}}\t{{.State}}\t{{.Every}}\t{{.Host}}\t{{.Age}}\t{{.Size}}\t{{.Note}}",
		titles:  titles{"Name": "NAME", "ID": "ID", "Owner": "USER", "State": state, "Every": "EVERY", "Host": "COPY ON", "Age": "AGE", "Size": "SIZE", "Note": "NOTE"},
		screen: []column{
			{title: "NAME", cell: "{{.Name}}"}, {title: "ID", cell: "{{.ID}}", drop: 1}, {title: "USER", cell: "{{.Owner}}", drop: 2},
			{title: state, cell: "{{.State}}"}, {title: "EVERY", cell: "{{.Every}}", drop: 3}, {title: "STORED ON", cell: "{{.Host}}"},
			{title: "AGE", cell: "{{.Age}}"}, {title: "SIZE", cell: "{{.Size}}", drop: 4}, {title: "NOTE", cell: "{{.Note}}", optional: true, prose: true},
		},
	}
}

func (a *app) listBackups(ctx context.Context, cluster *connection, kind backupKind, l listing) error {
	var list []protocol.ListedBackup
	if err := cluster.get(ctx, kind.listPath, nil, &list); err != nil {
		return err
	}
	rows := make([]backupRow, len(list))
	for i := range list {
		rows[i] = newBackupRow(&list[i], l.words(a.Stdout))
	}
	return write(a.Stdout, backupTable(kind), l, rows)
}

// tellLastCopies names the copies of the lost and removed containers or volumes that have a name or ID. A newer one of that name
// would hide them.
func (a *app) tellLastCopies(ctx context.Context, cluster *connection, kind backupKind, ref string) {
	var list []protocol.ListedBackup
	cluster.get(ctx, kind.listPath, nil, &list) // an older agent has no such list
	for _, b := range list {
		isGone := b.State == protocol.BackupLost || b.State == protocol.BackupRemoved
		isNamed := b.Name == ref || (len(ref) >= 12 && strings.HasPrefix(b.ID, ref))
		if kind == volumeBackups() && strings.HasPrefix(b.Name, ref+"-on-") {
			isNamed = true
		}
		if isGone && isNamed && b.Host != "" {
			advice := fmt.Sprintf(`"ddocker start --from-backup %.12s" restores the container`, b.ID)
			if kind == volumeBackups() {
				advice = fmt.Sprintf(`"ddocker volume restore %.12s" restores it, and "ddocker volume backup %.12[1]s off --force" deletes it`, b.ID)
			} else if b.Done {
				advice = fmt.Sprintf(`"ddocker cp --from-backup %.12s:PATH ." reads its files`, b.ID)
			}
			fmt.Fprintf(a.Stderr, "The %s %s %s (%.12s) has %s on %s, which is no longer updated: %s.\n", b.State, kind.noun, b.Name, b.ID, describeCopy(b.At, time.Now()), b.Host, advice)
		}
	}
}

// endBackup ends a backup. On a terminal it asks before it removes what may be the last copy.
func (a *app) endBackup(ctx context.Context, cluster *connection, kind backupKind, name string, force bool, l listing) error {
	path := protocol.FillPath(kind.path, name)
	err := cluster.delete(ctx, path, forced(force))
	if refusalKind(err) == protocol.KindLastCopy && isTerminal(a.Stdin) {
		fmt.Fprintf(a.Stderr, "WARNING! This deletes what may be the last copy of the files of %s.\n", name)
		if yes, _ := a.askToContinue(ctx, "--force"); yes {
			err = cluster.delete(ctx, path, forced(true))
		}
	}
	if err == nil && l.isPlain() {
		fmt.Fprintf(a.Stdout, "%s has no backup now.\n", name)
	}
	var x protocol.Explanation
	if err == nil && kind == containerBackups() && cluster.get(ctx, protocol.FillPath(protocol.PathWhy, name), nil, &x) == nil && x.Failover != nil {
		fmt.Fprintf(a.Stderr, "Without a backup, %s fails over without the files that it has written, and not at all if it has a local volume: see \"ddocker why %[1]s\".\n", name)
	}
	return err
}
