package datasets

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/docker/go-units"

	"ddocker/consensus/copyplan"
	"ddocker/consensus/ledger"
	"ddocker/internal/durable"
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
		return m != nil && !m.IsLeaving()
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
func listSpareAfterStop(hosts copyplan.Hosts, self string) (ids []string) {
	wasJustUp := func(node string) bool { // the other agents may have stopped a moment earlier
		hasJustStopped := hosts.SilentSince != nil && hosts.SilentFor(node) < time.Minute
		return hosts.Serves(node) || hasJustStopped
	}

	for _, d := range hosts.Ledger.DatasetsOn(self) {
		before := slices.DeleteFunc(hosts.PlanDataset(d).Counting, func(node string) bool { return node >= self || !wasJustUp(node) })
		if d.Removed || len(before) >= ledger.DatasetCopies {
			ids = append(ids, d.ID)
		}
	}
	return ids
}

// spareNote is the content of [host.Config.DatasetsFile]. The ledger on the disk cannot tell which holders are dead.
type spareNote struct {
	Spare   []string  `json:"spare"` // IDs of versions
	Stopped time.Time `json:"stopped"`
}

// noteSpare saves a list for [DeleteSpare].
func (n *Datasets) noteSpare(list func(*ledger.Ledger) []string) {
	os.Remove(n.Cfg.DatasetsFile) // first, because the disk may be too full for a new list
	if spare := ledger.See(n.Cfg.Log, list); len(spare) > 0 {
		text, _ := json.Marshal(spareNote{spare, time.Now()})
		n.warn(context.Background(), "cannot note the spare copies of datasets", durable.Write(n.Cfg.DatasetsFile, text))
	}
}

// DeleteSpare deletes the copies that an agent has just noted as spare at its end, unless a container mounts them, and the
// scratch layers on which no container runs. It returns a sentence about the copies that stay, or "".
func DeleteSpare(ctx context.Context, store *dataset.Store, e *engine.Engine, notesFile string) (string, error) {
	uses, err := findUses(ctx, e, usedByStopped)
	if err != nil {
		return "", err
	}
	var noted spareNote
	text, _ := os.ReadFile(notesFile) // without the note, all copies stay
	isRecent := json.Unmarshal(text, &noted) == nil && time.Since(noted.Stopped).Abs() < spareLife
	err = errors.Join(store.Sweep(ctx, 0), deleteIdleLayers(ctx, dataset.NewLinks(store), e))
	for _, id := range noted.Spare {
		if isRecent && uses[id] == unused {
			err = errors.Join(err, store.Remove(ctx, id))
		}
	}
	return describeKept(ctx, store, func(string) bool { return true }), err
}

func deleteIdleLayers(ctx context.Context, links *dataset.Links, e *engine.Engine) error {
	idle, err := links.ListIdle(ctx, e, "")
	for _, link := range idle {
		err = errors.Join(err, links.DropLayer(ctx, link))
	}
	return errors.Join(err, links.DeleteDropped(ctx))
}

// WarnOfLeave returns a sentence about the copies that would stay after a leave, or "".
func (n *Datasets) WarnOfLeave(ctx context.Context) string {
	uses := sync.OnceValue(func() map[string]use {
		found, _ := findUses(ctx, n.Cfg.Engine, usedByStopped) // a silent engine has its own warning
		return found
	})
	return describeKept(ctx, n.store, func(id string) bool {
		d := n.find(id)
		return uses()[id] != unused || d == nil || len(n.liveOthers(d.Nodes)) == 0
	})
}

func describeKept(ctx context.Context, store *dataset.Store, stays func(id string) bool) string {
	copies, _ := store.List(ctx) // what cannot be listed stays without a word
	places := describeCopies(ctx, store, slices.DeleteFunc(copies, func(c dataset.Copy) bool { return !stays(c.ID) }))
	if len(places) == 0 {
		return ""
	}
	if more := len(places) - maxPlaces; more > 0 {
		places = append(places[:maxPlaces], fmt.Sprintf("and %d more beside them, whose names are in their version.json", more))
	}
	return "these datasets stay on this host, because containers mount them or they may be the last copies: " + strings.Join(places, ", ")
}

// describeCopies returns the name, size and directory of each copy, sorted.
func describeCopies(ctx context.Context, store *dataset.Store, copies []dataset.Copy) (places []string) {
	for _, c := range copies {
		dir, _ := store.Dir(ctx, c.ID) // the store has just listed it
		size := units.HumanSize(float64(c.Content.Bytes))
		if c.IsDamaged { // its files are set aside
			size, dir = size+", damaged", filepath.Dir(filepath.Dir(dir))
		}
		places = append(places, fmt.Sprintf("%s (%s) in %s", c.Name, size, dir))
	}
	slices.Sort(places)
	return places
}
