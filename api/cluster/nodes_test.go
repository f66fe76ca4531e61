package cluster_test

import (
	"net/http"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

func TestADrainedNodeTakesNothingNewAndKeepsWhatItHas(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h, other := w.Hosts[0], w.Hosts[1]
		h.Want(http.StatusCreated, "", wire.Post, "/containers/create?name=old", `{"Image":"busybox","Labels":{"ddocker.node":"n2"}}`)
		h.Want(http.StatusNoContent, "", wire.Post, "/ddocker/nodes/n2/drain", "")
		h.Want(http.StatusOK, `"Name":"n2","Address":"id-n2:7000","State":"drained"`, wire.Get, "/ddocker/nodes", "")
		h.Want(http.StatusServiceUnavailable, "n2 is drained by alice", wire.Post, "/containers/create?name=new", `{"Image":"busybox","Labels":{"ddocker.node":"n2"}}`)
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/old/start", "")
		other.Want(http.StatusOK, `"Placements":[{"Name":"old"`, wire.Get, "/ddocker/nodes/n2", "")
		other.Want(http.StatusNoContent, "", wire.Post, "/ddocker/nodes/n2/activate", "")
		h.Want(http.StatusCreated, "", wire.Post, "/containers/create?name=new", `{"Image":"busybox","Labels":{"ddocker.node":"n2"}}`)
		for _, path := range []string{"/drain", "/activate", "/labels"} {
			h.Want(http.StatusNotFound, "No such node: n9", wire.Post, "/ddocker/nodes/n9"+path, "{}")
		}
		h.Want(http.StatusNotFound, "No such node: n9", wire.Get, "/ddocker/nodes/n9", "")
	})
}

func TestRulesAskForLabelsOfNodes(t *testing.T) {
	apitest.InWorld(t, 3, func(w *apitest.World) {
		h := w.Hosts[0]
		h.Want(http.StatusBadRequest, `no host has a value for \"zone\"`, wire.Post, "/containers/create?name=one", `{"Image":"busybox","Env":["constraint:zone==b"]}`)
		h.Want(http.StatusNoContent, "", wire.Post, "/ddocker/nodes/n3/labels", `{"zone":"b"}`)
		h.Want(http.StatusBadRequest, "read the labels", wire.Post, "/ddocker/nodes/n3/labels", `["zone"]`)
		h.Want(http.StatusOK, `"Labels":{"zone":"b"}`, wire.Get, "/ddocker/nodes/n3", "")
		h.Want(http.StatusCreated, "", wire.Post, "/containers/create?name=one", `{"Image":"busybox","Env":["constraint:zone==b"]}`)
		h.Want(http.StatusOK, `"Placements":[{"Name":"one"`, wire.Get, "/ddocker/nodes/n3", "")
		h.Want(http.StatusNoContent, "", wire.Post, "/ddocker/nodes/n3/labels", `{"zone":""}`)
		h.Want(http.StatusBadRequest, `no host has a value for \"zone\"`, wire.Post, "/containers/create?name=two", `{"Image":"busybox","Env":["constraint:zone==b"]}`)
	})
}

func TestTokensAreListedAndRevoked(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		h.Want(http.StatusCreated, `"Uses":2`, wire.Post, "/ddocker/tokens?uses=2&life=10m", "")
		w.Propose(ledger.Command{AddToken: &ledger.Token{Hash: "aaaa1", Expires: time.Now().Add(time.Hour), Uses: 1}})
		w.Propose(ledger.Command{AddToken: &ledger.Token{Hash: "aaaa2", Expires: time.Now().Add(time.Hour), Uses: 1}})
		w.Hosts[1].Want(http.StatusOK, `{"ID":"its hash","By":"alice"`, wire.Get, "/ddocker/tokens", "")
		h.Want(http.StatusConflict, "aaaa matches 2 tokens", wire.Del, "/ddocker/tokens/aaaa", "")
		h.Want(http.StatusNotFound, "No such token: b", wire.Del, "/ddocker/tokens/b", "")
		h.Want(http.StatusNoContent, "", wire.Del, "/ddocker/tokens/aaaa1", "")
		h.Want(http.StatusNotFound, "No such token: aaaa1", wire.Del, "/ddocker/tokens/aaaa1", "")
		for _, bad := range []string{"life=0s", "life=x", "life=9999h", "uses=0", "uses=x", "uses=99999"} {
			h.Want(http.StatusBadRequest, "of a token: it must be from 1", wire.Post, "/ddocker/tokens?"+bad, "")
		}
	})
}

func TestAFullHostIsAliveWithAReasonAndNoFreeGPU(t *testing.T) {
	apitest.InWorld(t, 3, func(w *apitest.World) {
		w.PlugGPUs()
		for _, want := range []protocol.HostDisk{{Total: 1 << 40, Full: protocol.ShortOfSpace}, {Total: 1 << 40, Free: 1 << 40}} {
			isOpen := want.Full == ""
			w.Hosts[1].Disks.SetFull(!isOpen)
			time.Sleep(10 * time.Second)
			n := apitest.Read[protocol.Node](w, w.Hosts[0].Want(http.StatusOK, "", wire.Get, "/ddocker/nodes/n2", ""))
			if n.Disk != want || n.State != "alive" || (n.Reason == "") != isOpen || n.GPUs[0].Free != isOpen {
				t.Errorf("the node is %+v", n)
			}
			h := apitest.Read[protocol.Now](w, w.Hosts[0].Want(http.StatusOK, "", wire.Get, protocol.PathNow, "")).Hosts[1]
			if h.Disk != want || h.Reason != n.Reason {
				t.Errorf("the picture has %+v", h)
			}
		}
	})
}
