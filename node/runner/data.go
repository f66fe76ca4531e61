package runner

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"ddocker/consensus/ledger"
	"ddocker/machine/dataset"
	"ddocker/machine/disk"
	"ddocker/machine/engine"
	"ddocker/node/create"
	"ddocker/node/host"
)

// A user's start fetches its datasets before it takes the runner's turn or a grant. A dispatched container never waits for them
// with its grant: it goes back to the queue.

// provideData returns when this host has whole copies of the datasets of a container that a user starts. A stop in the meantime wins.
func (n *Runners) provideData(ctx context.Context, container string) error {
	p := n.resolvePlacement(container)
	if p == nil || len(p.Data) == 0 || p.Node != n.Cfg.ID || p.Waits() {
		return nil
	}
	r := n.use(p.ID)
	defer n.leave(r)
	stops := n.recall(r).StopsAsked
	for _, m := range p.Data {
		d := n.dataset(m.ID)
		switch {
		case d == nil:
			return n.checkDataExists(p)
		case d.IsPending():
			return &ledger.Refusal{Code: ledger.Full, Prospect: ledger.Later, Message: fmt.Sprintf(
				`container %s cannot start before a job has made dataset %s: see "ddocker dataset ls"`, p.Name, m.Ref())}
		case n.Creator.Datasets.Check(ctx, m.ID) == nil:
			continue
		}
		if err := n.Creator.Datasets.Provide(ctx, m.ID, disk.ForImage); err != nil {
			refusal := &ledger.Refusal{Code: ledger.Conflict, Message: fmt.Sprintf("container %s cannot start: %v", p.Name, err)}
			if errors.Is(err, dataset.ErrNoSpace) { // "start --move" then looks for another host
				refusal.Code, refusal.Prospect = ledger.Full, ledger.Unfit
			}
			return refusal
		}
	}
	if n.recall(r).StopsAsked != stops {
		return n.refuseStopped(p)
	}
	return nil
}

func (n *Runners) dataset(id string) *ledger.Dataset {
	return ledger.See(n.Cfg.Log, func(l *ledger.Ledger) *ledger.Dataset { return l.Dataset(id) })
}

func (n *Runners) checkDataExists(p *ledger.Placement) error {
	if refusal := ledger.See(n.Cfg.Log, func(l *ledger.Ledger) *ledger.Refusal { return l.CheckDataExists(p) }); refusal != nil {
		return refusal
	}
	return nil
}

// readyData checks and links the datasets of a container that is about to start. Its grant keeps them from eviction.
func (n *Runners) readyData(p *ledger.Placement) error {
	if err := n.checkDataExists(p); err != nil {
		return err
	}
	links := create.DataLinksOf(p)
	for _, m := range p.Data {
		err := n.Creator.Datasets.Check(n.Life, m.ID)
		if err == nil {
			err = n.Creator.DataLinks.Connect(n.Life, links[m.Target])
		}
		if err != nil {
			return host.Busy("container %s cannot start until host %s has fetched dataset %s again: %v", p.Name, n.Cfg.Name, m.Ref(), err)
		}
	}
	return nil
}

// relabelData lets a container read its datasets under SELinux.
func (n *Runners) relabelData(p *ledger.Placement, has *engine.Details) error {
	for _, m := range p.Data {
		if err := n.Cfg.Datasets.Relabel(n.Life, m.ID, has.MountLabel); err != nil {
			return fmt.Errorf("prepare dataset %s on host %s: %w", m.Ref(), n.Cfg.Name, err)
		}
	}
	return nil
}

// hasLostData reports whether a copy has been found damaged, which may have happened between its check and the engine's start.
func (n *Runners) hasLostData(p *ledger.Placement) bool {
	return ledger.See(n.Cfg.Log, func(l *ledger.Ledger) bool { return len(l.DataToFetch(p.Data, n.Cfg.ID)) > 0 })
}

// hasOtherData reports whether a container must be recreated to get its datasets: its job has got a newer version, a mount has got or
// lost its scratch layer, it was enlisted, or the engine's directory has moved.
func (n *Runners) hasOtherData(p *ledger.Placement, has *engine.Details) (bool, error) {
	sources, err := n.Creator.DataBinds(p)
	return len(sources) > 0 && !maps.Equal(sources, has.Data), err
}

// mayHaveOtherData is hasOtherData for a start that cannot recreate the container. It is true if that is unknown.
func (n *Runners) mayHaveOtherData(p *ledger.Placement) bool {
	if len(p.Data) == 0 {
		return false
	}
	has, err := n.Cfg.Engine.Details(n.Life, p.Container)
	if err != nil {
		return true
	}
	differs, err := n.hasOtherData(p, &has)
	return !has.Running && (differs || err != nil)
}

// hasFailedOnOldBind reports whether the engine could not start a container that binds a dataset in the engine's former
// directory. Engines word that failure differently. P may be nil.
func (n *Runners) hasFailedOnOldBind(p *ledger.Placement, has *engine.Details) bool {
	if p == nil || p.Stopped || has.Failure == "" {
		return false
	}
	present, _ := n.Creator.DataBinds(p) // after an error, the next reconciliation looks again
	for target, source := range present {
		if old := has.Data[target]; old != "" && filepath.Dir(old) != filepath.Dir(source) {
			return true
		}
	}
	return false
}

// runsOnLoan reports whether plain docker has started a running container while a dataset was an empty directory. P may be nil.
func (n *Runners) runsOnLoan(ctx context.Context, p *ledger.Placement) bool {
	return p.Rests() && slices.ContainsFunc(p.Data, func(m ledger.DataMount) bool {
		dir, err := n.Cfg.Datasets.Dir(ctx, m.ID)
		if err != nil {
			return false
		}
		_, err = os.Stat(dir)
		return errors.Is(err, os.ErrNotExist)
	})
}

// listStrayData returns the datasets that a stray was made with.
func listStrayData(l *ledger.Ledger, has *engine.Details) (mounts []ledger.DataMount) {
	for _, target := range slices.Sorted(maps.Keys(has.Data)) {
		link, _ := engine.ParseDataLink(has.Data[target])
		unknown := &ledger.Dataset{ID: link.Version, Name: ledger.Short(link.Version)}
		m := cmp.Or(l.Dataset(link.Version), unknown).MountAt(target)
		m.Scratch = link.IsScratch()
		mounts = append(mounts, m)
	}
	return mounts
}
