package containers

import (
	"strings"

	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

// adviceProjectName is the way out if another user has a compose project of the same name.
const adviceProjectName = `the name of a compose project is unique in the cluster, so choose another one with "docker compose -p NAME"`

// checkProject keeps an administrator's compose project out of another user's that has the same name. An administrator may use
// every network and volume, so the new service would join that user's network and write into that user's database.
func (r *orderReader) checkProject() error {
	c, project := r.call, r.sent.Labels[wire.LabelProject]
	if !c.Caller.Admin() || !c.IsFromCompose() {
		return nil
	}

	check := func(kind ledger.Kind, name, key string) error {
		owner := r.api.OwnerOfObject(kind, key)
		if owner == "" || owner == c.Caller.Name || !strings.HasPrefix(name, project+"_") {
			return nil
		}
		return wire.Forbidden("%s %s belongs to %s: %s", kind, name, owner, adviceProjectName)
	}
	for _, name := range r.spec.Networks() {
		if err := check(ledger.Network, name, name); err != nil {
			return err
		}
	}
	for _, m := range r.sentMounts {
		if err := check(ledger.Volume, m.Source, r.api.FindVolume(c, ledger.VolumeName(m.Source))); err != nil {
			return err
		}
	}
	return nil
}
