package why_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/local"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// fetching is a host's datasets with a copy that stands still.
type fetching struct {
	local.Datasets
	fetch *protocol.Fetch
}

func (f fetching) Fetches() []protocol.Fetch { return []protocol.Fetch{*f.fetch} }

func TestViewsSayWhatBecomesOfAnAwaitedDataset(t *testing.T) {
	apitest.InWorld(t, 3, func(w *apitest.World) {
		w.SetVisibility("own")
		h := w.Hosts[0]
		d := h.AddDataset("secret", "bob", map[string]string{"labels.csv": "1"})
		time.Sleep(time.Minute) // for the second copy
		target := w.Hosts[1]
		if ledger.See(h.Replica, func(l *ledger.Ledger) bool { return l.Dataset(d.ID).IsOn(target.ID) }) {
			target = w.Hosts[2]
		}
		name := target.API.Cfg.Name
		w.As("bob", ledger.Member)
		h.Create("fit", member("fit", `,"ddocker.data":"secret:/data","ddocker.node":"`+name+`"`, ""))
		wantEverywhere := func(asked *apitest.Host, words string) {
			w.Helper()
			for _, path := range []string{protocol.PathJobs, protocol.PathJobs + "/fit?details=1", "/ddocker/queue", "/ddocker/why/fit"} {
				w.As("eve", ledger.Member)
				if got := asked.Ask(wire.Get, path, "").Body; strings.Contains(got, "secret") {
					w.Errorf("%s shows %s", path, got)
				}
				w.As("bob", ledger.Member)
				asked.Want(http.StatusOK, words, wire.Get, path, "")
			}
		}
		wantEverywhere(h, "waits for a copy of dataset secret@1")

		fetch := protocol.Fetch{Host: name, ID: d.ID, Done: 5e8, Total: 2e9}
		target.API.Local.Cfg.Datasets = fetching{target.Node.Datasets, &fetch}
		wantEverywhere(h, "copying dataset secret@1 to "+name+" (25% of 2GB)")

		fetch.Failure = "not enough disk space"
		wantEverywhere(h, name+" could not fetch dataset secret@1: not enough disk space")

		for _, other := range w.Hosts {
			if other != target {
				other.Fail()
			}
		}
		wantEverywhere(target, "all hosts that have dataset secret@1 are down (n1, ")
	})
}
