package blackbox

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

// bodyFrom returns the body of a create that is made from a container's inspection.
func bodyFrom(w *apitest.World, name string) string {
	w.Helper()
	in := apitest.Read[struct{ Config, HostConfig wire.Row }](w, w.Hosts[0].Want(http.StatusOK, "", wire.Get, "/containers/"+name+"/json", ""))
	in.Config["HostConfig"] = wire.Raw(in.HostConfig)
	return string(wire.Raw(in.Config))
}

const withFiles = `{"Image":"busybox","HostConfig":{"Binds":["/srv/app:/data"]}}`

func TestARecreatedContainerStaysWithItsFiles(t *testing.T) {
	for _, body := range []string{withFiles, `{"Image":"busybox","HostConfig":{"Mounts":[{"Type":"bind","Source":"/srv/app","Target":"/data"}]}}`} {
		for tool, setAside := range map[string][2]string{"removes first": {wire.Del, "/containers/app"}, "renames first": {wire.Post, "/containers/app/rename?name=old"}} {
			t.Run(tool, func(t *testing.T) {
				apitest.InWorld(t, 3, func(w *apitest.World) {
					w.Hosts[1].Create("app", body)
					again := bodyFrom(w, "app")
					w.Hosts[2].Want(http.StatusNoContent, "", setAside[0], setAside[1], "")
					time.Sleep(time.Hour)
					w.Hosts[0].Create("app", again)
					wantOn(w, "id-n2", "app")
					if kept, _ := w.Hosts[1].Docker.Inspect(w.Context(), "app"); strings.Contains(string(kept), "ddocker.origin") {
						t.Errorf("the engine has %s", kept)
					}
				})
			})
		}
	}
}

func TestAnInspectionByAnEngineLeadsToItsFilesToo(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.Hosts[1].Create("app", withFiles)
		again := `{"Labels":{"ddocker.placement":"` + w.Placement("app").ID + `"},` + withFiles[1:]
		w.Hosts[0].Want(http.StatusNoContent, "", wire.Del, "/containers/app", "")
		w.Hosts[0].Create("app", again)
		wantOn(w, "id-n2", "app")
	})
}

func TestARecreatedContainerIsRefusedRatherThanPartedFromItsFiles(t *testing.T) {
	apitest.InWorld(t, 3, func(w *apitest.World) {
		h := w.Hosts[0]
		w.Hosts[1].Create("app", `{"Image":"busybox","HostConfig":{"Binds":["/srv/app:/data"],"NanoCpus":3000000000}}`)
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/app/start", "")
		again := bodyFrom(w, "app")
		const reason = "only n2 will do: the container is made from the inspection of one that has volume "
		h.Want(http.StatusServiceUnavailable, reason+"/srv/app there", wire.Post, "/containers/create?name=full", again)
		h.Want(http.StatusNoContent, "", wire.Del, "/containers/app?force=1", "")
		w.Hosts[1].FailAndSettle()
		h.Want(http.StatusServiceUnavailable, reason+"/srv/app there", wire.Post, "/containers/create?name=down", again)
		// The ledger knows neither anonymous volumes nor those that were made outside.
		h.Want(http.StatusServiceUnavailable, reason+"unlisted there", wire.Post, "/containers/create?name=down", strings.Replace(again, "/srv/app:", "unlisted:", 1))

		h.Create("chosen", strings.Replace(again, `"Labels":{`, `"Labels":{"ddocker.node":"n3",`, 1))
		wantOn(w, "id-n3", "chosen")
	})
}

func TestARecreatedContainerMayGoWhereItsNetworkDirectoryIs(t *testing.T) {
	apitest.InWorld(t, 3, func(w *apitest.World) {
		for _, h := range w.Hosts[1:] {
			h.Machine.Mount(ledger.Mount{Path: "/srv", Source: "nas:/srv"})
		}
		time.Sleep(2 * time.Minute)
		w.Hosts[1].Create("app", withFiles)
		again, was := bodyFrom(w, "app"), w.Placement("app").Node
		w.Hosts[0].Want(http.StatusNoContent, "", wire.Del, "/containers/app", "")
		w.Host(was).FailAndSettle()
		w.Hosts[0].Create("app", again)
		if got := w.Placement("app").Node; got == was || got == "id-n1" {
			t.Errorf("it was on %s, and is on %s", was, got)
		}
	})
}
