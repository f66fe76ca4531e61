package containers

import (
	"fmt"
	"net/http"
	"net/url"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// The copy of a container that no host shows may be all that is left of its files. Only a request that says so removes it.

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
		wire.Fail(w, http.StatusConflict, `container %s is lost and has a backup: %s. Until all hosts are upgraded, removing the container would also delete the backup: `+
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
