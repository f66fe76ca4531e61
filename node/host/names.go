package host

import (
	"context"
	"strings"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
)

// AsideName is the old container's name in the meantime.
func AsideName(p *ledger.Placement, container string) string {
	return ledger.Short(container) + "." + p.Name
}

// isAsideName reports whether a container has an [AsideName].
func isAsideName(container, name string) bool {
	rest, hasID := strings.CutPrefix(name, ledger.Short(container))
	return hasID && strings.HasPrefix(rest, ".")
}

// NameWithHost returns the name of a container or volume of this host whose own name has gone to its successor.
func (n *Host) NameWithHost(name string) string {
	return ledger.NameWithHost(name, n.Cfg.Name)
}

// SpareName returns the name of a container that comes back and finds its name taken.
func SpareName(name, container string) string { return name + "-" + ledger.Short(container) }

// freeNamePatience is how long the create of a member waits for its name. After that, the engine refuses it.
const freeNamePatience = 30 * time.Second

// AwaitFreeName returns when no container of a job's earlier run has the placement's name in this engine. The runner of that
// container renames it, but may be late, as on a host that has just come back.
func (n *Host) AwaitFreeName(p *ledger.Placement) {
	if p.Job == nil {
		return
	}
	hasName := func(other *ledger.Placement) bool {
		return other.FormerName == p.Name && other.Archive == nil && other.ID != p.ID
	}
	isTaken := func(l *ledger.Ledger) bool { return len(l.SelectOn(n.Cfg.ID, hasName)) > 0 }

	ctx, cancel := context.WithTimeout(n.Life, freeNamePatience)
	defer cancel()
	for ledger.See(n.Cfg.Log, isTaken) && clock.Sleep(ctx, 50*time.Millisecond) {
	}
}
