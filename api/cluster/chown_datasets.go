package cluster

import (
	"cmp"
	"net/http"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// datasetKeys returns the key of the dataset [OWNER/]NAME. A name alone means the user's dataset, if there is one.
func (a *Cluster) datasetKeys(c *fleet.Call, user, text string) (keys []string, err error) {
	ref, err := protocol.ParseDatasetRef(text)
	if err != nil {
		return nil, wire.Invalid("%s", err)
	}
	if ref.Version != 0 {
		ref.Version = 0
		return nil, wire.Invalid("all versions of a dataset have one owner: write %s without a version", ref)
	}

	d := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) *ledger.Dataset {
		return ledger.NewestVersion(l.FindVersions(user, ledger.Admin, ref))
	})
	if d == nil {
		return nil, cmp.Or(a.RefuseDataset(c, ref, http.StatusNotFound), wire.Refusef(http.StatusNotFound, "No such dataset: %s", ref))
	}
	if refusal := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) *ledger.Refusal { return l.CheckUnmistakable(user, ref, d) }); refusal != nil {
		return nil, refusal
	}
	return []string{d.Key()}, nil
}
