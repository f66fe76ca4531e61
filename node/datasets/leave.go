package datasets

import (
	"context"
	"errors"
	"fmt"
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

// maxPlaces bounds the directories in one sentence.
const maxPlaces = 5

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

// NoteLeft notes the copies as spare that other hosts have confirmed. It is called after Run, if this host has left by itself.
func (n *Datasets) NoteLeft() {
	n.mu.Lock()
	confirmed := n.confirmed
	n.mu.Unlock()
	n.noteSpare(func(l *ledger.Ledger) []string { return listSpareAfterLeave(l, n.Cfg.ID, confirmed) })
}

// listSpareAfterLeave returns the IDs of the copies that a node may delete after its leave. Its replica may lack the removal, but
// must show the drain with which the leave began. Then the second of two hosts that leave together knows of the first.
func listSpareAfterLeave(l *ledger.Ledger, self string, confirmed map[string][]string) (ids []string) {
	stays := func(node string) bool {
		m := l.Node(node)
		return m != nil && !strings.HasSuffix(m.Drained, ledger.LeaveSuffix)
	}
	if stays(self) {
		return nil
	}
	for _, id := range slices.Sorted(maps.Keys(confirmed)) {
		d := l.Dataset(id)
		if d == nil || slices.ContainsFunc(confirmed[id], func(node string) bool { return d.IsOn(node) && stays(node) }) {
			ids = append(ids, id)
		}
	}
	return ids
}

// listSpareAfterStop returns the IDs of the copies that a node may delete if it is dismantled. All hosts may be dismantled
// together, so a holder relies only on those before it.
func listSpareAfterStop(l *ledger.Ledger, self string, isUp func(node string) bool) (ids []string) {
	for _, d := range l.DatasetsOn(self) {
		before := slices.DeleteFunc(l.LastingCopies(d), func(node string) bool { return node >= self || !isUp(node) })
		if d.Removed || len(before) >= ledger.DatasetCopies {
			ids = append(ids, d.ID)
		}
	}
	return ids
}

// noteSpare saves the list for [DeleteSpare]. The ledger on the disk cannot tell which holders are dead.
func (n *Datasets) noteSpare(list func(*ledger.Ledger) []string) {
	next := notes{Unknown: readNotes(n.Cfg.DatasetsFile).Unknown, Spare: ledger.See(n.Cfg.Log, list)}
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
	if more := len(places) - maxPlaces; more > 0 {
		places = append(places[:maxPlaces], fmt.Sprintf("and %d more beside them, whose names are in their version.json", more))
	}
	return "these datasets stay on this host, because containers mount them or they may be the last copies: " + strings.Join(places, ", ")
}
