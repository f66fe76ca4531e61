package cluster_test

import (
	"net/http"
	"testing"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// Two hosts can both have compared the settings before either change is in the log.
func TestTheLogRefusesTheSecondOfTwoChangesOfTheSameSettings(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		seen := ledger.See(w.Hosts[1].Replica, (*ledger.Ledger).Settings)
		path := protocol.PathSettings + "?" + protocol.QueryReplaces + "=" + protocol.SettingsDigest(seen.Format())
		w.Hosts[0].Want(http.StatusOK, "", wire.Post, path, `{"visibility": "own"}`)

		second := seen
		second.StartPort = 26000
		_, _, err := w.Hosts[1].Replica.Propose(w.Context(), ledger.Command{Configure: &second, IfSettings: seen.Fingerprint()})
		if !wire.IsRefused(err, ledger.Conflict) {
			t.Errorf("the second change got %v", err)
		}
		w.Hosts[1].Want(http.StatusOK, `"Visibility":"own"`, wire.Get, protocol.PathSettings, "")
	})
}
