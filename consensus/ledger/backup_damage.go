package ledger

import (
	"fmt"
	"slices"

	"ddocker/protocol"
	"ddocker/protocol/advice"
)

// FindSoundPoint returns the newest restore point of a subject that has files and no known damage, if possible a consistent one,
// or nil. Damaged are stages whose damage the ledger may not know yet.
func (l *Ledger) FindSoundPoint(s Subject, damaged []string) (sound *Copy) {
	isDamaged := func(p Point) bool { return p.Copy.Loss != "" || slices.Contains(damaged, p.Copy.Stage) }
	for _, c := range l.PointsOf(s) {
		parts := slices.Concat([]Point{{Copy: c}}, l.GroupAt(s, c), l.NamedPoints(s, c))
		switch {
		case c.Empty, slices.ContainsFunc(parts, isDamaged):
		case c.Consistency != protocol.Inconsistent:
			return c
		case sound == nil:
			sound = c
		}
	}
	return sound
}

// AdviseAfterDamage says what a user can do whose restore of the point in a stage has met damage. Name is what the user calls the
// point's container or volume, and damaged is as for [Ledger.FindSoundPoint].
func (l *Ledger) AdviseAfterDamage(stage, name string, damaged []string) string {
	for s := range l.SubjectsOrLost() {
		chosen := s.BackupRecord().inStage(stage)
		if chosen == nil {
			continue
		}

		restore, read := advice.Restore(name), advice.ReadBackup(name)
		if s.Thing().Kind == Volume {
			restore, read = advice.RestoreVolume(name), advice.ReadVolumeBackup(name)
		}
		salvage := fmt.Sprintf("%s reads the sound files of the damaged point", read.At(chosen.Index))
		if sound := l.FindSoundPoint(s, damaged); sound != nil {
			return fmt.Sprintf("%s restores %s, which has no known damage, and %s", restore.At(sound.Index), sound.Title(), salvage)
		}
		return "there is no sound point, but " + salvage
	}
	return `see "ddocker doctor"`
}
