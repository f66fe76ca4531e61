package agent

import (
	"net/http"
	"net/url"
	"path"
	"slices"
	"time"

	"ddocker/protocol"
)

// In a schedule of volumes, one user restores at most one point, and may then go back to the kept volumes.

// savedPoint has the records that a restore point and all later ones must have.
type savedPoint struct {
	number  uint64
	records []string
}

// restoreState is what the owner of a volume knows of its restore.
type restoreState struct {
	// restored says that a restore was sent, and not refused. The new volume must begin with restoredFiles.
	restored      bool
	restoredFiles map[string]string
	givenUp       []string // containers, as the offers have named them
	// A host that has applied the log up to chosenAt knows what the name means.
	means    meaning
	chosenAt uint64
}

// meaning says to which lineage the last acknowledged restore has given a volume's name.
type meaning uint8

const (
	meansAny meaning = iota // there was no restore, or the last request has no answer
	meansRestored
	meansFirst
)

// isReplaced reports whether the container should have followed the name to another lineage. The caller must hold the lock.
func (at *mounted) isReplaced() bool {
	return at.isByName && at.means != meansAny && (at.line == at.lines[0]) != (at.means == meansFirst)
}

// listOnReplaced returns the containers that run on a volume whose name has passed on.
func (d *depot) listOnReplaced() (wrong []string) {
	d.change(func() {
		for _, l := range d.lodgers {
			if run := l.lastVisit(); run != nil && run.isOpen() && slices.ContainsFunc(run.mounts, (*mounted).isReplaced) {
				wrong = append(wrong, l.name+" runs on a volume that was replaced")
			}
		}
	})
	return wrong
}

// makePoint asks for a backup up to three times, and returns the number of its point, or 0.
func (u *volumeUser) makePoint(v *stash) (point uint64) {
	for try := 0; try < 3 && point == 0; try++ {
		point = u.askBackup(v, false)
		time.Sleep(100 * time.Millisecond)
	}
	return point
}

// rollBack restores a volume that is well, half of the time to a point that is not the newest.
func (u *volumeUser) rollBack(v *stash) {
	if own := u.listStashes(); len(own) > 1 { // they are then restored together
		u.leave(own[1]) // so that it can follow
		u.run(terms{}, own...)
		u.askBackup(own[1], false)
	}
	at := protocol.At{Point: u.makePoint(v), Latest: true} // the latest, if no point was acknowledged
	if u.rng.IntN(2) == 0 {
		u.backUp(v)
	}
	if kept := u.restore(u.machines, 3*time.Second, url.Values{"name": {v.name}, protocol.QueryAt: {at.String()}}); kept != "" {
		u.count("volumes rolled back")
		u.goBack(kept, between(u.rng, 0, 0.5))
	}
}

// rescue backs a volume up, lets a mishap befall its host, restores the copy, and uses it.
func (u *volumeUser) rescue(v *stash, f *fault) {
	u.makePoint(v)
	homes := u.depot.findHomes(v.name)
	if len(homes) == 0 {
		return
	}
	u.note(-1, "%s: %s of %s, for %v", f.Kind, homes[0].host.name, v.name, f.Down)
	u.strike(f, nil, homes[0].host, nil)
	isBack := time.Now().Add(f.Down)
	others := slices.DeleteFunc(slices.Clone(u.machines), func(m *simHost) bool { return m == homes[0].host })
	kept := u.restore(others, f.Down, url.Values{"name": {v.name}})
	if u.run(terms{}, v); kept != "" {
		u.goBack(kept, time.Until(isBack))
	}
}

// goBack gives a kept volume its name back after a while, half of the time.
func (u *volumeUser) goBack(kept string, after time.Duration) {
	if u.rng.IntN(2) == 0 {
		if time.Sleep(after); u.restore(u.machines, 3*time.Second, url.Values{"name": {kept}}) != "" {
			u.count("kept volumes that got their name back")
		}
	}
}

// restore repeats "volume restore" for some time while that is refused. It returns the name of a replaced volume, or "".
func (u *volumeUser) restore(hosts []*simHost, patience time.Duration, query url.Values) (kept string) {
	route := protocol.PathVolumeRestores + "?" + query.Encode()
	for got, end := answerNo, time.Now().Add(patience); got == answerNo && time.Now().Before(end); {
		by, offer := oneOf(u.rng, hosts...), protocol.VolumeRestore{}
		if u.requestAt(by, patience, http.MethodGet, route, nil, &offer) == answerYes && len(offer.Volumes) > 0 {
			got = u.accept(by, route, &offer, query.Has(protocol.QueryAt))
		}
		if got == answerYes {
			return offer.Volumes[0].Kept
		}
		time.Sleep(500 * time.Millisecond)
	}
	return ""
}

// accept carries out the offer of a restore, and notes what it promises. The answer replaces the offer.
func (u *volumeUser) accept(by *simHost, route string, offer *protocol.VolumeRestore, namesPoint bool) answer {
	u.judgePoints()
	before, means := map[*stash]restoreState{}, meansFirst
	u.change(func() {
		for _, part := range offer.Volumes {
			v := u.depot.findStash(part.Name)
			before[v] = v.restoreState
			v.restored, v.means, v.givenUp = true, meansAny, slices.Concat(v.givenUp, offer.GivenUp)
			if part.From == "" {
				means, v.restoredFiles = meansRestored, u.depot.listPromised(v, part.Copy.Point, namesPoint)
			}
		}
	})
	got := u.requestAt(by, 10*time.Second, http.MethodPost, route+"&plan="+offer.Plan, nil, offer)
	u.change(func() {
		for v, was := range before {
			if a := by.inside(); got == answerYes && a != nil {
				v.means, v.chosenAt = means, a.Log.Applied()
			} else if got == answerNo {
				v.restoreState = was
			}
		}
	})
	if got == answerYes && len(before) > 1 {
		u.count("restores of several volumes")
	}
	return got
}

// listPromised returns the files of a volume's restore point, with the records that were written before. A point that the user
// has not named must be no older than the first acknowledged one: it may be that old, since later ones may be inconsistent.
// The caller must hold the lock.
func (d *depot) listPromised(v *stash, point uint64, isNamed bool) map[string]string {
	files := map[string]string{}
	for id, seen := range d.points {
		if id.number == point && d.findStash(seen.subject) == v {
			for name, text := range seen.files {
				files[path.Base(name)] = text
			}
		}
	}
	for i, saved := range v.saved {
		if saved.number <= point || i == 0 && !isNamed {
			for _, record := range saved.records {
				files[record] = record
			}
		}
	}
	return files
}
