package blackbox

import (
	"net/http"
	"net/url"
	"strings"
	"testing"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/node/nodetest"
)

func TestNameIsTakenFromTheImageOnEveryHostUnlessSomebodyUsesIt(t *testing.T) {
	apitest.InWorld(t, 3, func(w *apitest.World) {
		for _, h := range w.Hosts[1:] {
			h.Twin.AddImage("app:1")
		}
		w.Settle()
		h := w.Hosts[0]
		h.Create("web", `{"Image":"app:1","Labels":{"ddocker.node":"n2"}}`)
		h.Want(http.StatusConflict, `unable to remove repository reference \"app:1\" (must force) - container web on host n2 is using its referenced image`, wire.Del, "/images/app:1", "")
		h.Want(http.StatusNoContent, "", wire.Del, "/containers/web", "")
		removed := apitest.Read[[]engine.RemovedImage](w, h.Want(http.StatusOK, "", wire.Del, "/images/app:1", ""))
		if removed[0].Untagged != "app:1" || removed[len(removed)-1].Deleted == "" {
			t.Errorf("removed %+v", removed)
		}
		h.Want(http.StatusNotFound, "No such image: app:1", wire.Del, "/images/app:1", "")
		apitest.WantList(t, "hosts that have it", w.HostsWithImage("app:1"))
	})
}

func TestContainerOutsideTheClusterUsesItsImageToo(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.Hosts[1].CreateOutside("db")
		w.Hosts[0].Want(http.StatusConflict, "container db on host n2 is using", wire.Del, "/images/busybox", "")
		w.Hosts[0].Want(http.StatusOK, "Untagged", wire.Del, "/images/busybox?force=1", "")
		apitest.WantList(t, "hosts with the name", w.HostsWithImage("busybox"))
	})
}

func TestOneOfTwoNamesIsTakenThoughTheImageIsUsed(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		h.Create("web", apitest.BodyOn("n2"))
		h.Want(http.StatusCreated, "", wire.Post, "/images/busybox/tag?repo=app&tag=1", "")
		h.Want(http.StatusBadRequest, "for all platforms", wire.Del, `/v1.50/images/app:1?platforms={"os":"linux","architecture":"arm64"}`, "")
		h.Want(http.StatusOK, `"Untagged":"app:1"`, wire.Del, "/images/app:1", "")
		apitest.WantList(t, "names on n2", w.Hosts[1].Tags(), "busybox:latest")
	})
}

func TestImageIsRemovedByItsIDAsDockerDoes(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		id := w.Hosts[1].Twin.AddLayered("app:1", []byte("app"))
		h.Want(http.StatusCreated, "", wire.Post, "/images/app:1/tag?repo=app&tag=2", "")
		h.Want(http.StatusConflict, "conflict: unable to delete "+ledger.Short(id)+" (must be forced) - image is referenced in multiple repositories", wire.Del, "/images/"+ledger.Short(id), "")
		h.Want(http.StatusOK, `"Untagged":"app:1"},{"Untagged":"app:2"`, wire.Del, "/images/"+id+"?force=True", "") // the way docker-py writes it
		apitest.WantList(t, "names on n2", w.Hosts[1].Tags(), "busybox:latest")
		if w.Hosts[1].ImageID(id) != "" {
			t.Error("the image is still there")
		}
		h.Create("web", apitest.BodyOn("n2"))
		busybox := w.Hosts[1].ImageID("busybox")
		h.Want(http.StatusConflict, "(must be forced) - image is being used by container web on host n2", wire.Del, "/images/"+ledger.Short(busybox), "")
	})
}

func TestOneCopyIsRemovedByItsHostUnlessItIsTheLast(t *testing.T) {
	apitest.InWorld(t, 3, func(w *apitest.World) {
		h := w.Hosts[0]
		for _, on := range w.Hosts[1:] {
			on.Twin.AddImage("app:1")
		}
		w.Hosts[2].Twin.AddLayered("busybox", []byte("another"))
		w.Settle()
		h.Want(http.StatusOK, `"Deleted":"sha256:`, wire.Del, "/images/app:1@n2", "")
		apitest.WantList(t, "hosts that have it", w.HostsWithImage("app:1"), "n3")
		h.Want(http.StatusConflict, `host n3 has the only copy of image app:1 that can be reached: to remove it from the cluster, use \"ddocker rmi app:1\"`, wire.Del, "/images/app:1@n3", "")
		apitest.WantList(t, "hosts that have it", w.HostsWithImage("app:1"), "n3")
		h.Want(http.StatusOK, `"Untagged":"busybox:latest"`, wire.Del, "/images/busybox@n3", "") // another image with the same name, which exists only on n3
		if w.LedgerImage("app:1") == nil {
			t.Error("the cluster has lost the name")
		}
	})
}

