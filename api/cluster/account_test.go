package cluster_test

import (
	"encoding/json"
	"net/http"
	"slices"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/fleet"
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

func TestTheListOfUsersHasAllWhoUseTheCluster(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		w.SetLimits(settings.Limit{GPUs: new(3.0)})
		w.RunAs("dave", "nb", apitest.BodyWithGPUs(1, "", ""))
		ask := func(who fleet.Caller, query string) (dave *protocol.User) {
			var users []protocol.User
			if err := json.Unmarshal(w.AsCaller(who, wire.Get, protocol.PathUsers+query, "").Body.Bytes(), &users); err != nil {
				t.Fatal(err)
			}
			if at := slices.IndexFunc(users, func(u protocol.User) bool { return u.Name == "dave" }); at >= 0 {
				dave = &users[at]
			}
			return dave
		}

		admin, carol := fleet.Caller{Name: "root", Role: ledger.Admin}, fleet.Caller{Name: "carol", Role: ledger.Member}
		if dave := ask(admin, ""); dave != nil {
			t.Errorf("without the query, the list has %+v", dave)
		}
		if dave := ask(carol, "?use=1"); dave == nil || !dave.IsUnadded || dave.Use.Exact.Held != 1 || *dave.Use.Exact.Quota != 3 {
			t.Errorf("dave is %+v", dave)
		}

		w.As("root", ledger.Admin)
		w.SetVisibility("own")
		if ask(carol, "?use=1") != nil || ask(admin, "?use=1") == nil {
			t.Error(`with the visibility "own", only an administrator should see dave`)
		}
		h.Want(http.StatusCreated, "", wire.Post, protocol.PathUsers+"?name=dave&role=user", "")
		if dave := ask(carol, "?use=1"); dave == nil || dave.IsUnadded || dave.Use != nil {
			t.Errorf("carol sees %+v", dave)
		}
	})
}
