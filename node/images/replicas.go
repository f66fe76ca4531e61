package images

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
)

const (
	copyEvery = 5 * time.Second
	// watchEvery is how often the target of a copy is checked.
	watchEvery = 2 * time.Second
)

// PlanCopy returns a copy that this node should start, if there is one. Of the live hosts that have
// an image, the one with the lowest ID acts. It asks the live host that lacks the fewest bytes of
// it, except hosts that must not be asked yet. Copies that are under way count.
func PlanCopy(l *ledger.Ledger, node string, alive func(node string) bool, c *copies) (Replica, bool) {
	wanted, self := l.Settings().ImageReplicas, l.Node(node)
	if self == nil {
		return Replica{}, false
	}
	for _, i := range l.Images() {
		if !self.HasImage(i.ID) || l.HasCopies(i.ID, wanted, alive) {
			continue
		}
		live := slices.DeleteFunc(l.Nodes(), func(m *ledger.Node) bool { return !alive(m.Node) })
		on := slices.DeleteFunc(l.ImageHolders(i.ID), func(m string) bool { return !alive(m) })
		if len(on) == 0 || on[0] != node || len(on)+c.coming(i.ID) >= min(wanted, len(live)) {
			continue
		}
		var targets []Replica // by name
		for _, m := range live {
			r := Replica{i.ID, i.Name, m.Node}
			if !slices.Contains(on, m.Node) && m.Unschedulable() == "" && !c.putOff(r) {
				targets = append(targets, r)
			}
		}
		if len(targets) == 0 {
			continue
		}
		missing := l.Missing(i.ID) // once for all targets, because it looks at all images
		return slices.MinFunc(targets, func(a, b Replica) int { return cmp.Compare(missing(a.Target), missing(b.Target)) }), true
	}
	return Replica{}, false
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
	c, ended := NewCopies(), make(chan Replica, copiesAtOnce)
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
	err := n.Cfg.Peers.Bring(making, r.Target, r.ID, r.Name)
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
