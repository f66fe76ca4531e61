package blackbox

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/fleet"
	"ddocker/api/images"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine/enginetest"
	"ddocker/test/require"
)

func TestARefusedBuildHasALength(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h := w.Hosts[0]
		req := httptest.NewRequestWithContext(w.Context(), wire.Post, "http://ddocker/v1.41/build", strings.NewReader(apitest.BuildContext("NONSENSE")))
		req.RequestURI = ""
		req.Header.Set("Content-Type", "application/x-tar")
		resp, err := h.Client.RoundTrip(req)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		if resp.StatusCode != http.StatusBadRequest || resp.ContentLength <= 0 {
			t.Errorf("got %d with length %d", resp.StatusCode, resp.ContentLength)
		}
	})
}

func TestABuildMovesItsNameAsDockersDoes(t *testing.T) {
	apitest.InWorld(t, 3, func(w *apitest.World) {
		said := w.Hosts[0].Build("t=app&t=app:2", "FROM busybox:latest\nRUN one")
		first := w.ImageNamed("app:latest")
		if !strings.HasPrefix(said, "200 ") || strings.Contains(said, "error") || first.ID == "" || first.Owner != "alice" || w.ImageNamed("app:2").ID != first.ID {
			t.Fatalf("said %s, the cluster has %+v", said, first)
		}
		w.Hosts[2].Create("old", `{"Image":"app","Labels":{"ddocker.node":"n3"}}`) // so that n3 has the first image
		w.Hosts[0].Build("t=app", "FROM busybox:latest\nRUN two")
		second := w.ImageNamed("app:latest")
		if second.ID == first.ID || w.ImageNamed("app:2").ID != first.ID {
			t.Fatalf("the name still means %+v", second)
		}
		w.Hosts[1].Create("new", `{"Image":"app","Labels":{"ddocker.node":"n3"}}`)
		if p := w.Placement("new"); p.ImageID != second.ID {
			t.Errorf("a container uses image %s, not the last build", p.ImageID)
		}
		if p := w.Placement("old"); p.ImageID != first.ID {
			t.Errorf("the old container uses image %s", p.ImageID)
		}
		w.Settle()
		w.Hosts[1].Build("t=app", "FROM busybox:latest\nRUN two") // on another host, and again from its cache
		if again := w.ImageNamed("app:latest"); again.ID != second.ID {
			t.Errorf("after an equal build the cluster has %+v", again)
		}
		said = w.Hosts[1].Build("t=app", "FROM busybox:latest\nRUN one")
		if back := w.ImageNamed("app:latest"); back.ID != first.ID {
			t.Errorf("after a build like the first the cluster has %+v; the build said %s", back, said)
		}
	})
}

func TestABuildTakesNobodysName(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.Hosts[1].API.Cfg.Caller = func(*http.Request) (fleet.Caller, error) { return fleet.Caller{Name: "bob", Role: ledger.Admin}, nil }
		w.Hosts[0].Build("t=app", "FROM busybox:latest\nRUN one")
		if said := w.Hosts[1].Build("t=app", "FROM busybox:latest\nRUN two"); !strings.HasPrefix(said, "409 ") || !strings.Contains(said, "belongs to alice") {
			t.Errorf("said %s", said)
		}
		if said := w.Hosts[1].Build("t=UPPER", "FROM busybox:latest"); !strings.HasPrefix(said, "400 ") {
			t.Errorf("said %s", said)
		}
		if said := w.Hosts[1].Build("", "FROM nothing:1"); !strings.Contains(said, "pull access denied") {
			t.Errorf("said %s", said)
		}
		if said := w.Hosts[1].Build("t=own", "FROM busybox:latest\nRUN two"); strings.Contains(said, "error") || w.ImageNamed("own:latest").Owner != "bob" {
			t.Errorf("said %s; the name is %+v", said, w.ImageNamed("own:latest"))
		}
	})
}

