package cluster_test

import (
	"fmt"
	"net/http"
	"slices"
	"testing"

	"ddocker/api/apitest"
	"ddocker/api/local"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

func disksOf(w *apitest.World) protocol.Disks {
	w.Helper()
	return apitest.Read[struct{ Ddocker protocol.Disks }](w, w.Hosts[0].Want(http.StatusOK, "", wire.Get, "/system/df?ddocker.owners=1", "")).Ddocker
}

// answerLogs replaces what other hosts answer when the first one asks for their logs, and what n2 answers about its space.
func answerLogs(w *apitest.World, answer func(node string, w http.ResponseWriter)) {
	w.Hosts[0].API.Cfg.Peer = func(node string) http.RoundTripper {
		return apitest.RoundTripFunc(func(r *http.Request) (*http.Response, error) {
			if r.URL.Path != local.PathLogSizes && (r.URL.Path != local.PathDiskSpace || node != "id-n2") {
				return w.Peer(node).RoundTrip(r)
			}
			out := &wire.Recorder{Headers: http.Header{}}
			answer(node, out)
			return out.Response(r), nil
		})
	}
}

func TestBytesCountOnceForTheirOwner(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h, ids := w.Hosts[0], map[string]string{}
		for _, user := range []string{"bob", "carol"} {
			w.As(user, ledger.Member)
			ids[user] = h.Create("of-"+user, `{"Image":"busybox","Labels":{"ddocker.node":"n2"},"HostConfig":{"Binds":["`+user+`s:/data"]}}`)
		}
		base, own := ledger.Layer{Chain: "base", Size: 1000}, ledger.Layer{Chain: "own", Size: 25} // compressed
		for _, i := range []ledger.Image{
			{Name: "one:1", ID: "sha256:1", Owner: "bob", Layers: []ledger.Layer{base, own, {Chain: "1", Size: 10}}},
			{Name: "two:1", ID: "sha256:2", Owner: "bob", Layers: []ledger.Layer{base, own, {Chain: "2", Size: 20}}},
			{Name: "three:1", ID: "sha256:3", Owner: "carol", Layers: []ledger.Layer{base, {Chain: "3", Size: 5}}},
			{Name: "alias:1", ID: "sha256:1", Owner: "carol", Layers: []ledger.Layer{base, own, {Chain: "1", Size: 10}}},
		} {
			i.Node = "id-n2"
			w.Propose(ledger.Command{NameImage: &ledger.NameImage{Image: i}})
		}
		w.Propose(ledger.Command{Inherit: &ledger.Inherit{Things: ledger.Things{Given: map[string]string{"given": "carol"}}}})
		h.ReplaceAnswer("/system/df", `{}`)
		w.Hosts[1].ReplaceAnswer("/system/df", fmt.Sprintf(`{"LayersSize":1235,
			"Images":[{"Id":"sha256:1","Size":1210,"SharedSize":1200},{"Id":"sha256:2","Size":1220,"SharedSize":1200},{"Id":"sha256:3","Size":1005,"SharedSize":1000}],
			"Containers":[{"Id":%q,"Names":["/x/link","/of-bob"],"SizeRw":1,"Mounts":[{"Name":"anonymous"}]},{"Id":%q,"Names":["/of-carol"],"SizeRw":2},{"Id":"out","Names":["/out"],"SizeRw":4},{"Id":"given","SizeRw":8}],
			"Volumes":[{"Name":"bobs","UsageData":{"Size":10}},{"Name":"anonymous","UsageData":{"Size":20}},{"Name":"carols","UsageData":{"Size":40}},{"Name":"nfs","UsageData":{"Size":-1}}],
			"BuildCache":[{"Size":7},{"Size":1000,"Shared":true}]}`, ids["bob"], ids["carol"]))
		answerLogs(w, func(_ string, out http.ResponseWriter) {
			wire.Reply(out, http.StatusOK, map[string]int64{ids["bob"]: 100, ids["carol"]: 300})
		})
		rows := []protocol.DiskRow{
			{Host: "n2", Containers: 4, Images: 1000, BuildCache: 7},
			{Host: "n2", Owner: "bob", Containers: 1, Logs: 100, Volumes: 30, Images: 230},
			{Host: "n2", Owner: "carol", Containers: 10, Logs: 300, Volumes: 40, Images: 5},
		}
		logs := []protocol.LogRow{{Host: "n2", Owner: "carol", Container: "of-carol", Size: 300}, {Host: "n2", Owner: "bob", Container: "of-bob", Size: 100}}
		w.As("bob", ledger.Member)
		if got := disksOf(w); !slices.Equal(got.Rows, rows) || !slices.Equal(got.Logs, logs) {
			t.Errorf("got %+v", got)
		}
		w.SetVisibility("own")
		if got := disksOf(w); !slices.Equal(got.Rows, rows[1:2]) || !slices.Equal(got.Logs, logs[1:]) {
			t.Errorf("of his own things, bob sees %+v", got)
		}
	})
}

func TestDiskUsageNamesTheHostsThatItLacks(t *testing.T) {
	apitest.InWorld(t, 4, func(w *apitest.World) {
		answerLogs(w, func(node string, out http.ResponseWriter) {
			if node == "id-n2" {
				wire.Fail(out, http.StatusInternalServerError, "input/output error")
			} else {
				wire.Reply(out, http.StatusOK, map[string]int64{})
			}
		})
		w.Hosts[2].FailAndSettle()
		want := []protocol.MissingUsage{
			{Host: "n1", Why: "could not measure its logs: run \"journalctl -u ddocker\" on host n1 to see why"}, // a twin has no files
			{Host: "n2", Why: "could not measure its logs: run \"journalctl -u ddocker\" on host n1 to see why"},
			{Host: "n3", Why: "does not answer"},
		}
		got := disksOf(w)
		if s := got.Space; len(s) != 4 || s[1].Missing == "" || s[2].Missing != "does not answer" || s[3].Free != 1<<40 {
			t.Errorf("the free space is %+v", s)
		}
		if !slices.Equal(got.Missing, want) || !slices.ContainsFunc(got.Rows, func(r protocol.DiskRow) bool { return r.Host == "n2" && r.Images > 0 }) {
			t.Errorf("got %+v", got)
		}
	})
}
