package backup

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/docker/go-units"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/queuetext"
	"ddocker/cli/table"
	"ddocker/protocol"
)

// backupRow is the backup of one container or volume, as templates and --format json see it.
type backupRow struct {
	Name, ID, Owner, State, Every, Host, Age, Size, Note string
	// Kind is container or volume.
	Kind string
	// Handle is what other commands take for this backup: its name, or its ID.
	Handle string

	FullID                                     string
	EverySeconds, SizeBytes                    int64
	CreatedTime, FailingSinceTime, ExpiresTime time.Time `json:",omitzero"`
	IsConsistent, IsDamaged, LacksVolume       bool
	// The agent tells the rest only about a single backup.
	Error, Changed string              `json:",omitempty"`
	Omitted        []protocol.Omission `json:",omitempty"`
	LastConsistent *olderBackup        `json:",omitempty"`
	Points         []pointRow          `json:",omitempty"`
	Keep           int                 `json:",omitempty"`
	ShortenedTime  time.Time           `json:",omitzero"`
}

// olderBackup is kept beside an inconsistent backup.
type olderBackup struct {
	Host        string
	CreatedTime time.Time
	SizeBytes   int64
	IsDamaged   bool
}

func newBackupRow(kind Kind, b *protocol.ListedBackup, words queuetext.Words) backupRow {
	row := backupRow{
		Name: b.Name, ID: fmt.Sprintf("%.12s", b.ID), Owner: b.Owner, State: string(b.State), Every: b.Every, Host: "-", Age: "-", Size: "-",
		Kind: kind.noun, Handle: findHandle(b, b.Name), FullID: b.ID, SizeBytes: b.Bytes, CreatedTime: b.At, FailingSinceTime: b.Failing, ExpiresTime: b.Expires,
		IsConsistent: b.Consistency == protocol.Consistent, IsDamaged: b.Damaged, LacksVolume: b.LacksVolume,
		Error: b.Why, Changed: b.Changed, Omitted: b.Omitted, Points: newPointRows(b.Points), Keep: b.Keep, ShortenedTime: b.Shortened,
	}
	if every, ok := protocol.ParseDuration(b.Every); ok {
		row.EverySeconds = int64(every.Seconds())
	}
	if b.Host != "" {
		row.Host, row.Age, row.Size = b.Host, strings.ToLower(units.HumanDuration(time.Since(b.At))), table.DiskSize(b.Bytes)
	}
	if c := b.LastConsistent; c != nil {
		row.LastConsistent = &olderBackup{c.Host, c.At, c.Bytes, c.Damaged}
	}
	notes := Note(&protocol.ContainerExtra{Backup: &b.Backup}, words, time.Now())
	if b.LacksVolume {
		notes = append(notes, words.Choose("a volume is not in the backup", "a volume is not in the copy"))
	}
	if b.AtHome {
		notes = append(notes, "backup on the same host")
	}
	if !b.Expires.IsZero() {
		notes = append(notes, "expires"+describeExpiry(b.Expires))
	}
	row.Note = strings.Join(notes, ", ")
	return row
}

func backupTable(kinds []Kind) table.Layout {
	state := "STATE"
	if len(kinds) == 1 {
		state = strings.ToUpper(kinds[0].noun)
	}

	t := table.Layout{
		Quiet:   "{{.Handle}}",
		Columns: "{{.Name}}\t{{.ID}}\t{{.Owner}}\t{{.State}}\t{{.Every}}\t{{.Host}}\t{{.Age}}\t{{.Size}}\t{{.Note}}",
		Titles:  table.Titles{"Name": "NAME", "ID": "ID", "Owner": "USER", "State": state, "Every": "EVERY", "Host": "COPY ON", "Age": "AGE", "Size": "SIZE", "Note": "NOTE"},
		Screen: []table.Column{
			{Title: "NAME", Cell: "{{.Name}}"}, {Title: "ID", Cell: "{{.ID}}", Drop: 1}, {Title: "USER", Cell: "{{.Owner}}", Drop: 2},
			{Title: state, Cell: "{{.State}}"}, {Title: "EVERY", Cell: "{{.Every}}", Drop: 3}, {Title: "STORED ON", Cell: "{{.Host}}"},
			{Title: "AGE", Cell: "{{.Age}}"}, {Title: "SIZE", Cell: "{{.Size}}", Drop: 4}, {Title: "NOTE", Cell: "{{.Note}}", Optional: true, Prose: true},
		},
	}
	if len(kinds) > 1 {
		t.Columns = strings.Replace(t.Columns, "\t", "\t{{.Kind}}\t", 1)
		t.Screen = slices.Insert(t.Screen, 1, table.Column{Title: "KIND", Cell: "{{.Kind}}"})
	}
	return t
}

// listedBackup is a backup of either kind.
type listedBackup struct {
	protocol.ListedBackup
	kind Kind
}

func isGone(b *protocol.ListedBackup) bool {
	return b.State == protocol.BackupLost || b.State == protocol.BackupRemoved
}

// findHandle returns what means a backup to the agent. A newer container or volume may have the name of one that is gone.
func findHandle(b *protocol.ListedBackup, name string) string {
	if isGone(b) && b.ID != "" {
		return table.ShortID(b.ID)
	}
	return name
}

// askBackups returns the backups that the caller manages, by kind and name.
func askBackups(ctx context.Context, cluster *apiclient.Connection, kinds []Kind) (all []listedBackup, err error) {
	for _, kind := range kinds {
		var list []protocol.ListedBackup
		if err := cluster.Get(ctx, kind.listPath, nil, &list); err != nil {
			return nil, err
		}
		for _, b := range list {
			all = append(all, listedBackup{b, kind})
		}
	}
	return all, nil
}

func listBackups(ctx context.Context, a *command.App, cluster *apiclient.Connection, kinds []Kind, o *options) error {
	if err := o.wanted.Resolve(ctx, cluster); err != nil {
		return err
	}
	list, err := askBackups(ctx, cluster, kinds)
	if err != nil {
		return err
	}

	var rows []backupRow
	for _, b := range list {
		if o.wanted.HasOwner(b.Owner, "") && o.wanted.HasName(b.Name) && o.wanted.HasHost(b.Host) {
			rows = append(rows, newBackupRow(b.kind, &b.ListedBackup, o.Listing.Words(a.Stdout)))
		}
	}
	return table.Write(a.Stdout, backupTable(kinds), o.Listing, rows)
}
