package cluster_test

import (
	"net/http"
	"strings"
	"testing"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/settings"
)

// withTwins gives both hosts an unmanaged volume and network called old, with the host's name in a label.
func withTwins(t *testing.T, play func(w *apitest.World, n1, n2 *apitest.Host)) {
	withUsers(t, func(w *apitest.World, n1, n2 *apitest.Host) {
		for name, h := range map[string]*apitest.Host{"n1": n1, "n2": n2} {
			body := []byte(`{"Name":"old","Labels":{"of":"` + name + `"}}`)
			h.Docker.CreateVolume(w.Context(), body)
			h.Docker.CreateNetwork(w.Context(), body)
		}
		play(w, n1, n2)
	})
}

func TestOneNameOnTwoHostsIsListedAndReachedBeforeAndAfterAChown(t *testing.T) {
	withTwins(t, func(w *apitest.World, n1, n2 *apitest.Host) {
		for _, kind := range []string{"volume", "network"} {
			path := "/" + kind + "s"
			for _, owner := range []string{"", "bob"} {
				w.WantWords(n1.Ask(wire.Get, path, "").Body, `"Node":"n1","Owner":"`+owner+`"`, `"Node":"n2","Owner":""`)
				n2.Want(http.StatusOK, `"of":"n1"`, wire.Get, path+"/n1/old", "")
				n1.Want(http.StatusOK, `"of":"n2"`, wire.Get, path+"/n2/old", "")
				n1.Want(http.StatusBadRequest, "n1/old or n2/old", wire.Del, path+"/old", "")
				chown(w, http.StatusBadRequest, "n1/old or n2/old", "to=bob&names=old&kind="+kind)
				chown(w, http.StatusOK, "", "to=bob&names=n1/old&kind="+kind)
			}
			chown(w, http.StatusConflict, "needs another name", "to=carol&names=n2/old&kind="+kind)
			n1.Want(http.StatusNoContent, "", wire.Del, path+"/n2/old", "")
			n1.Want(http.StatusNotFound, "n2/old", wire.Del, path+"/n2/old", "")
			n2.Want(http.StatusOK, `"of":"n1"`, wire.Get, path+"/old", "")
		}
	})
}

func TestAnOwnerHasNoRightToANamesake(t *testing.T) {
	withTwins(t, func(w *apitest.World, n1, n2 *apitest.Host) {
		chown(w, http.StatusOK, "", "to=bob&kind=volume&names=n1/old")
		w.As("bob", ledger.Member)
		apitest.WantList(t, "the volumes that bob may take for his", n2.Volumes(), "old")
		n2.Want(http.StatusForbidden, "no user", wire.Del, "/volumes/n2/old", "")
		n2.Want(http.StatusForbidden, "no user", wire.Post, "/containers/create", apitest.BodyWithVolume("n2/old"))
		w.As("alice", ledger.Admin)
		w.SetVisibility(settings.VisibleOwn)
		w.As("bob", ledger.Member)
		apitest.WantList(t, "bob's volumes", n2.Volumes(), "old")
		n2.Want(http.StatusNotFound, "n2/old", wire.Get, "/volumes/n2/old", "")
		n2.Want(http.StatusNoContent, "", wire.Del, "/volumes/old", "")
		w.As("alice", ledger.Admin)
		n1.Want(http.StatusOK, `"of":"n2"`, wire.Get, "/volumes/old", "")
	})
}

func TestACreateChoosesAmongThingsOfOneName(t *testing.T) {
	withTwins(t, func(w *apitest.World, n1, n2 *apitest.Host) {
		for name, fields := range map[string]string{
			"by-volume":  `"HostConfig":{"Binds":["n2/old:/d"]}`,
			"by-network": `"HostConfig":{"NetworkMode":"n2/old"}`,
			"by-host":    `"HostConfig":{"Binds":["old:/d"]},"Labels":{"ddocker.node":"n2"}`,
		} {
			n1.Create(name, `{"Image":"busybox",`+fields+`}`)
			if node := w.Placement(name).Node; node != n2.ID {
				t.Errorf("%s is on %s", name, node)
			}
		}
		n1.Want(http.StatusCreated, "gets n1/old", wire.Post, "/containers/create?name=bare", apitest.BodyWithVolume("old"))
		n1.Want(http.StatusBadRequest, "no such volume", wire.Post, "/containers/create", apitest.BodyWithVolume("n2/new"))
		n1.Want(http.StatusBadRequest, "both", wire.Post, "/containers/create", `{"Image":"busybox","HostConfig":{"Binds":["n1/old:/a","n2/old:/b"]}}`)
		if got := n1.Want(http.StatusOK, "by-volume", wire.Get, `/containers/json?all=1&filters={"volume":["n2/old"]}`, ""); strings.Contains(got.Body, "bare") {
			t.Errorf("the users of n2/old are %s", got.Body)
		}
		for _, other := range []string{`"node":["n1"]`, `"network":["n1/bridge"]`} {
			got := n1.Want(http.StatusOK, "", wire.Get, `/containers/json?all=1&filters={"volume":["n2/old"],`+other+`}`, "")
			if len(apitest.Read[[]wire.Row](w, got)) > 0 {
				t.Errorf("the users of n2/old with %s are %s", other, got.Body)
			}
		}
		if got := n1.Want(http.StatusOK, `"of":"n2"`, wire.Get, `/networks?filters={"node":["n2"]}`, ""); strings.Contains(got.Body, `"of":"n1"`) {
			t.Errorf("the networks of n2 are %s", got.Body)
		}
	})
}

func TestWhatSkipsUnmanagedThingsSaysSo(t *testing.T) {
	withTwins(t, func(w *apitest.World, n1, n2 *apitest.Host) {
		n2.CreateOutside("legacy")
		chown(w, http.StatusOK, "backups skip it", "to=bob&kind=container&names=n2/legacy")
		applied := n1.Want(http.StatusOK, "", wire.Post, protocol.PathSettings, `{"volume_backup":"24h","limits":{"*":{"gpus":1}}}`)
		w.WantWords(applied.Body, "(n1/old, n2/old)", "(n2/legacy)")
		n1.Want(http.StatusOK, "(n1/old, n2/old)", wire.Get, protocol.FillPath(protocol.PathUserThings, "bob"), "")
		n1.Want(http.StatusNotFound, "chown USER volume n2/old", wire.Get, protocol.FillPath(protocol.PathVolumeBackup, "n2/old"), "")
		n1.Want(http.StatusConflict, "chown USER volume n2/old", wire.Post, protocol.FillPath(protocol.PathVolumeMove, "n2/old"), "")
		w.As("bob", ledger.Member)
		n1.Want(http.StatusOK, "ddocker chown", wire.Post, protocol.PathPruneNetworks, `{"DryRun":true}`)
	})
}

func TestANameStaysAmbiguousWhileTheOtherHostIsDown(t *testing.T) {
	withTwins(t, func(w *apitest.World, n1, n2 *apitest.Host) {
		chown(w, http.StatusOK, "", "to=bob&kind=volume&names=n1/old")
		w.Propose(ledger.Command{ReportNamesake: &ledger.ReportNamesake{Node: n2.ID, Volume: "old", Exists: true}})
		n2.FailAndSettle()
		n1.Want(http.StatusBadRequest, "n1/old or n2/old", wire.Del, "/volumes/old", "")
		n1.Want(http.StatusNoContent, "", wire.Del, "/volumes/n1/old", "")
	})
}
