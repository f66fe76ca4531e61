package containers

import (
	"context"

	"ddocker/consensus/ledger"
)

// isMaintenance reports whether a create looks like "run --rm -v data:/data busybox rm ...": see [ledger.Reserve.Maintenance].
func isMaintenance(r *ledger.Reserve, hasMounts bool) bool {
	return hasMounts && r.AutoRemove && !r.Wait && !r.Request.WantsGPUs()
}

// untieFromFullDisk lets volumes follow an order that would otherwise be queued on a host with a full disk. That host's engine
// may not even create the container.
func (a *Containers) untieFromFullDisk(ctx context.Context, o *Order) {
	isTied := func(l *ledger.Ledger) bool {
		home, _, _ := l.RequiredHome(&o.Reserve)
		return l.HasFullDisk(home)
	}
	for o.Reserve.Wait && ledger.See(a.Cfg.Log, isTied) {
		if !a.letFollow(ctx, o) {
			return
		}
	}
}
