package host

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"ddocker/consensus/ledger"
)

// ProposeRegister registers this node in the ledger, and returns when this replica shows it.
func (n *Host) ProposeRegister(ctx context.Context, now ledger.Register) error {
	_, index, err := n.Cfg.Log.Propose(ctx, ledger.Command{Register: &now})
	if refusal := ledger.RefusalIn(err); refusal != nil {
		n.Log.Error("this node takes no containers", "err", refusal)
		return refusal
	}
	if err != nil {
		return fmt.Errorf("register this node: %w", err)
	}
	return n.Cfg.Log.Wait(ctx, index)
}

// CloseToNew tells the cluster to place no containers here, and why.
func (n *Host) CloseToNew(ctx context.Context, why string) {
	if err := n.AmendObservation(ctx, func(o *ledger.Observe) { o.Unschedulable = why }); err != nil {
		n.Log.Warn("could not tell the cluster that this node takes no containers", "why", why, "err", err)
	}
}

// AmendObservation changes the ledger's observation of this machine. The first call in a life of the agent
// reads the ledger, because this replica may still show an old observation. As long as the ledger
// has no observation at all, Amend can only make the node unschedulable.
func (n *Host) AmendObservation(ctx context.Context, change func(*ledger.Observe)) error {
	if err := n.Reporting.Acquire(ctx); err != nil {
		return err
	}
	defer n.Reporting.Release()
	if err := n.ReadLedgerOnce(ctx); err != nil {
		return fmt.Errorf("read the cluster state: %w", err)
	}
	var now ledger.Observe
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		if m := l.Node(n.Cfg.ID); m != nil {
			now = m.Observed
		}
	})
	first := now.Node == ""
	now.Node = n.Cfg.ID
	change(&now)
	if first && now.Unschedulable == "" {
		return nil // the first observation must be complete: until then, nothing is placed here
	}
	return n.ProposeObservation(ctx, now)
}

// CorrectUnmanaged is AmendObservation after a request has changed an unmanaged container. A reconciliation may have listed
// the container before. Its report must not free the GPUs of a started container, or bring a removed container back.
func (n *Host) CorrectUnmanaged(ctx context.Context, container string, change func(*ledger.Observe)) error {
	n.Mu.Lock()
	n.corrections[container] = change
	n.Mu.Unlock()

	defer n.Kick()
	return n.AmendObservation(ctx, change)
}

// ForgetCorrections is called before a reconciliation lists the containers.
func (n *Host) ForgetCorrections() {
	n.Mu.Lock()
	defer n.Mu.Unlock()
	clear(n.corrections)
}

// ApplyCorrections adds what requests have changed since that list. The caller must hold Reporting.
func (n *Host) ApplyCorrections(o *ledger.Observe) {
	n.Mu.Lock()
	defer n.Mu.Unlock()
	for _, change := range n.corrections {
		change(o)
	}
}

// ProposeObservation sends the observation to the ledger, unless that already has it. It is called with
// Telling held.
func (n *Host) ProposeObservation(ctx context.Context, now ledger.Observe) error {
	known := false
	var ending []*ledger.Image
	n.Cfg.Log.View(func(l *ledger.Ledger) { known, ending = knows(l, now), namesGone(l, now) })
	if known {
		return nil
	}
	if err := n.reportInParts(ctx, now); err != nil {
		return fmt.Errorf("report the state of this machine: %w", err)
	}
	for _, i := range ending {
		if n.ClusterImageID(i.Name) != i.ID {
			n.Log.Warn("the last copy of an image was removed from its host: its name is gone from the cluster", "name", i.Name, "image", ledger.Short(i.ID))
		}
	}
	return nil
}

// namesGone returns the cluster's names of the images that the node had and does not have now. If a
// node had the last copy, the cluster drops the names.
func namesGone(l *ledger.Ledger, now ledger.Observe) (names []*ledger.Image) {
	m := l.Node(now.Node)
	if m == nil {
		return nil
	}
	for _, h := range m.Observed.Images {
		if ledger.FindHolding(now.Images, h.ID) == nil {
			for _, name := range l.ImageNames(h.ID) {
				names = append(names, l.Image(name))
			}
		}
	}
	return names
}

