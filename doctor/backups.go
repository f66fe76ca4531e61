package doctor

import (
	"fmt"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// copyPatience is how late a copy may be without a complaint. A keeper makes one copy at a time.
const copyPatience = time.Hour

const copyClock = "2006-01-02 15:04 UTC"

// BackupFault is a backup that does not protect its container or volume as it should.
type BackupFault struct {
	Kind        ledger.Kind
	Name, Owner string
	Failure     *ledger.BackupFailure // nil if it is only late
	Copied      time.Time             // zero if there is no copy
	// Inconsistent says that the copies are on time, but inconsistent. Copied is then the time of the last consistent one.
	Inconsistent bool
	Done         bool // the container is a job that has succeeded
	// Away is the volume whose move has suspended a container's backup, or "".
	Away string
}

// FindBackupFaults returns the backups that fail, are late, are suspended or stay inconsistent, by the nodes that have the originals.
func FindBackupFaults(l *ledger.Ledger, now time.Time) map[string][]BackupFault {
	faults := map[string][]BackupFault{}
	called := l.AdminVolumeNames()
	for _, s := range l.Subjects() {
		b, is := s.BackupRecord(), s.Thing()
		if b == nil || b.IsTurnedOff() {
			continue
		}
		p, isContainer := s.(*ledger.Placement)
		fault, late := BackupFault{Kind: is.Kind, Name: is.Name, Owner: is.Owner, Failure: b.Failure, Done: isContainer && p.IsDoneJob()}, false
		if !isContainer {
			fault.Name = string(called.Of(is.Key))
		}
		if c := l.CopyOf(s); c != nil {
			fault.Copied = c.At
			late = now.Sub(c.At) > max(b.Every, 2*c.Took)+2*c.Took+copyPatience && !l.CopiesAway(p, c)
		} else if l.IsBackupDue(s, now) {
			late = now.Sub(s.BackupBegan()) > copyPatience
		}
		if !late && fault.Failure == nil {
			fault.Copied, fault.Inconsistent = staysInconsistent(l, s, now)
		}
		if o := l.SuspendedBy(p); o != nil {
			fault.Away = string(called.Of(o.Name))
		}
		if late || fault.Failure != nil || fault.Inconsistent || fault.Away != "" {
			faults[s.Holder()] = append(faults[s.Holder()], fault)
		}
	}
	return faults
}

// staysInconsistent reports whether a backup has gone a whole period without a consistent copy, and returns the time of the last one.
func staysInconsistent(l *ledger.Ledger, s ledger.Subject, now time.Time) (last time.Time, stays bool) {
	if c := l.CopyOf(s); c == nil || c.Consistency != protocol.Inconsistent {
		return time.Time{}, false
	}
	sound, _ := l.ChooseCopy(s, true) // the refusal says that there is none
	if sound == nil {
		return time.Time{}, now.Sub(s.BackupBegan()) > copyPatience
	}
	return sound.At, now.Sub(sound.At) > s.Copying().Every+copyPatience
}

func (b BackupFault) title() string {
	return withOwner(ledger.Belonging{Kind: b.Kind, Name: b.Name}.Title(), b.Owner)
}

// describeInconsistent returns a note, because a database that never stops writing would keep a complaint for good.
func describeInconsistent(b BackupFault) complaint {
	has := "is inconsistent"
	if !b.Copied.IsZero() {
		has = "was last consistent at " + b.Copied.UTC().Format(copyClock)
	}
	return complaint{
		Problem: fmt.Sprintf("the backup of %s %s: its files change while they are copied", b.title(), has),
		Advice:  fmt.Sprintf(`its owner can run "%s %s now" while the container writes nothing, or add --pause`, ledger.BackupCommand(b.Kind), b.Name),
		Note:    true,
	}
}

// describeSuspended returns a note, because a volume that follows its owner's next container is no fault.
func describeSuspended(b BackupFault) complaint {
	return complaint{
		Problem: fmt.Sprintf("%s gets no new backups, because its volume %s has moved to another host", b.title(), b.Away),
		Advice:  fmt.Sprintf(`start the container, or back up the volume with "ddocker volume backup %s 24h"`, b.Away),
		Note:    true,
	}
}

func faultyBackups(c *Cluster) (all []complaint) {
	for _, h := range c.Hosts {
		var found, notes []complaint
		for _, b := range h.Backups {
			if b.Away != "" {
				notes = append(notes, describeSuspended(b))
				continue
			}
			if b.Inconsistent {
				notes = append(notes, describeInconsistent(b))
				continue
			}
			has, state := "there is no complete backup yet", "is overdue"
			if !b.Copied.IsZero() {
				has = "the latest backup is from " + b.Copied.UTC().Format(copyClock)
			}
			if b.Failure != nil {
				state = "has been failing since " + b.Failure.Since.UTC().Format(copyClock)
			}
			x := complaint{
				Problem: fmt.Sprintf("the backup of %s %s, and %s", b.title(), state, has),
				Advice:  fmt.Sprintf(`run "%s %s now" to try again and see why it fails`, ledger.BackupCommand(b.Kind), b.Name),
			}
			if b.Failure != nil {
				x.Problem += ": " + b.Failure.Why
			}
			switch {
			case h.Alive || b.Copied.IsZero():
			case b.Kind == ledger.Volume:
				x.Advice = fmt.Sprintf(`bring the host back, or restore the backup with "ddocker volume restore %s"`, b.Name)
			case b.Done:
				x.Advice = fmt.Sprintf(`bring the host back, or read the job's results with "ddocker cp --from-backup %s:PATH ."`, b.Name)
			default:
				x.Advice = fmt.Sprintf(`bring the host back, or restore the backup with "ddocker start --from-backup %s"`, b.Name)
			}
			found = append(found, x)
		}
		for _, x := range append(limit(found), limit(notes)...) {
			x.Host = h.Name
			all = append(all, x)
		}
	}
	return all
}
