package datasets

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"os"
	"slices"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
	"ddocker/internal/durable"
	"ddocker/machine/dataset"
	"ddocker/machine/disk"
	"ddocker/node/host"
)

const (
	// draftLife is how long an interrupted upload or copy can be resumed.
	draftLife = 24 * time.Hour
	// unknownHours is how long a copy stays that the ledger does not know. A restored snapshot may still claim it.
	unknownHours = 30 * 24
	// Each copy is read once in verifyEvery. In each hour, no further copy is begun after verifyBudget.
	verifyEvery  = 7 * 24 * time.Hour
	verifyBudget = 3 * time.Minute
)

// notes is the content of [host.Config.DatasetsFile]. Without that file, copies only stay longer.
type notes struct {
	// Unknown has, by ID, for how many hours of the agent's work the ledger has not known a copy. No clock can shorten that.
	Unknown map[string]int `json:"unknown,omitempty"`
	// Spare has the IDs of the copies that the cluster could do without when the agent stopped.
	Spare   []string  `json:"spare,omitempty"`
	Stopped time.Time `json:"stopped,omitzero"`
}

func readNotes(file string) (read notes) {
	if text, err := os.ReadFile(file); err != nil || json.Unmarshal(text, &read) != nil {
		return notes{}
	}
	return read
}

func (s notes) save(file string) error {
	if host.Equal(s, readNotes(file)) {
		return nil
	}
	text, err := json.Marshal(s)
	if err != nil {
		return err
	}
	return durable.Write(file, text)
}

func (n *Datasets) upkeepLoop(ctx context.Context) {
	n.checkAll(ctx)
	failed := map[string]time.Time{}
	for clock.Sleep(ctx, time.Hour) {
		copies, err := n.store.List(ctx)
		if err != nil {
			n.Log.Debug("datasets not listed", "err", err)
			continue
		}
		n.warn(ctx, "cannot delete abandoned uploads of datasets", n.store.Sweep(ctx, draftLife))
		if len(copies) > 0 && n.ReadLedger() == nil {
			n.warn(ctx, "cannot delete unknown copies of datasets", n.expireUnknown(ctx, copies))
			n.verifyOldest(ctx, copies, failed)
		}
	}
}

// checkAll finds what has happened to the copies without the agent. It also spares a container the slow first check.
func (n *Datasets) checkAll(ctx context.Context) {
	if !clock.Sleep(ctx, host.ObserveEvery) { // the replica catches up first
		return
	}
	for _, d := range ledger.See(n.Cfg.Log, func(l *ledger.Ledger) []*ledger.Dataset { return l.DatasetsOn(n.Cfg.ID) }) {
		n.Check(ctx, d.ID) // it reports what it finds
	}
}

// ageUnknown adds an hour to the ages of the copies that the ledger does not know, and returns those that may be deleted.
// A copy goes early if a known copy here has the same files, as after a create that was repeated.
func ageUnknown(l *ledger.Ledger, copies []dataset.Copy, before map[string]int) (ages map[string]int, expired []string) {
	ages = map[string]int{}
	isKept := map[string]bool{} // by digest
	for _, c := range copies {
		if d := l.Dataset(c.ID); d == nil || d.IsPending() {
			ages[c.ID] = before[c.ID] + 1
		} else if !c.IsDamaged {
			isKept[c.Content.Digest] = true
		}
	}
	for _, c := range copies {
		if age := ages[c.ID]; age > unknownHours || age > 1 && isKept[c.Content.Digest] {
			expired = append(expired, c.ID)
		}
	}
	return ages, expired
}

func (n *Datasets) expireUnknown(ctx context.Context, copies []dataset.Copy) error {
	ages := readNotes(n.Cfg.DatasetsFile).Unknown
	var expired []string
	n.Cfg.Log.View(func(l *ledger.Ledger) { ages, expired = ageUnknown(l, copies, ages) })
	for _, c := range copies {
		if ages[c.ID]%24 == 1 {
			n.Log.Warn(`the cluster does not know a dataset on this host: it is deleted unless a snapshot that has it is restored`,
				"dataset", c.Name, "id", c.ID, "days_left", max(0, unknownHours-ages[c.ID]+1)/24)
		}
	}
	if err := (notes{Unknown: ages}).save(n.Cfg.DatasetsFile); err != nil || len(expired) == 0 {
		return err
	}
	uses, err := findUses(ctx, n.Cfg.Engine)
	for _, id := range expired {
		if err != nil || uses[id] != unused || n.tryLock(id) != nil {
			continue
		}
		if d := n.find(id); d == nil || d.IsPending() {
			err = n.store.Remove(ctx, id)
		}
		n.unlock(id)
	}
	return err
}

// verifyOldest reads the copies that are due, and damaged ones, whose files an administrator may have put back. Failed has the
// recent failures by ID, which would otherwise be first every time.
func (n *Datasets) verifyOldest(ctx context.Context, copies []dataset.Copy, failed map[string]time.Time) {
	maps.DeleteFunc(failed, func(_ string, at time.Time) bool { return time.Since(at) >= 24*time.Hour })
	slices.SortFunc(copies, func(a, b dataset.Copy) int { return a.Verified.Compare(b.Verified) })
	began := time.Now()
	for _, c := range copies {
		isDue := c.IsDamaged || time.Since(c.Verified).Abs() >= verifyEvery
		if !isDue || !failed[c.ID].IsZero() || time.Since(began) >= verifyBudget {
			continue
		}
		if err := n.verify(ctx, c.ID); err != nil {
			n.Log.Debug("copy of a dataset not verified", "dataset", c.Name, "id", c.ID, "err", err)
			failed[c.ID] = time.Now()
		}
	}
}

// verify reads a copy. The store remembers the result, and the next reconciliation reports it.
func (n *Datasets) verify(ctx context.Context, id string) error {
	d := n.find(id)
	state := d.StateOn(n.Cfg.ID)
	if state == ledger.NoCopy {
		return nil
	}
	ctx, cancel := n.while(ctx, func() bool { return n.find(id).StateOn(n.Cfg.ID) == state }) // a deletion or repair would wait
	defer cancel()
	err := n.store.Verify(ctx, versionOf(d))
	if errors.Is(err, dataset.ErrDamaged) {
		n.startFetch(d, disk.ForFiles) // also if all other copies are damaged
	}
	return err
}
