package blackbox

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine/enginetest"
	"ddocker/protocol"
)

// Rootless engines ignore limits that they cannot enforce, or refuse to start the container.
func TestContainersWithLimitsAvoidEnginesThatCannotKeepThem(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.Hosts[0].Twin.SetRootless()
		time.Sleep(2 * time.Minute)
		for name, limit := range map[string]string{"pinned": `"NanoCpus":1000000000`, "named": `"CpusetCpus":"2"`, "part": `"NanoCpus":500000000`} {
			w.Hosts[0].Create(name, `{"Image":"busybox","HostConfig":{`+limit+`}}`)
			if p := w.Placement(name); p == nil || p.Node != "id-n2" {
				t.Errorf("%s is placed as %+v, want n2", name, p)
			}
		}
		w.Hosts[1].Create("large", `{"Image":"busybox","Labels":{"ddocker.node":"n1"},"HostConfig":{"Memory":8388608}}`)
		w.Hosts[1].Want(http.StatusServiceUnavailable, "n1 does not meet the need for the cgroup controller cpuset, by which cores are pinned",
			wire.Post, "/v1.41/containers/create?name=here", `{"Image":"busybox","Labels":{"ddocker.node":"n1"},"HostConfig":{"NanoCpus":1000000000}}`)
		rows := apitest.Read[[]protocol.Node](w, w.Hosts[1].Want(http.StatusOK, "", wire.Get, "/ddocker/nodes", ""))
		if said := rows[0].Reason; !strings.Contains(said, "cannot pin cores (cgroup controller cpuset), limit cores (cpu)") || rows[1].Reason != "" {
			t.Errorf("the nodes say %q and %q", said, rows[1].Reason)
		}
	})
}

func TestThingsGoWhereWhatTheyNeedIs(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[1]
		w.Hosts[0].Twin.SetToolkit(enginetest.Runtime) // which has the runtime nvidia
		for range 3 {
			h.Create("box", `{"Image":"busybox","HostConfig":{"Runtime":"nvidia"}}`)
			if got := w.Placement("box").Node; got != "id-n1" {
				t.Errorf("it is on %s, without the runtime", got)
			}
			h.Want(http.StatusNoContent, "", wire.Del, "/containers/box", "")
		}
		for _, name := range []string{"one", "two", "three"} { // the directory is that of n2
			h.Want(http.StatusCreated, "", wire.Post, "/volumes/create", `{"Name":"`+name+`","DriverOpts":{"type":"none","o":"bind","device":"/srv"}}`)
			apitest.WantList(t, "hosts with the directory", w.HostsWithObject(name), "id-n2")
			w.Hosts[0].Create("of-"+name, apitest.BodyWithVolume(name))
			if got := w.Placement("of-" + name).Node; got != "id-n2" {
				t.Errorf("it is on %s, without its directory", got)
			}
		}
	})
}

func TestADirectoryOfASharedServerTiesToAllHostsThatHaveIt(t *testing.T) {
	apitest.InWorld(t, 3, func(w *apitest.World) {
		nas := ledger.Mount{Path: "/data", Source: "nas:/export", Address: "10.0.0.5:/export"}
		byAddress := nas
		byAddress.Source = nas.Address
		w.Hosts[0].Machine.Mount(nas, ledger.Mount{Path: "/data/scratch"})
		w.Hosts[1].Machine.Mount(byAddress)
		w.Hosts[2].Machine.Mount(ledger.Mount{Path: "/data", Source: "other:/export"})
		time.Sleep(2 * time.Minute)
		using := func(dir, host string) string {
			return `{"Image":"busybox","Labels":{"ddocker.node":"` + host + `"},"HostConfig":{"Binds":["` + dir + `:/in"]}}`
		}
		w.Hosts[0].Create("there", `{"Image":"busybox","Env":["constraint:node!=n1"],"HostConfig":{"Binds":["/data/sets:/in"]}}`)
		if got := w.Placement("there").Node; got != "id-n2" {
			t.Errorf("it is on %s, want n2, which has the same files", got)
		}
		for dir, why := range map[string]string{
			"/data/scratch/x": "volume /data/scratch/x is local to it", "/database": "volume /database is local to it",
			"/data": "volume /data contains a mount that is local to host n1",
		} {
			w.Hosts[0].Want(http.StatusServiceUnavailable, why, wire.Post, "/v1.41/containers/create?name=no", strings.Replace(using(dir, ""), `"Labels":{"ddocker.node":""}`, `"Env":["constraint:node!=n1"]`, 1))
		}
		w.Hosts[0].Create("chosen", using("/data", "n3")) // users who name a host know what it has
	})
}
