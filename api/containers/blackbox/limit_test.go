package blackbox

import (
	"fmt"
	"slices"
	"sync"
	"testing"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/machine/engine"
	"ddocker/machine/engine/enginetest"
)

func TestLimitsChangeThroughTheLedger(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		h.Create("web", `{"Image":"busybox","Labels":{"ddocker.node":"n2"},"HostConfig":{"NanoCpus":1000000000,"Memory":1073741824}}`)
		h.Create("log", apitest.BodyOn("n2"))
		h.Want(204, "", wire.Post, "/containers/log/start", "")
		for _, c := range []struct{ body, want string }{
			{`{"nanocpus":2000000000}`, `engine: cpuset "0-1", 2000000000 nano, 1073741824 bytes; ledger: cores "0-1", 0 milli, 1073741824 bytes`},
			{`{"CpusetCpus":"2","Memory":2147483648}`, `engine: cpuset "2", 1000000000 nano, 2147483648 bytes; ledger: cores "2", 0 milli, 2147483648 bytes`},
			{`{"CpuQuota":150000}`, `engine: cpuset "", 1500000000 nano, 2147483648 bytes; ledger: cores "", 1500 milli, 2147483648 bytes`},
			{`{"CpuQuota":0,"Memory":0,"RestartPolicy":{"Name":"always"}}`, `engine: cpuset "", 1500000000 nano, 2147483648 bytes; ledger: cores "", 1500 milli, 2147483648 bytes`},
			{`{"NanoCpus":3000000000}`, `engine: cpuset "0-2", 3000000000 nano, 2147483648 bytes; ledger: cores "0-2", 0 milli, 2147483648 bytes`},
		} {
			h.Want(200, "", wire.Post, "/containers/web/update", c.body)
			w.Settle()
			h.WantLimits("web", c.want)
		}
		list, err := w.Hosts[1].Docker.Containers(w.Context())
		if at := slices.IndexFunc(list, func(c engine.Container) bool { return c.Name == "log" }); err != nil || at < 0 || !slices.Equal(list[at].Cores, []int{3}) {
			t.Errorf("the container without cores of its own is not on the last core: %+v, %v", list, err)
		}
	})
}

func TestGrownLimitsMustBeFree(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		h.Create("web", `{"Image":"busybox","Labels":{"ddocker.node":"n2"},"HostConfig":{"NanoCpus":1000000000,"Memory":1073741824}}`)
		h.Create("db", `{"Image":"busybox","Labels":{"ddocker.node":"n2"},"HostConfig":{"NanoCpus":2000000000,"Memory":8589934592}}`)
		before := h.Limits("web")
		for body, words := range map[string]string{
			`{"NanoCpus":3000000000}`:  "cannot change the limits of container web to 3 cores, 1 GiB: n2 has 2 cores free",
			`{"Memory":17179869184}`:   "n2 has 8 GiB free",
			`{"CpusetCpus":"1-2"}`:     "n2 has some of cores 1-2 in use",
			`{"Memory":1099511627776}`: "n2 has only 16 GiB in all",
		} {
			h.Want(503, words, wire.Post, "/containers/web/update", body)
			h.WantLimits("web", before)
		}
		h.Want(400, "", wire.Post, "/containers/web/update", `{"CpusetCpus":"x"}`)
		h.Want(404, "No such container", wire.Post, "/containers/nobody/update", `{"Memory":17179869184}`)
		// The engine refuses what the ledger grants, so the old grant is restored.
		h.Want(400, "Minimum memory limit", wire.Post, "/containers/web/update", `{"Memory":1,"NanoCpus":2000000000}`)
		h.WantLimits("web", before)
	})
}

func TestAnUpdateWithoutAnAnswerGivesNothingAway(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h := w.Hosts[0]
		h.Create("web", `{"Image":"busybox","HostConfig":{"NanoCpus":3000000000}}`)
		h.Twin.FailAfterSuccess(enginetest.Update)
		h.Want(500, "after the fact", wire.Post, "/containers/web/update", `{"NanoCpus":4000000000}`)
		h.WantLimits("web", `engine: cpuset "0-3", 4000000000 nano, 0 bytes; ledger: cores "0-3", 0 milli, 0 bytes`)
		var asking sync.WaitGroup // updates at the same time are carried out one after another
		for range 3 {
			asking.Go(func() { h.Want(200, "", wire.Post, "/containers/web/update", `{"NanoCpus":2000000000}`) })
		}
		asking.Wait()
		h.WantLimits("web", `engine: cpuset "0-1", 2000000000 nano, 0 bytes; ledger: cores "0-1", 0 milli, 0 bytes`)
		h.Create("other", `{"Image":"busybox","HostConfig":{"NanoCpus":2000000000}}`)
		h.WantLimits("other", `engine: cpuset "2-3", 0 nano, 0 bytes; ledger: cores "2-3", 0 milli, 0 bytes`)
	})
}

func TestAQuotaChangesInItsOwnForm(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h := w.Hosts[0]
		h.Create("web", `{"Image":"busybox","HostConfig":{"CpuQuota":50000,"CpuPeriod":100000}}`)
		for _, c := range []struct {
			body          string
			quota, period int64
			ledger        string
		}{
			{`{"CpuPeriod":40000}`, 50000, 40000, `cores "", 1250 milli`},
			{`{"Memory":1073741824}`, 50000, 40000, `cores "", 1250 milli`},
			{`{"CpuQuota":33333}`, 33333, 40000, `cores "", 834 milli`},
			{`{"NanoCpus":1500000000}`, 60000, 40000, `cores "", 1500 milli`},
			{`{"CpuQuota":200000,"CpuPeriod":100000}`, 200000, 100000, `cores "0-1", 0 milli`},
			{`{"CpusetCpus":"3"}`, 100000, 100000, `cores "3", 0 milli`},
		} {
			h.Want(200, "", wire.Post, "/containers/web/update", c.body)
			p, e := w.Placement("web"), h.Inspect("web").HostConfig
			if got := fmt.Sprintf("cores %q, %d milli", p.Grant.Cores, p.Grant.MilliCPU); got != c.ledger || e.CPUQuota != c.quota || e.CPUPeriod != c.period || e.NanoCpus != 0 {
				t.Errorf("%s: ledger: %s, engine: %+v", c.body, got, e)
			}
		}
		before := *w.Placement("web")
		h.Want(503, "cannot change the limits of container web to 10 cores", wire.Post, "/containers/web/update", `{"CpuPeriod":10000}`) // ten cores
		if p := w.Placement("web"); !p.Grant.Cores.Equal(before.Grant.Cores) {
			t.Errorf("the ledger holds %+v", p.Grant)
		}
		h.Create("log", `{"Image":"busybox","HostConfig":{"NanoCpus":500000000}}`)
		h.Want(409, "CPU Period cannot be updated", wire.Post, "/containers/log/update", `{"CpuPeriod":10000}`)
	})
}
