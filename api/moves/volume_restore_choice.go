package moves

import (
	"slices"

	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/protocol/advice"
)

// findMeant returns the volume whose points a restore means. That may be a removed volume whose name a new one has taken, as after
// "compose down -v" and "compose up".
func (p *restorePlan) findMeant(named backedUpVolume) backedUpVolume {
	// An ID means just that backup.
	if named.isByID || named.IsLeft() {
		return named
	}
	// A volume that is well is replaced only by an earlier one, unless the user has chosen a point.
	mayUseOwn := p.namesPoint() || !p.isWell(named.Object)

	return ledger.See(p.a.Cfg.Log, func(l *ledger.Ledger) backedUpVolume {
		candidates := l.EarlierVolumes(named.Object)
		if !p.namesPoint() { // a repeated restore must not replace what it has restored
			candidates = slices.DeleteFunc(candidates, func(v ledger.VolumeRecord) bool { return !v.Since.After(named.Naming.At) })
		}
		if mayUseOwn {
			candidates = slices.Insert(candidates, 0, named.VolumeRecord)
		}

		for _, v := range candidates {
			points, _ := l.MatchPoints(v.Object, named.name, p.at)
			isWanted := func(c *ledger.Copy) bool { return !c.Empty || p.at.Point != 0 }
			if slices.ContainsFunc(points, isWanted) {
				return backedUpVolume{VolumeRecord: v, name: named.name}
			}
		}
		return named
	})
}

// checkEmptied names the points with the files of those volumes that the restore would leave empty. If all would be, the user must
// choose a point.
func (p *restorePlan) checkEmptied(l *ledger.Ledger, v backedUpVolume, group []ledger.Point) error {
	hasFiles := slices.ContainsFunc(group, func(part ledger.Point) bool { return !part.Copy.Empty })
	canChoose := !p.namesPoint() && p.call.Row.Path != protocol.PathVolumeRestore // the offer of that route has no choice of points
	restore := advice.RestoreVolume(v.name)

	for _, part := range group {
		switch last := l.LastWithFiles(part.Of, part.Copy); {
		case last == nil:
		case canChoose && !hasFiles:
			return conflict("choose a restore point, because volume %s has become empty: %s restores its files from %s, and %s the empty volume",
				l.LastName(part.Of), restore.At(last.Index), last.Title(), restore.At(part.Copy.Index))
		default:
			p.note("Volume %s is empty in point %d: %s restores its earlier files.", l.LastName(part.Of), part.Copy.Index, restore.At(last.Index))
		}
	}
	return nil
}
