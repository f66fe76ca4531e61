package blackbox

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/settings"
)

const gib = 1 << 30

// setDefaults changes only these of the settings.
func setDefaults(w *apitest.World, d settings.Defaults, buffer settings.Buffer) {
	s := ledger.See(w.Log.Replica(), (*ledger.Ledger).Settings)
	s.Defaults, s.Buffer = d, buffer
	w.Configure(s)
	w.Settle()
}

// wantSize compares the limits in the engine, and what the ledger has reserved, in thousandths of a core and GiB.
func wantSize(w *apitest.World, name, want string) {
	w.Helper()
	has, asks := w.Hosts[0].Inspect(name).HostConfig, w.Placement(name).Request
	got := fmt.Sprintf("limit %d/%d, reserved %d/%d", has.NanoCpus/1e6, has.Memory/gib, asks.MilliCPU, asks.Memory/gib)
	if got != want {
		w.Errorf("%s has %s, want %s", name, got, want)
	}
}

var labDefaults = settings.Defaults{MilliCPU: 1000, Memory: 2 * gib, MemoryPerGPU: 3 * gib}

func TestDefaultsLimitAContainerAndReserveNothing(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.SetLimits(settings.Limit{})
		h := w.Hosts[0]
		h.Create("older", apitest.Busybox)
		setDefaults(w, labDefaults, settings.Buffer{})

		withHost := func(fields string) string { return `{"Image":"busybox","HostConfig":{` + fields + `}}` }
		for _, c := range []struct{ name, body, want string }{
			{"plain", apitest.Busybox, "limit 1000/2, reserved 0/0"},
			{"one-gpu", apitest.BodyWithGPUs(1, "", ""), "limit 1000/3, reserved 0/0"},
			{"all-gpus", apitest.BodyWithGPUs(-1, "", ""), "limit 1000/6, reserved 0/0"},
			{"own-memory", withHost(`"Memory":5368709120`), "limit 1000/5, reserved 0/5"},
			{"own-cores", withHost(`"NanoCpus":1500000000`), "limit 1500/2, reserved 1500/0"},
			{"cpuset", withHost(`"CpusetCpus":"0-1"`), "limit 0/2, reserved 0/0"},
			{"soft-limit", withHost(`"MemoryReservation":4294967296`), "limit 1000/4, reserved 0/0"},
			{"swap-limit", withHost(`"MemorySwap":1073741824`), "limit 1000/1, reserved 0/0"},
			{"period", withHost(`"CpuPeriod":50000`), "limit 1000/2, reserved 0/0"},
		} {
			h.Create(c.name, c.body)
			wantSize(w, c.name, c.want)
			h.Want(http.StatusNoContent, "", wire.Del, "/containers/"+c.name, "")
		}
		wantSize(w, "older", "limit 0/0, reserved 0/0")
	})
}

func TestDefaultsBeyondAHostKeepNothingFromStarting(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		setDefaults(w, settings.Defaults{MilliCPU: 999_000, Memory: 999 * gib}, settings.Buffer{Cores: 1, Memory: gib})
		host := ledger.See(w.Log.Replica(), (*ledger.Ledger).Hosts)[0]
		for _, name := range []string{"first", "second", "third"} {
			w.Hosts[0].Start(name, "n1")
			wantSize(w, name, fmt.Sprintf("limit %d000/%d, reserved 0/0", host.Cores.Count()-1, host.Memory/gib-1))
		}
	})
}

func TestDefaultsStayDefaultsInEveryCopyOfAContainer(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.SetLimits(settings.Limit{})
		w.Led.Store(true)
		setDefaults(w, labDefaults, settings.Buffer{})
		h := w.Hosts[0]
		h.Create("nb", apitest.BodyOn("n1"))
		setDefaults(w, settings.Defaults{Memory: 4 * gib}, settings.Buffer{})

		// Copies are new containers, and get the present defaults.
		h.Want(http.StatusCreated, "", wire.Post, protocol.FillPath(protocol.PathDebug, "nb")+"?name=debug", "{}")
		wantSize(w, "debug", "limit 0/4, reserved 0/0")
		seen := apitest.Read[struct{ Config, HostConfig wire.Row }](w, h.Want(http.StatusOK, "", wire.Get, "/containers/nb/json", ""))
		seen.Config["HostConfig"] = wire.Raw(seen.HostConfig)
		h.Create("watched", string(wire.Raw(seen.Config)))
		wantSize(w, "watched", "limit 0/4, reserved 0/0")

		move := protocol.FillPath(protocol.PathMove, "nb")
		for _, step := range [][2]string{
			{`{"host":"n2"}`, "limit 1000/2, reserved 0/0"},
			{`{"host":"n2","gpus":[{"count":1}]}`, "limit 1000/3, reserved 0/0"},
			{`{"host":"n2","memory":8589934592}`, "limit 1000/8, reserved 0/8"},
		} {
			h.Want(http.StatusOK, "", wire.Post, move, step[0])
			time.Sleep(time.Minute)
			wantSize(w, "nb", step[1])
		}
	})
}

func TestAnUpdateReservesOnlyWhatItNames(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		setDefaults(w, labDefaults, settings.Buffer{})
		w.Hosts[0].Start("nb", "n1")
		w.Hosts[0].Want(http.StatusOK, "", wire.Post, "/containers/nb/update", `{"Memory":3221225472}`)
		time.Sleep(10 * time.Minute)
		wantSize(w, "nb", "limit 1000/3, reserved 0/3")
	})
}

func TestARefusedUpdateLeavesAStoppedContainerItsSize(t *testing.T) {
	for _, status := range []int{http.StatusConflict, http.StatusInternalServerError} {
		apitest.InWorld(t, 2, func(w *apitest.World) {
			w.SetLimits(settings.Limit{})
			h := w.Hosts[0]
			w.RunAs("alice", "nb", apitest.BodyWithGPUs(1, "", `,"Memory":1073741824`))
			h.Want(http.StatusNoContent, "", wire.Post, "/containers/nb/stop", "")
			w.Settle()

			h.Twin.RefuseWith(status, func(r *http.Request) string {
				if strings.HasSuffix(r.URL.Path, "/update") {
					return "Memory limit should be smaller than already set memoryswap limit"
				}
				return ""
			})
			h.Want(status, "memoryswap", wire.Post, "/containers/nb/update", `{"Memory":3221225472}`)
			w.Settle()
			wantSize(w, "nb", "limit 0/1, reserved 0/1")
		})
	}
}

func TestWhyNamesTheDefaultAfterAKillForMemory(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.SetLimits(settings.Limit{})
		setDefaults(w, labDefaults, settings.Buffer{})
		h := w.Hosts[0]
		h.Start("nb", "n1")
		h.Twin.Exit("nb", 137)
		time.Sleep(time.Minute)
		h.Want(http.StatusOK, "the lab's default of 2 GiB", wire.Get, "/ddocker/why/nb", "")
	})
}
