package doctor

import (
	"fmt"
	"time"

	"ddocker/consensus/ledger"
)

// copyPatience is how late a copy may be without a complaint. A keeper makes one copy at a time.
const copyPatience = time.Hour

// BackupFault is a backup that does not protect its container as it should.
type BackupFault struct {
	Name, Owner string
	Failure     *ledger.BackupFailure // nil if it is only late
	Copied      time.Time             // zero if there is no copy
}

// FindBackupFaults returns the backups that fail or are late, by the nodes of their containers.
func FindBackupFaults(l *ledger.Ledger, now time.Time) map[string][]BackupFault {
	faults := map[string][]BackupFault{}
	for _, p := range l.BackedUp() {
		fault, late := BackupFault{Name: p.Name, Owner: p.Owner, Failure: p.Backup.Failure}, false
		if c := l.CopyOf(p); c != nil {
			fault.Copied = c.At
			late = now.Sub(c.At) > max(p.Backup.Every, 2*c.Took)+2*c.Took+copyPatience
		} else if l.IsBackupDue(p, now) {
			late = now.Sub(p.BackupBegan()) > copyPatience
		}
		if late || fault.Failure != nil {
			faults[p.Node] = append(faults[p.Node], fault)
		}
	}
	return faults
}

func faultyBackups(c *Cluster) (all []complaint) {
	const clock = "2006-01-02 15:04 UTC"
	for _, h := range c.Hosts {
		var found []complaint
		for _, b := range h.Backups {
			has, state := "has no copy", "is overdue"
			if !b.Copied.IsZero() {
				has = "its copy is from " + b.Copied.UTC().Format(clock)
			}
			if b.Failure != nil {
				state = "has been failing since " + b.Failure.Since.UTC().Format(clock)
			}
			x := complaint{
				Problem: fmt.Sprintf("the backup of %s %s, and %s", withOwner(b.Name, b.Owner), state, has),
				Advice:  fmt.Sprintf(`"ddocker backup %s now" tries again, and says what is in the way`, b.Name),
			}
			if b.Failure != nil {
				x.Problem += ": " + b.Failure.Why
			}
			if !h.Alive && !b.Copied.IsZero() {
				x.Advice = fmt.Sprintf(`bring the host back, or start the copy with "ddocker start --from-backup %s"`, b.Name)
			}
			found = append(found, x)
		}
		for _, x := range limit(found) {
			x.Host = h.Name
			all = append(all, x)
		}
	}
	return all
}
