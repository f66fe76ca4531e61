package datasets

import (
	"context"
	"errors"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/machine/dataset"
	"ddocker/machine/engine"
)

// spareLife is how long after the agent's end its list of spare copies is trusted.
const spareLife = time.Hour

// PrepareLeave asks the other holders of this host's versions for their copies, since they do not answer after a leave.
// Without force it refuses if a version has no other copy.
func (n *Datasets) PrepareLeave(ctx context.Context, force bool) error {
	confirmed := map[string][]string{}
	var last []string
	for id, d := range ledger.See(n.Cfg.Log, (*ledger.Ledger).DatasetRecords) {
		if d.StateOn(n.Cfg.ID) == ledger.NoCopy {
			continue
		}
		confirmed[id] = n.confirmOthers(ctx, d)
		if !d.Removed && len(confirmed[id]) == 0 {
			last = append(last, d.Ref().String())
		}
	}
	if refusal := ledger.RefuseLastDatasets(n.Cfg.Name, last); refusal != nil && !force {
		return refusal
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.confirmed = confirmed
	return nil
}

// listDispensable returns the IDs of the copies that a node may delete when its agent has ended for good.
func listDispensable(l *ledger.Ledger, self string, confirmed map[string][]string, isUp func(node string) bool) (ids []string) {
	if gone := l.GoneNode(self); gone != nil && gone.Left {
		for _, id := range slices.Sorted(maps.Keys(confirmed)) {
			// Of two hosts that leave together, the second finds that the first no longer counts.
			if d := l.Dataset(id); d == nil || slices.ContainsFunc(confirmed[id], d.IsOn) {
				ids = append(ids, id)
			}
		}
		return ids
	}
	// All hosts may be dismantled together, so a holder relies only on those before it.
	for _, d := range l.DatasetsOn(self) {
		before := slices.DeleteFunc(l.LastingCopies(d), func(node string) bool { return node >= self || !isUp(node) })
		if d.Removed || len(before) >= ledger.DatasetCopies {
			ids = append(ids, d.ID)
		}
	}
	return ids
}

// noteSpare saves the list for [DeleteSpare]. The ledger on the disk cannot tell which holders are dead.
func (n *Datasets) noteSpare(isUp func(node string) bool) {
	n.mu.Lock()
	confirmed := n.confirmed
	n.mu.Unlock()
	next := notes{Unknown: readNotes(n.Cfg.DatasetsFile).Unknown}
	n.Cfg.Log.View(func(l *ledger.Ledger) { next.Spare = listDispensable(l, n.Cfg.ID, confirmed, isUp) })
	if len(next.Spare) > 0 {
		next.Stopped = time.Now()
	}
	n.warn(context.Background(), "cannot note the spare copies of datasets", next.save(n.Cfg.DatasetsFile))
}

// DeleteSpare deletes the copies that an agent has just noted as spare at its end, unless a container mounts them. It returns a
// sentence about the copies that stay, or "".
func DeleteSpare(ctx context.Context, store *dataset.Store, e *engine.Engine, notesFile string) (string, error) {
	uses, err := findUses(ctx, e)
	if err != nil {
		return "", err
	}
	noted := readNotes(notesFile)
	isRecent := time.Since(noted.Stopped).Abs() < spareLife
	err = store.Sweep(ctx, 0)
	for _, id := range noted.Spare {
		if isRecent && uses[id] == unused {
			err = errors.Join(err, store.Remove(ctx, id))
		}
	}
	return describeKept(ctx, store, func(string) bool { return true }), err
}

// WarnOfLeave returns a sentence about the copies that would stay after a leave, or "".
func (n *Datasets) WarnOfLeave(ctx context.Context) string {
	uses := sync.OnceValue(func() map[string]use {
		found, _ := findUses(ctx, n.Cfg.Engine) // a silent engine has its own warning
		return found
	})
	return describeKept(ctx, n.store, func(id string) bool {
		d := n.find(id)
		return uses()[id] != unused || d == nil || len(n.liveOthers(d.Nodes)) == 0
	})
}

func describeKept(ctx context.Context, store *dataset.Store, stays func(id string) bool) string {
	copies, _ := store.List(ctx) // what cannot be listed stays without a word
	var places []string
	for _, c := range copies {
		dir, err := store.Dir(ctx, c.ID)
		switch {
		case err != nil, !stays(c.ID):
		case c.IsDamaged: // its files are set aside
			places = append(places, c.Name+" (damaged) below "+filepath.Dir(filepath.Dir(dir)))
		default:
			places = append(places, c.Name+" in "+dir)
		}
	}
	if len(places) == 0 {
		return ""
	}
	slices.Sort(places)
	return "these datasets stay on this host, because containers mount them or they may be the last copies: " + strings.Join(places, ", ")
}