func TestCopyOnAHostThatIsAwayDoesNotCount(t *testing.T) {
	apitest.InWorld(t, 3, func(w *apitest.World) {
		for _, on := range w.Hosts[1:] {
			on.Twin.AddImage("app:1")
		}
		w.Settle()
		w.Hosts[2].Fail()
		w.Hosts[0].Want(http.StatusConflict, "host n2 has the only copy", wire.Del, "/images/app:1@n2", "")
	})
}

func TestImageWithoutANameIsRemovedFromItsHosts(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		h.Create("web", apitest.BodyOn("n2"))
		id := apitest.Read[struct{ ID string }](w, h.Want(http.StatusCreated, "", wire.Post, "/commit?container=web", "")).ID
		h.Want(http.StatusOK, id, wire.Del, "/images/"+ledger.Short(id), "")
		if w.Hosts[1].ImageID(id) != "" {
			t.Error("the image is still there")
		}
		h.Want(http.StatusNotFound, "No such image", wire.Del, "/images/"+ledger.Short(id), "")
	})
}

func TestRefusedRemovalIsInNoLog(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h := w.Hosts[0]
		h.Replica.Before(func(c ledger.Command) {
			if c.Unname != nil {
				t.Errorf("%+v is proposed", c.Unname)
			}
		})
		h.Replica.Cut(true)
		h.Want(http.StatusServiceUnavailable, "", wire.Del, "/images/busybox?force=1", "")
		h.Want(http.StatusServiceUnavailable, "", wire.Post, "/images/prune?filters="+url.QueryEscape(`{"dangling":["false"]}`), "")
	})
}

func TestClaimOfADeadHostIsGivenUpByForce(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h, dead := w.Hosts[0], w.Hosts[1]
		h.Create("web", apitest.BodyOn("n1"))
		dead.Replica.Cut(true) // so that it does not release the claim
		h.Replica.Propose(w.Context(), ledger.Command{Claim: &ledger.Claim{Claim: "c1", Name: "kd:1", Node: dead.ID}})
		h.Want(http.StatusConflict, "image kd:1 is being made on host n2: wait", wire.Del, "/images/kd:1?force=1", "")
		dead.Fail()
		const remedy = `on host n2, which does not answer: see \"ddocker nodes\", choose another name, or free the name with \"ddocker rmi -f kd:1\"`
		for _, request := range [][2]string{
			{wire.Post, "/commit?container=web&repo=kd&tag=1"}, {wire.Post, "/images/busybox/tag?repo=kd&tag=1"},
			{wire.Post, "/images/create?fromImage=kd&tag=1"}, {wire.Del, "/images/kd:1"},
		} {
			h.Want(http.StatusConflict, remedy, request[0], request[1], "")
		}
		h.Want(http.StatusOK, `[{"Untagged":"kd:1"}]`, wire.Del, "/images/kd:1?force=1", "")
		h.Want(http.StatusNotFound, "No such image: kd:1", wire.Del, "/images/kd:1?force=1", "")
		h.Want(http.StatusCreated, "", wire.Post, "/images/busybox/tag?repo=kd&tag=1", "")
	})
}

func TestHostThatIsAwayTakesTheNameLater(t *testing.T) {
	apitest.InWorld(t, 3, func(w *apitest.World) {
		for _, h := range w.Hosts[1:] {
			h.Twin.AddImage("app:1")
		}
		w.Settle()
		w.Hosts[2].Fail()
		h := w.Hosts[0]
		h.Want(http.StatusOK, `"Untagged":"app:1"`, wire.Del, "/images/app:1", "")
		h.Want(http.StatusNotFound, "No such image: app:1", wire.Get, "/images/app:1/json", "")
		for _, i := range h.Images("") {
			if strings.Contains(strings.Join(i.RepoTags, " "), "app") {
				t.Errorf("it is still listed: %+v", i)
			}
		}
	})
}

func TestAHostThatIsBehindDoesNotTakeItsOwnCopyForTheImage(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		h.Replica.Cut(true)
		h.API.Cfg.Log = emptyLog{h.Replica}
		h.Want(http.StatusServiceUnavailable, "leader", wire.Del, "/images/busybox", "")
		apitest.WantList(t, "hosts that have it", w.HostsWithImage("busybox"), "n1", "n2")
	})
}

// emptyLog is the log of a host that crashed before its first snapshot and has heard no leader since.
type emptyLog struct{ *nodetest.Replica }

func (emptyLog) View(look func(*ledger.Ledger)) { look(ledger.New()) }
