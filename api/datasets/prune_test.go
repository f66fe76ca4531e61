package datasets_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

func askingForPrune(query string) string {
	return string(wire.Raw([]protocol.PlannedRequest{{Method: wire.Post, URL: protocol.PathPruneDatasets + "?" + query}}))
}

// plans checks a user's plan of a prune, and returns the body that approves it.
func (l lab) plans(user, query string, want ...string) string {
	l.Helper()
	plan := apitest.Read[protocol.Plan](l.World, l.as(user).Want(http.StatusOK, "", wire.Post, protocol.PathPlan, askingForPrune(query)))

	var got []string
	approved := protocol.DatasetPrune{Owners: map[string]string{}}
	for _, e := range plan.Effects {
		got = append(got, strings.TrimSpace(e.Name+" "+e.Detail))
		if e.Change == protocol.ChangeRemoved {
			approved.Owners[e.ID] = e.Owner
		}
	}
	apitest.WantList(l.T, query, got, want...)
	return string(wire.Raw(approved))
}

func TestAPruneTakesOnlyOldVersionsOfItsScope(t *testing.T) {
	inLab(t, func(l lab) {
		const newest = " newest, see --keep"
		for _, owner := range []string{"ann", "bob", "ann", "bob"} {
			l.add("rows", owner, "old")
		}
		time.Sleep(2 * time.Minute)
		l.add("rows", "ann", "new")

		l.plans("ann", "keep=2", "rows@1", "rows@3"+newest, "rows@5"+newest)
		l.plans("ann", "older=1m&keep=0", "rows@1", "rows@3")
		l.plans("bob", "older=1m&name=rows", "rows@2", "rows@4"+newest)
		l.plans("root", "older=1m")
		l.plans("root", "name=bob/rows&keep=0", "rows@2", "rows@4")
		l.as("root").Want(http.StatusNotFound, "your own", wire.Post, protocol.PathPlan, askingForPrune("name=rows"))
		for query, status := range map[string]int{"all-users=1": 403, "name=ann/rows": 403, "keep=-1": 400, "older=": 400, "name=rows@2": 400} {
			l.as("bob").Want(status, "", wire.Post, protocol.PathPruneDatasets+"?"+query, "{}")
		}

		const ofAll = "older=1m&all-users=1"
		approved := l.plans("root", ofAll, "rows@1", "rows@2", "rows@3", "rows@4"+newest)
		l.as("bob").Want(http.StatusOK, `["rows@2"]`, wire.Post, protocol.PathPruneDatasets, approved)
		l.as("root").Want(http.StatusOK, `["rows@1","rows@3"]`, wire.Post, protocol.PathPruneDatasets+"?"+ofAll, approved)
		l.as("ann").Want(http.StatusOK, "rows@3 was removed by root", wire.Get, protocol.PathNotices, "")
	})
}

func TestAPruneSparesWhatHasChangedSinceItsPlan(t *testing.T) {
	inLab(t, func(l lab) {
		const query = "keep=0&all-users=1"
		for _, name := range []string{"gift", "rows", "rows"} {
			l.add(name, "ann", "a")
		}
		approved := l.plans("root", query, "gift@1", "rows@1", "rows@2")

		l.add("rows", "ann", "b")
		l.Propose(ledger.Command{ID: "give", Chown: &ledger.Chown{Kind: ledger.KindDataset, Keys: []string{"gift"}, To: "bob"}})
		l.ShareDataset("rows", "ann")
		l.as("bob").Create("nb", mounting("ann/rows@1"))
		l.as("root").Want(http.StatusOK, `["rows@2"]`, wire.Post, protocol.PathPruneDatasets+"?"+query, approved)

		l.plans("ann", "keep=0", "rows@1 mounted by container nb", "rows@3")
		l.SetVisibility("own")
		l.plans("ann", "keep=0", "rows@1 mounted by another user's container", "rows@3")
	})
}

func TestAVersionsAgeCountsFromTheEndOfItsLastUse(t *testing.T) {
	inLab(t, func(l lab) {
		const query = "older=1h&keep=0"
		l.add("rows", "ann", "a")
		l.as("ann").Create("training", mounting("rows@1"))
		l.as("ann").Want(http.StatusNoContent, "", wire.Post, "/containers/training/start", "")
		time.Sleep(2 * time.Hour)

		l.as("ann").Want(http.StatusNoContent, "", wire.Del, "/containers/training?force=1", "")
		time.Sleep(time.Minute)
		l.plans("ann", query)

		time.Sleep(time.Hour)
		l.plans("ann", query, "rows@1")
	})
}
