package cluster_test

import (
	"net/http"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/settings"
)

func TestAnAccountHasTheCallersOwnResourcesAndLimits(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		h.Want(http.StatusOK, `{"User":"alice","Role":"admin","Held":{},"Exact":{"Held":0,"Quota":null,`, wire.Get, protocol.PathAccount, "")
		w.SetLimits(settings.Limit{GPUs: new(3.0), HardGPUs: new(2.0), Idle: time.Second})
		w.SetVisibility("own")
		w.RunAs("bob", "first", apitest.BodyWithGPUs(1, "", `,"AutoRemove":true,"NanoCpus":500000000,"Memory":104857600`))
		w.RunAs("bob", "second", apitest.BodyWithGPUs(1, `,"ddocker.spare":""`, ""))
		h.Want(http.StatusOK, `{"User":"bob","Role":"user","Held":{"MilliCPU":500,"Memory":104857600,"GPUs":2},`+
			`"Limits":{"GPUs":3,"HardGPUs":2,"GPUsUsed":1,"HardGPUsUsed":1,"Time":0,"Idle":1000000000},`+
			`"Exact":{"Held":2,"Quota":3,"HardLimit":2,"QuotaUsed":1,"HardLimitUsed":1}}`, wire.Get, protocol.PathAccount, "")
		w.As("carol", ledger.Member)
		h.Want(http.StatusOK, `"Held":{},"Limits":{"GPUs":3,"HardGPUs":2,"GPUsUsed":0,"HardGPUsUsed":0,`, wire.Get, protocol.PathAccount, "")
	})
}
