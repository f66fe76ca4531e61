package moves

import (
	"net/http"
	"slices"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// findBackedUp is the [fleet.Route.Find] of backups. A name may also mean a removed container that has left a backup, even if
// a newer container has that name.
func (a *Moves) findBackedUp(c *fleet.Call) (ledger.Record, error) {
	a.ReadSoon(c.Context())
	listed, err := a.FindListed(c)
	earlier := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) []ledger.Record { return l.LastCopiesNamed(c.Ref) })
	isPresent, owner := listed.Is(ledger.Present), c.Caller.Name
	if isPresent && c.Caller.Manages(listed.Owner()) {
		if !a.meansEarlier(c, listed.Target) {
			return listed, nil
		}
		owner = listed.Owner()
		if p := listed.Placement; p != nil && c.Row.Path == protocol.PathRestoreContainer { // a repeated restore must not replace what it has restored
			earlier = slices.DeleteFunc(earlier, func(r ledger.Record) bool { return p.Migrated != nil || r.Since.After(p.Created) })
		}
	}
	if at := slices.IndexFunc(earlier, func(r ledger.Record) bool { return r.Owner() == owner }); at >= 0 {
		return earlier[at], nil
	}
	if !isPresent && c.Caller.Admin() && len(earlier) > 0 {
		return earlier[0], nil
	}
	return listed, err
}

// meansEarlier reports whether a request passes over a container, for the backup of an earlier container of its name.
func (a *Moves) meansEarlier(c *fleet.Call, t ledger.Target) bool {
	p := t.Placement
	if c.Row.Path != protocol.PathRestoreContainer {
		hasBackup := p != nil && p.Backup != nil
		return !hasBackup && c.Method != wire.Post
	}
	needsOwnCopy := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool {
		if l.CopyOf(p) == nil {
			return false
		}
		return p.IsRestoring() || !a.Hosts.Answers(t.Node) || l.NeedsVolumeRestore(p)
	})
	return !needsOwnCopy && wire.ParseBool(c.URL.Query().Get(protocol.QueryEarlier))
}

// requireManaged returns the placement of a container, or the refusal of a backup if there is none.
func requireManaged(t ledger.Record) (*ledger.Placement, error) {
	if t.Placement == nil {
		return nil, wire.Refusef(http.StatusConflict, `container %s was created outside the cluster, so it cannot be backed up: "ddocker commit" saves its own files, and "ddocker volume backup" its volumes`, t.Name)
	}
	return t.Placement, nil
}
