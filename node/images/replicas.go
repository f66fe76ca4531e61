package images

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
	"ddocker/machine/disk"
	"ddocker/machine/image"
	"ddocker/protocol"
)

const (
	copyEvery = 5 * time.Second
	// watchEvery is how often the target of a copy is checked.
	watchEvery = 2 * time.Second
)

// shortfall is an image that too few live hosts have.
type shortfall struct {
	Replica                // without a target
	lacks   int            // copies
	targets []*ledger.Node // the open hosts without the image, by name; their disks may be full
}

func (s shortfall) to(target string) Replica {
	s.Target = target
	return s.Replica
}

// findShortfalls returns the images that a node should copy, the unused ones last. Of the live hosts that have an image, the
// host with the lowest ID acts.
func findShortfalls(l *ledger.Ledger, node string, alive func(node string) bool, c *copies) []shortfall {
	wanted, self := min(l.Settings().ImageReplicas, l.NodeCount()), l.Node(node)
	if self == nil {
		return nil
	}
	scarce := slices.DeleteFunc(l.Images(), func(i *ledger.Image) bool {
		return !self.HasImage(i.ID) || l.HasCopies(i.ID, wanted, alive) || l.ImageNames(i.ID)[0] != i.Name
	})
	if len(scarce) == 0 {
		return nil
	}
	live, placed := slices.DeleteFunc(l.Nodes(), func(m *ledger.Node) bool { return !alive(m.Node) }), l.Placed(node)
	found := map[disk.Purpose][]shortfall{}
	for _, i := range scarce {
		on := liveHolders(l, i.ID, alive)
		targets := slices.DeleteFunc(slices.Clone(live), func(m *ledger.Node) bool { return slices.Contains(on, m.Node) || m.Unschedulable() != "" })
		if len(on) > 0 && on[0] == node && len(targets) > 0 {
			r := Replica{ID: i.ID, Name: i.Name, Purpose: c.purposeOf(l, i.ID, placed)}
			found[r.Purpose] = append(found[r.Purpose], shortfall{r, wanted - len(on), targets})
		}
	}
	return append(found[disk.ForReplica], found[disk.ForUnused]...)
}

func liveHolders(l *ledger.Ledger, id string, alive func(node string) bool) []string {
	return slices.DeleteFunc(l.ImageHolders(id), func(node string) bool { return !alive(node) })
}

// PlanCopy returns a copy that this node should start, if there is one. It asks the live host that lacks the fewest bytes of
// the image, except hosts that are full or must not be asked yet. Copies that are under way count.
func PlanCopy(l *ledger.Ledger, node string, alive func(node string) bool, c *copies) (Replica, bool) {
	for _, s := range findShortfalls(l, node, alive, c) {
		targets := slices.DeleteFunc(s.targets, func(m *ledger.Node) bool { return m.DiskShortage() != "" || c.putOff(s.to(m.Node)) })
		if len(targets) == 0 || c.coming(s.ID) >= s.lacks {
			continue
		}
		missing := l.Missing(s.ID)
		best := slices.MinFunc(targets, func(a, b *ledger.Node) int { return cmp.Compare(missing(a.Node), missing(b.Node)) })
		return s.to(best.Node), true
	}
	return Replica{}, false
}

// noteNoSpace records that a target has no room for a copy, and so for no larger copy with that purpose.
func (n *Images) noteNoSpace(r Replica, shortage protocol.DiskShortage) {
	refused := []Replica{r}
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		if shortage != protocol.ShortOfSpace { // a larger image may have fewer files
			return
		}
		size := l.Missing(r.ID)(r.Target)
		for _, s := range findShortfalls(l, n.Cfg.ID, n.Cfg.Peers.Alive, n.copies) {
			if s.Purpose == r.Purpose && l.Missing(s.ID)(r.Target) >= size {
				refused = append(refused, s.to(r.Target))
			}
		}
	})
	n.copies.refuse(refused)
}

// ListUncopied returns the names of this host's images that lack a copy because no other host has room for it.
func (n *Images) ListUncopied() map[disk.Purpose][]string {
	names := map[disk.Purpose][]string{}
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, s := range findShortfalls(l, n.Cfg.ID, n.Cfg.Peers.Alive, n.copies) {
			mayHaveRoom := func(m *ledger.Node) bool {
				return m.DiskShortage() == "" && !n.copies.wasRefused(s.to(m.Node), refusalLife)
			}
			if !slices.ContainsFunc(s.targets, mayHaveRoom) {
				names[s.Purpose] = append(names[s.Purpose], s.Name)
			}
		}
	})
	return names
}

// wakeCopyLoop makes CopyLoop look for missing copies. It never blocks.
func (n *Images) wakeCopyLoop() {
	select {
	case n.copying <- struct{}{}:
	default:
	}
}

// CopyLoop makes copies until as many live hosts have each named image as the cluster wants. When
// ctx ends, it returns after the copies that it started have ended.
func (n *Images) CopyLoop(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	c, ended := n.copies, make(chan Replica, copiesAtOnce)
	for ctx.Err() == nil {
		for r, found := n.nextCopy(c); found; r, found = n.nextCopy(c) {
			c.Begin(r)
			running.Go(func() {
				n.makeCopy(ctx, r)
				ended <- r
			})
		}
		timer := time.NewTimer(clock.Until(copyEvery))
		select {
		case <-timer.C:
		case <-n.copying:
		case r := <-ended:
			c.End(r)
		case <-ctx.Done():
		}
		timer.Stop()
	}
}

// nextCopy returns a copy to start now, if there is one.
func (n *Images) nextCopy(c *copies) (r Replica, found bool) {
	if len(c.open) < copiesAtOnce {
		n.Cfg.Log.View(func(l *ledger.Ledger) { r, found = PlanCopy(l, n.Cfg.ID, n.Cfg.Peers.Alive, c) })
	}
	return r, found
}

// makeCopy asks the target to bring the image, and waits until this replica of the ledger shows the
// copy. It gives up when the target cannot take it any more: a hung engine would never answer.
func (n *Images) makeCopy(ctx context.Context, r Replica) {
	var watching sync.WaitGroup
	defer watching.Wait()
	making, giveUp := context.WithCancelCause(ctx)
	defer giveUp(nil)
	watching.Go(func() {
		for clock.Sleep(making, watchEvery) {
			if err := n.useless(r.Target); err != nil {
				giveUp(err)
			}
		}
	})
	err := n.Cfg.Peers.Bring(making, r.Target, r.ID, r.Name, r.Purpose)
	if full, ok := errors.AsType[*image.NoSpaceError](err); ok {
		n.noteNoSpace(r, full.Shortage) // doctor reports it
		return
	}
	if err == nil {
		err = n.Cfg.Log.Read(making)
	}
	if err != nil && making.Err() != nil {
		err = context.Cause(making)
	}
	if err != nil && ctx.Err() == nil {
		n.Log.Warn("image not copied to another host yet", "name", r.Name, "image", ledger.Short(r.ID), "node", r.Target, "err", err)
	}
}

// useless returns why a host cannot take a copy now, or nil if it can.
func (n *Images) useless(target string) (err error) {
	alive := n.Cfg.Peers.Alive(target)
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		if m := l.Node(target); !alive {
			err = fmt.Errorf("host %s does not answer: see \"ddocker nodes\"", nodeName(l, target))
		} else if m != nil && m.Unschedulable() != "" {
			err = fmt.Errorf("host %s is %s", m.Name, m.Unschedulable())
		}
	})
	return err
}
