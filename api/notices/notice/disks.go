package notice

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/protocol/advice"
)

// FullDisk is what a host has measured on the disk that closes it. Hosts exchange it as JSON. The amounts are bytes, or
// files if inodes are short.
type FullDisk struct {
	ledger.FullDisk
	Total, ToFree int64
	Owners        []protocol.DiskRow
	// OnlyLogs says that the engine did not answer, so a later question may find more.
	OnlyLogs bool
}

// List returns a notice for each owner of a twentieth of the disk. The largest owner also gets one with enough to open the host.
func (d *FullDisk) List(r Reader, now time.Time) (list []Notice) {
	if now.Sub(d.Since) > MaxAge {
		return nil
	}
	rows := slices.DeleteFunc(slices.Clone(d.Owners), func(row protocol.DiskRow) bool { return row.Owner == "" })
	slices.SortStableFunc(rows, func(a, b protocol.DiskRow) int { return cmp.Compare(b.Total(), a.Total()) })
	for i, row := range rows {
		least := d.Total / 20
		if i == 0 {
			least = min(least, d.ToFree)
		}
		if row.Total() >= max(1, least) && r.Gets(row.Owner) {
			topic := string(protocol.NoticeDiskFull) + "/" + row.Host + "/" + row.Owner
			list = append(list, Notice{Topic: topic, Event: protocol.NoticeDiskFull, At: d.Since, User: row.Owner, Host: row.Host, Text: d.tell(row)})
		}
	}
	return list
}

func (d *FullDisk) tell(row protocol.DiskRow) Text {
	state, format := say("is full"), protocol.FormatDiskSize
	if d.Shortage == protocol.ShortOfInodes {
		state, format = say("is full (too few inodes)"), func(n int64) string { return strconv.FormatInt(n, 10) + " files" }
	}
	var parts []string
	for _, kind := range []struct {
		name   string
		amount int64
	}{{"containers and jobs", row.Containers}, {"logs", row.Logs}, {"volumes", row.Volumes}, {"images", row.Images}, {"backups", row.Backups}} {
		if kind.amount > row.Total()/100 {
			parts = append(parts, format(kind.amount)+" in "+kind.name)
		}
	}
	return say("the disk of %s %s, so it takes no new work. Of its %s, you use %s. %s shows what you can remove",
		row.Host, state, format(d.Total), strings.Join(parts, ", "), advice.Command("ddocker system df -v"))
}
