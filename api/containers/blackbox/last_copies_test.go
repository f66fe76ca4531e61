package blackbox

import (
	"net/http"
	"testing"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// loseWithCopy makes bob's containers db and web of one project on n2, gives db a copy on n1, and removes n2.
func loseWithCopy(w *apitest.World) {
	w.As("bob", ledger.Member)
	for _, name := range []string{"db", "web"} {
		w.Hosts[0].Create(name, `{"Image":"busybox","Labels":{"ddocker.node":"n2","com.docker.compose.project":"wiki"},"HostConfig":{"Binds":["`+name+`:/data"]}}`)
	}
	p := w.Placement("db")
	w.Propose(ledger.Command{SetBackup: &ledger.SetBackup{Placement: p.ID, Every: 1 << 50}})
	w.Hosts[1].Replica.Propose(w.Context(), ledger.Command{Entrust: &ledger.Entrust{Placement: p.ID, Node: p.Node, BackupHost: w.Hosts[0].API.Cfg.Self}})
	stage := ledger.See(w.Hosts[1].Replica, func(l *ledger.Ledger) ledger.BackupHost { return l.NextStage(l.Placement(p.ID).Backup) })
	w.Propose(ledger.Command{Deposit: &ledger.Deposit{Placement: p.ID, BackupHost: stage, Copy: &ledger.Copy{Volumes: []ledger.MountedVolume{{Name: "db", At: "/data"}}}}})
	w.Hosts[1].Fail()
	w.Propose(ledger.Command{Remove: &ledger.Remove{Node: p.Node}})
}

func TestRefusalsAboutWhatIsLostNameTheBackupFirst(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		loseWithCopy(w)
		h := w.Hosts[0]
		h.Want(http.StatusNotFound, "UTC; \\\"ddocker start --from-backup db", wire.Post, "/containers/db/start", "")
		h.Want(http.StatusNotFound, "UTC; container db of its project has a backup", wire.Post, "/containers/web/start", "")
		h.Want(http.StatusConflict, "in the cluster: the backup of container db has its files", wire.Post, "/volumes/create", `{"Name":"db"}`)
		h.Want(http.StatusNoContent, "", wire.Del, "/containers/db?force=1", "")
		h.Want(http.StatusConflict, "in the cluster: the backup of container db has its files", wire.Post, "/volumes/create", `{"Name":"db"}`)
		w.As("alice", ledger.Admin)
		h.Want(http.StatusOK, `"Lost":true,"Backup":true`, wire.Get, protocol.FillPath(protocol.PathUserThings, "bob"), "")
	})
}

func TestTheStartOfAContainerWithoutItsVolumeNamesTheBackup(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		h.Create("db", `{"Image":"busybox","Labels":{"ddocker.node":"n2"},"HostConfig":{"Binds":["rows:/data"]}}`)
		h.Want(http.StatusOK, `"Host":"n1"`, wire.Post, "/ddocker/containers/db/backup?every=24h&now=1", "")
		n2 := ledger.See(h.Replica, func(l *ledger.Ledger) *ledger.Node { return l.NodeNamed("n2") })
		rows := ledger.ObjectRef{Kind: ledger.Volume, Name: "rows", ID: "rows"}
		w.Propose(ledger.Command{Miss: &ledger.Miss{Node: n2.Node, Was: n2.Storage, Now: n2.Storage, Objects: []ledger.ObjectRef{rows}}})
		h.Want(http.StatusConflict, "ddocker volume restore rows", wire.Post, "/containers/db/start", "")
		h.Want(http.StatusOK, `"To":"n1"`, wire.Get, protocol.FillPath(protocol.PathRestoreContainer, "db"), "")
	})
}