// The steps of a build can reach the containers on its network, so the build runs on their host.
func TestABuildGoesToItsNetwork(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		h.Want(http.StatusCreated, "", wire.Post, "/networks/create", `{"Name":"shop"}`)
		h.Create("db", `{"Image":"busybox","Labels":{"ddocker.node":"n2"},"HostConfig":{"NetworkMode":"shop"}}`)
		h.Twin.AddLayered("base:1", []byte("only here"))
		w.Settle()
		for i, query := range []string{"networkmode=shop&t=app&t=app:2", "networkmode=container:db&t=app"} {
			w.Hosts[1].Twin.SetLatency(enginetest.Read, time.Duration(i)*1500*time.Millisecond) // an engine that builds may be slow
			said := h.Build(query, fmt.Sprintf("FROM base:1\nRUN %d", i))
			w.WantWords(said, "200 ", "Successfully built", "Successfully tagged app:latest")
			app := w.ImageNamed("app:latest")
			if app.ID == "" || app.Owner != "alice" || w.Hosts[1].ImageID("app:latest") != app.ID {
				t.Errorf("%s: the cluster has %+v, said %s", query, app, said)
			}
			apitest.WantList(t, "hosts that have it after "+query, w.HostsWithImage(app.ID), "n2")
		}
		if w.ImageNamed("app:2").ID == w.ImageNamed("app:latest").ID {
			t.Error("the second build moved more than its own name")
		}
		w.WantWords(h.Build("networkmode=none&t=own", "FROM busybox:latest"), "Successfully tagged own:latest")
		apitest.WantList(t, "hosts with an image built without a network", w.HostsWithImage("own:latest"), "n1")
		if said := h.Build("networkmode=nowhere", "FROM busybox:latest"); !strings.HasPrefix(said, "404 ") {
			t.Errorf("said %s", said)
		}
	})
}

// Every stage of a build reports an image. A build that fails later has made none.
func TestABuildThatFailsHasNoImage(t *testing.T) {
	id := "sha256:" + strings.Repeat("a", 64)
	stage := `{"aux":{"ID":"` + id + `"}}` + "\r\n"
	for end, made := range map[string]bool{
		`{"stream":"Successfully built aaaaaaaaaaaa\n"}`:                  true,
		`{"id":"moby.buildkit.trace","aux":"Cg=="}`:                       true,
		`{"stream":"\"errorDetail\": is what a step printed\n"}`:          true,
		`{"errorDetail":{"message":"no"},"error":"no"}`:                   false,
		`{"errorDetail":{"message":"` + strings.Repeat("x", wire.MaxLine): false,
		`{ "error" : "no", "errorDetail" : {} }`:                          false,
	} {
		built := &images.BuiltImage{ResponseWriter: &wire.Recorder{Headers: http.Header{}}}
		for _, line := range []string{stage[:20], stage[20:] + end[:5], end[5:] + "\r\n"} {
			io.WriteString(built, line)
		}
		if made && built.ID != id || !made && built.ID != "" { // an engine may know the image only by its full ID
			t.Errorf("%s: the image is %q", end, built.ID)
		}
	}
}

func TestWhatBuildKitTagsIsTheClustersBeforeItIsAskedFor(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		end := h.OpenBuild("built:1")
		h.Twin.AddLayered("built:1", []byte("a layer"))
		require.NoError(t, end(h.ImageID("built:1")))
		first := w.ImageNamed("built:1")
		if first.Owner != "alice" || first.ID == "" {
			t.Errorf("the cluster has %+v", first)
		}

		end = h.OpenBuild("built:1")
		h.Twin.AddLayered("built:1", []byte("another layer"))
		h.Create("open", `{"Image":"built:1","Labels":{"ddocker.node":"n2"}}`) // while the build pushes
		if p := w.Placement("open"); p.ImageID == first.ID {
			t.Error("the container has the earlier image")
		}
		require.NoError(t, end(""))
		if n := len(h.API.Images.Builds.Owners); n != 0 {
			t.Errorf("%d builds are still open", n)
		}
	})
}

// A push follows the tag, and the host looks at its engine in between.
func TestANameStaysItsBuildersWhileTheBuildIsOpen(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h := w.Hosts[0]
		w.As("bob", ledger.Member)
		h.Build("t=old:1", "FROM busybox:latest\nRUN one")
		replaced := w.ImageNamed("old:1").ID
		end := h.OpenBuild("old:1,new:1")

		// With containerd's store, an image goes when a build takes its last name.
		h.Twin.AddLayered("old:1", []byte("rebuilt"))
		if _, err := h.Docker.RemoveImage(w.Context(), replaced, false); err != nil {
			t.Fatal(err)
		}
		h.Twin.AddLayered("new:1", []byte("built"))
		w.Settle()

		for _, name := range []string{"new:1", "old:1"} {
			id := h.ImageID(name)
			isPublic := ledger.See(h.Replica, func(l *ledger.Ledger) bool { return l.IsImagePublic(id) })
			if i := w.LedgerImage(name); isPublic || i == nil || i.Owner != "bob" {
				t.Errorf("the cluster has %+v", i)
			}
			w.WantWords(h.Build("t="+name, "FROM busybox:latest\nRUN two"), "Successfully tagged")
			if i := w.ImageNamed(name); i.Owner != "bob" {
				t.Errorf("the cluster has %+v", i)
			}
		}

		require.NoError(t, end(""))
		w.Settle()
		if ledger.See(h.Replica, func(l *ledger.Ledger) bool { return l.Node(h.ID).HasImage(replaced) }) {
			t.Error("the cluster still counts the replaced image")
		}
	})
}