// knows reports whether the observation contains nothing new for the ledger. How far the node had
// read the log is new only if that completes a removal of a name.
func knows(l *ledger.Ledger, now ledger.Observe) bool {
	m := l.Node(now.Node)
	if m == nil {
		return false
	}
	for _, r := range l.Removals(now.Node) {
		h := ledger.FindHolding(now.Images, r.ID)
		if r.Index <= now.Seen && (h == nil || !slices.Contains(h.Names, r.Name)) {
			return false
		}
	}
	now.Seen = m.Observed.Seen
	return Equal(m.Observed, now)
}

// Equal reports whether two values are the same in the log, where an empty list is the same as
// none.
func Equal[T any](a, b T) bool {
	left, errLeft := json.Marshal(a)
	right, errRight := json.Marshal(b)
	return errLeft == nil && errRight == nil && bytes.Equal(left, right)
}

// ReleaseBusy releases a placement, and returns a refusal which says why another place may be needed.
// The placement must be released first, because it holds the container's name.
func (n *Host) ReleaseBusy(placement, format string, args ...any) error {
	return n.ReleaseWith(placement, Busy(format, args...))
}

// ReleaseWith is ReleaseBusy with a refusal that is made already.
func (n *Host) ReleaseWith(placement string, why error) error {
	if err := n.Release(placement); err != nil && n.Life.Err() != nil { // both errors only say that
		return fmt.Errorf("host %s is shutting down, and the reservation there is not released yet: try again in a moment", n.Cfg.Name)
	} else if err != nil {
		return fmt.Errorf("%w, and the reservation on %s is not released yet: try again in a moment (%s)", err, n.Cfg.Name, why.Error())
	}
	return why
}

// Release ends a placement. If that fails, Reconcile does it later.
func (n *Host) Release(placement string) error {
	ctx, cancel := context.WithTimeout(n.Life, ProposeTimeout)
	defer cancel()
	_, index, err := n.Cfg.Log.Propose(ctx, ledger.Command{Release: &ledger.Release{Placement: placement, Node: n.Cfg.ID}})
	if err = ledger.ExceptRefusal(err); err == nil {
		err = n.Cfg.Log.Wait(ctx, index)
	}
	if err != nil {
		n.Log.Warn("a container's resources are not released yet", "placement", placement, "err", err)
	}
	return err
}

// ClusterImageID returns the ID of the image that has the name in the cluster, or "" if none has.
func (n *Host) ClusterImageID(name string) (id string) {
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		if i := l.Image(name); i != nil {
			id = i.ID
		}
	})
	return id
}

// MountsElsewhere returns where other hosts have network file systems.
func (n *Host) MountsElsewhere() (paths []string) {
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, other := range l.Nodes() {
			for _, m := range other.Observed.Mounts {
				if other.Node != n.Cfg.ID {
					paths = append(paths, m.Path)
				}
			}
		}
	})
	slices.Sort(paths)
	return slices.Compact(paths)
}

// maxRefs is how many things of a kind one Miss or Adopt names, so that it fits into an entry of the log.
const maxRefs = 256

// TakeRefs removes at most maxRefs items from the start of the list, and returns them.
func TakeRefs[T any](list *[]T) (part []T) {
	at := min(maxRefs, len(*list))
	part, *list = (*list)[:at], (*list)[at:]
	return part
}

// Notify gives users the notices of [ledger.Ledger.DraftReport]. After a failure, the caller's next look drafts them again.
func (n *Host) Notify(impacts []ledger.Impact) {
	if len(impacts) == 0 {
		return
	}
	if _, err := n.Record(ledger.Command{Notify: &ledger.Notify{}, Impacts: impacts}); err != nil {
		n.Log.Debug("owners not notified yet", "err", err)
	}
}
