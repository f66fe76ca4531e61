package fleet

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

// announceTimeout limits how long a removal waits for a leader.
const announceTimeout = 3 * time.Second

// AnnounceRemoval precedes the removal of a container or volume, with the key of [ledger.Belonging]. If the thing is another
// user's, that user gets a notice, and a container's backup stays. The caller must call withdraw if the removal is refused.
// Without a leader, only what is another user's and has a backup is refused.
func (a *Fleet) AnnounceRemoval(c *Call, kind ledger.Kind, key string) (withdraw func(), err error) {
	by, nothing := a.Who(c).Name, func() {}
	d := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) *ledger.Deletion {
		p := cmp.Or(l.Placement(key), &ledger.Placement{})
		isOwn := p.Owner == by || p.AutoRemove && p.Account == by // the latter is the caller's copy for "ddocker debug"
		if kind == ledger.Network || kind == ledger.KindContainer && isOwn {
			return nil
		}
		return l.DescribeDeletion(kind, key)
	})
	if d == nil {
		return nothing, nil
	}
	propose := func(withdraw bool) error {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(c.Context()), announceTimeout)
		defer cancel()
		_, err := a.Decide(ctx, ledger.Command{Announce: &ledger.Announce{Kind: kind, Key: key, By: by, Withdraw: withdraw}})
		return err
	}
	switch err := propose(false); {
	case err == nil:
		return func() { propose(true) }, nil // after an error it expires
	case d.Owner != by && d.Stage != "":
		return nothing, fmt.Errorf("%s %s of %s was not removed, because the cluster has not confirmed that its backup stays: %w", kind, d.Name, d.Owner, err)
	}
	return nothing, nil
}

// WhileAnnounced is [Fleet.AnnounceRemoval] around the part of a verb that removes one thing. It withdraws the announcement if
// the removal is refused or had nothing to do.
func (a *Fleet) WhileAnnounced(c *Call, kind ledger.Kind, key string, remove func() error) error {
	withdraw, err := a.AnnounceRemoval(c, kind, key)
	if err != nil {
		return err
	}
	err = remove()
	c.Audit.mu.Lock()
	status := c.Audit.entry.Status
	c.Audit.mu.Unlock()
	if err != nil {
		status = wire.StatusFor(err)
	}

	// After other errors of servers, the removal may still be under way.
	_, isRefusal := errors.AsType[*wire.StatusError](err)
	isHostAway := isRefusal && status == http.StatusServiceUnavailable
	if status/100 == 4 || status == http.StatusNotModified || isHostAway {
		withdraw()
	}
	return err
}