func TestABusyEngineLosesNoNameThatWasBuilt(t *testing.T) {
	for what, busy := range map[string][2]func(h *apitest.Host){
		"the engine takes its time": {func(h *apitest.Host) { h.Twin.SetLatency(enginetest.Read, 3*time.Second) }, func(*apitest.Host) {}},
		"the engine hangs":          {func(h *apitest.Host) { h.Twin.Hang() }, func(h *apitest.Host) { h.Twin.Unhang() }},
		"there is no leader":        {func(h *apitest.Host) { h.Replica.Cut(true) }, func(h *apitest.Host) { h.Replica.Cut(false) }},
	} {
		t.Run(what, func(t *testing.T) {
			apitest.InWorld(t, 2, func(w *apitest.World) {
				h := w.Hosts[0]
				h.Build("t=built:1", "FROM busybox:latest\nRUN one")
				first := w.ImageNamed("built:1").ID
				end := h.OpenBuild("built:1,new:1")
				h.Twin.AddLayered("built:1", []byte("a layer"))
				h.Twin.Tag("built:1", "new:1")
				built := h.ImageID("built:1")

				busy[0](h)
				time.AfterFunc(15*time.Second, func() { busy[1](h) })
				_ = end(built) // the client may be told of the trouble
				time.Sleep(2 * time.Minute)
				synctest.Wait()
				for _, name := range []string{"built:1", "new:1"} {
					if i := w.ImageNamed(name); i.ID == first || i.ID == "" || i.Owner != "alice" {
						t.Errorf("after the build the cluster has %+v", i)
					}
				}
				if n := len(h.API.Images.Builds.Owners); n != 0 {
					t.Errorf("%d builds are still open", n)
				}
			})
		})
	}
}

func TestPruneIsOfTheWholeCluster(t *testing.T) {
	apitest.InWorld(t, 3, func(w *apitest.World) {
		ids := []string{}
		for i, node := range []string{"n1", "n2", "n3"} {
			name := fmt.Sprint("c", i)
			w.Hosts[0].Create(name, `{"Image":"busybox","Labels":{"ddocker.node":"`+node+`"},"HostConfig":{"NanoCpus":3000000000}}`)
			ids = append(ids, w.Placement(name).Container)
		}
		w.Hosts[0].Want(204, "", wire.Post, "/containers/c0/start", "")
		type report struct {
			ContainersDeleted []string
			SpaceReclaimed    uint64
		}
		one := apitest.Read[report](w, w.Hosts[0].Want(200, "", wire.Post, `/containers/prune?filters={"label":{"ddocker.node=n3":true}}`, ""))
		apitest.WantList(t, "pruned on n3", one.ContainersDeleted, ids[2])
		w.Hosts[2].Twin.Hang()
		rest := apitest.Read[report](w, w.Hosts[0].Want(200, "", wire.Post, "/containers/prune", ""))
		apitest.WantList(t, "pruned on hosts that answer", rest.ContainersDeleted, ids[1])
		w.Hosts[1].Create("again", `{"Image":"busybox","Labels":{"ddocker.node":"n2"},"HostConfig":{"NanoCpus":3000000000}}`) // the cores of the pruned containers are free
		w.Hosts[0].Want(200, `{"ContainersDeleted":null,"SpaceReclaimed":0}`, wire.Post, `/containers/prune?filters={"label":["no=such"]}`, "")
		w.Hosts[0].Want(200, `{"CachesDeleted":null,"SpaceReclaimed":0}`, wire.Post, "/build/prune", "")
		if !slices.Contains(w.Hosts[0].ContainerNames(), "c0") {
			t.Error("a running container was pruned")
		}
	})
}

func TestTheFilterNodeLimitsVolumesAndPrunes(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		for _, node := range []string{"n1", "n2"} {
			h.Create("on-"+node, `{"Image":"busybox","Labels":{"ddocker.node":"`+node+`"},"HostConfig":{"Binds":["of-`+node+`:/v"]}}`)
		}
		if list := h.Want(200, "of-n2", wire.Get, `/volumes?filters={"node":["n2"]}`, ""); strings.Contains(list.Body, "of-n1") {
			t.Error(list)
		}
		h.Want(400, "there is no host", wire.Post, `/containers/prune?filters={"node":[""]}`, "")
		h.Want(200, "", wire.Post, `/containers/prune?filters={"host":["n2"]}`, "")
		apitest.WantList(t, "left", h.ContainerNames(), "on-n1")
	})
}
