package containers

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// The copy of a container that no host shows may be all that is left of its files. Only a request that says so removes it.

// listBackups answers with the caller's backups, also those of lost and removed containers.
func (a *Containers) listBackups(w http.ResponseWriter, c *fleet.Call) {
	a.ReadSoon(c.Context())
	list, who := []protocol.ListedBackup{}, a.Who(c)
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		add := func(p *ledger.Placement, state protocol.BackupState) {
			if who.Admin() || p.Owner == who.Name {
				list = append(list, protocol.ListedBackup{Name: p.Name, ID: p.Container, Owner: p.Owner, State: state, Done: p.IsDoneJob(), Backup: *describeBackup(l, p)})
			}
		}
		for _, p := range l.BackedUp() {
			if a.Hosts.Answers(p.Node) {
				add(p, protocol.BackupPresent)
			} else {
				add(p, protocol.BackupUnreachable)
			}
		}
		for _, lost := range l.LastCopies() {
			if lost.Quiet {
				add(&lost.Placement, protocol.BackupRemoved)
			} else {
				add(&lost.Placement, protocol.BackupLost)
			}
		}
	})
	slices.SortStableFunc(list, func(x, y protocol.ListedBackup) int { return cmp.Compare(x.Name, y.Name) })
	wire.Reply(w, http.StatusOK, list)
}

// forgetLost takes the lost container of a call off the lists. Its copy stays; "force" is no consent, because compose always
// sends it.
func (a *Containers) forgetLost(w http.ResponseWriter, c *fleet.Call) {
	var ref, restore string
	var keeps bool
	if lost := a.FindLost(c); lost != nil {
		a.Cfg.Log.View(func(l *ledger.Ledger) {
			ref, restore, keeps = l.CopyRef(&lost.Placement), l.AdviseRestore(&lost.Placement), l.KeepsLastCopies()
		})
	}
	if restore != "" && !keeps {
		wire.Fail(w, http.StatusConflict, `container %s is lost and has a backup: %s. Its removal would delete that copy until all hosts have the newest ddocker: `+
			`see "ddocker nodes". To delete both, run "ddocker backup %s off --force"`, ref, restore, ref)
		return
	}
	if !a.ProposeOrReply(w, c, ledger.Command{Forget: &ledger.Forget{Placement: c.Lost}}) {
		return
	}
	if restore != "" {
		w.Header().Set(protocol.HeaderWarning, url.PathEscape(fmt.Sprintf(`the backup of %s stays: %s, and "ddocker backup %[1]s off --force" deletes it`, ref, restore)))
	}
	w.WriteHeader(http.StatusNoContent)
}

// endBackup ends a backup, and removes its copy.
func (a *Containers) endBackup(w http.ResponseWriter, c *fleet.Call) {
	p, ok := a.findBackedUp(w, c)
	if !ok {
		return
	}
	var ref, restore string
	var isLost, lacksVolume, keeps bool
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		ref, restore = l.CopyRef(p), l.AdviseRestore(p)
		isLost, lacksVolume, keeps = l.Placement(p.ID) == nil, l.HasLastCopyOfVolume(p), l.KeepsLastCopies()
	})
	mayBeLast := restore != "" && !p.IsReviving() && (isLost || lacksVolume || !a.isShown(c.Context(), p))
	if mayBeLast && !wire.ParseBool(c.URL.Query().Get("force")) {
		wire.FailWith(w, &wire.StatusError{Status: http.StatusConflict, Kind: protocol.KindLastCopy, Message: fmt.Sprintf(
			`the backup of %s may have the last copy of its files, because no host shows them all: %s, and "ddocker backup %s off --force" deletes it for good`, ref, restore, ref)})
		return
	}
	command := ledger.Command{SetBackup: &ledger.SetBackup{Placement: p.ID, Off: true}}
	if isLost { // below level 16 the container goes off the lists, too
		command = ledger.Command{Forget: &ledger.Forget{Placement: p.ID, Backup: keeps}}
	}
	if a.ProposeOrReply(w, c, command) {
		w.WriteHeader(http.StatusNoContent)
	}
}

// isShown reports whether a placement's host answers, and has its files.
func (a *Containers) isShown(ctx context.Context, p *ledger.Placement) bool {
	node, container := p.Node, p.Container
	if p.HasReached(ledger.MigrationSwitched) && !p.IsMade() {
		node, container = p.Migration.Other.Node, p.Migration.Other.Container
	}
	_, err := a.Hosts.Get(ctx, node, "/containers/"+container+"/json", nil)
	return err == nil
}

// addVolumeBackup adds to the refusal of a create the backup of a volume whose host does not answer.
func (a *Containers) addVolumeBackup(err error, volumes []string) error {
	refusal := ledger.RefusalIn(err)
	if refusal == nil {
		return err
	}
	for _, name := range volumes {
		var home, advice string
		a.Cfg.Log.View(func(l *ledger.Ledger) {
			if advice = l.AdviseVolumeRestore(name); advice != "" {
				home = l.Object(ledger.Volume, name).Home
			}
		})
		if advice != "" && !a.Hosts.Answers(home) {
			return refusal.Between("", advice)
		}
	}
	return err
}

// checkLostVolumes refuses the start of a container, which may have no placement, if only its copy has one of its volumes.
// The engine would just say that there is no such volume.
func (a *Containers) checkLostVolumes(p *ledger.Placement) (err error) {
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		if !l.HasLastCopyOfVolume(p) {
			return
		}
		for _, name := range p.Volumes {
			if refusal := l.VolumeMissing(name, p.Owner); refusal != nil {
				err = refusal
			}
		}
	})
	return err
}
