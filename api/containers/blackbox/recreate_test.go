package blackbox

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

const (
	composeList  = `all=1&filters={"label":["com.docker.compose.project=shop","com.docker.compose.config-hash"]}`
	replaceLabel = `,"com.docker.compose.replace":"db-1"`
)

// composeDB returns compose's create of a database with more labels. Without a volume's name it gets a new anonymous one.
func composeDB(labels, volume string) string {
	return fmt.Sprintf(`{"Image":"busybox","Labels":{"com.docker.compose.project":"shop","com.docker.compose.config-hash":"1"%s},
		"HostConfig":{"Mounts":[{"Type":"volume","Source":%q,"Target":"/data"}]}}`, labels, volume)
}

// withDB plays with a database on n2. Recreate is the path of compose's next create, and volume is the anonymous one.
func withDB(t *testing.T, labels string, play func(w *apitest.World, h *apitest.Host, recreate, volume string)) {
	t.Helper()
	apitest.InWorld(t, 3, func(w *apitest.World) {
		h := w.Hosts[2]
		id := h.Create("db", composeDB(`,"ddocker.node":"n2"`+labels, ""))
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/db/start", "")
		w.Settle()
		in := apitest.Read[struct{ Mounts []struct{ Name string } }](w, h.Want(http.StatusOK, "", wire.Get, "/containers/db/json", ""))
		play(w, h, "/containers/create?name="+id[:12]+"_db", in.Mounts[0].Name)
	})
}

func TestARecreateIsRefusedUntilComposeHasSeenTheOldVolumes(t *testing.T) {
	for name, outage := range map[string]func(w *apitest.World) (end func()){
		"the host is down": func(w *apitest.World) func() {
			w.Hosts[1].Fail()
			return func() {
				w.Mu.Lock()
				defer w.Mu.Unlock()
				delete(w.Down, w.Hosts[1].ID)
			}
		},
		"the engine hangs": func(w *apitest.World) func() {
			w.Hosts[1].Twin.Hang()
			return w.Hosts[1].Twin.Unhang
		},
	} {
		t.Run(name, func(t *testing.T) {
			withDB(t, "", func(w *apitest.World, h *apitest.Host, recreate, volume string) {
				listWhileAway := func() {
					end := outage(w)
					h.Ps(composeList)
					end()
					w.Settle()
				}
				end := outage(w)
				h.Ps(composeList)
				h.Want(http.StatusServiceUnavailable, "its files are on host n2, which does not answer", wire.Post, recreate, composeDB(replaceLabel, ""))
				end()
				w.Settle()

				listWhileAway()
				h.Want(http.StatusConflict, "without its volumes", wire.Post, recreate, composeDB("", ""))
				listWhileAway()
				h.Ps(composeList) // of another client
				h.Want(http.StatusConflict, "without its volumes", wire.Post, recreate, composeDB(replaceLabel, ""))

				listWhileAway()
				h.Ps(composeList)
				h.Want(http.StatusCreated, "", wire.Post, recreate, composeDB(replaceLabel, volume))
				if on := w.Hosts[1].ContainerNames(); len(on) != 2 {
					t.Errorf("n2 has %v", on)
				}
			})
		})
	}
}

func TestANodeThatHasNotListedTheOldVolumesLetsNoRecreateDropThem(t *testing.T) {
	for _, label := range []string{"", replaceLabel} { // by the version of compose
		withDB(t, "", func(w *apitest.World, h *apitest.Host, recreate, volume string) {
			w.Hosts[1].Fail()
			w.Hosts[0].Ps(composeList)
			w.Hosts[1].Return()
			w.Settle()
			h.Ps("") // of a proxy
			h.Want(http.StatusConflict, "without its volumes", wire.Post, recreate, composeDB(label, ""))
			h.Want(http.StatusCreated, "", wire.Post, recreate, composeDB(label, volume))
		})
	}
}

func TestAnonymousVolumesAreRenewedOnRequest(t *testing.T) {
	for _, label := range []string{"", replaceLabel} { // by the version of compose
		withDB(t, "", func(w *apitest.World, h *apitest.Host, recreate, _ string) {
			h.Ps(composeList)
			h.Want(http.StatusCreated, "", wire.Post, recreate, composeDB(label, ""))
			if _, name, _ := strings.Cut(recreate, "="); w.Placement(name).Replaces != w.Placement("db").ID {
				t.Errorf("with the label %q it does not take the old container's place", label)
			}
		})
	}
}

func TestARecreateIsRefusedIfTheContainerHasMovedSinceTheList(t *testing.T) {
	withDB(t, "", func(w *apitest.World, h *apitest.Host, recreate, volume string) {
		h.Want(http.StatusOK, "", wire.Post, "/ddocker/containers/db/move", `{"host":"n1"}`)
		w.Settle()
		h.Want(http.StatusConflict, "has just moved", wire.Post, recreate, composeDB(replaceLabel, volume))
	})
}

func TestARefusedRecreateNamesTheBackupFirst(t *testing.T) {
	withDB(t, `,"ddocker.backup":"24h"`, func(w *apitest.World, h *apitest.Host, recreate, _ string) {
		wantBackupFirst := func(status int) {
			t.Helper()
			said := h.Want(status, "cannot recreate container db", wire.Post, recreate, composeDB(replaceLabel, "")).Body
			if _, advice, _ := strings.Cut(said, "ddocker "); !strings.HasPrefix(advice, "start --from-backup db") {
				t.Error(said)
			}
		}
		w.Hosts[1].FailAndSettle()
		wantBackupFirst(http.StatusServiceUnavailable)
		if _, _, err := w.Log.Replica().Propose(w.Context(), ledger.Command{Remove: &ledger.Remove{Node: w.Hosts[1].ID}}); err != nil {
			t.Fatal(err)
		}
		w.Settle()
		wantBackupFirst(http.StatusConflict)
	})
}

func TestComposeIsNotShownALeftoverWithEmptyVolumes(t *testing.T) {
	for inherits, want := range map[bool]int{true: 2, false: 1} {
		withDB(t, "", func(w *apitest.World, h *apitest.Host, recreate, volume string) {
			if !inherits {
				volume = ""
			}
			h.Ps(composeList)
			h.Want(http.StatusCreated, "", wire.Post, recreate, composeDB(replaceLabel, volume))
			if shown, all := h.Ps(composeList), h.Ps("all=1"); len(shown) != want || len(all) != 2 || shown[len(shown)-1].Names[0] != "/db" {
				t.Errorf("compose sees %v of %v", apitest.FormatContainers(shown), apitest.FormatContainers(all))
			}
		})
	}
}

func TestComposeFindsTheClustersImageInAContainerThatRecordsAManifest(t *testing.T) {
	withDB(t, `,"com.docker.compose.image":"sha256:manifest"`, func(w *apitest.World, h *apitest.Host, _, _ string) {
		for range 2 {
			if got := h.Ps(composeList)[0].Labels["com.docker.compose.image"]; got != h.ImageID("busybox") {
				t.Errorf("the label is %s", got)
			}
			w.Hosts[1].Fail()
		}
	})
}

func TestAnAdminsRecreateDoesNotSwapAUsersVolumeForItsNamesake(t *testing.T) {
	const db = `{"Image":"busybox","Labels":{"com.docker.compose.project":"shop"},"HostConfig":{"Binds":["rows:/data"]}}`
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h := w.Hosts[0]
		w.As("bob", ledger.Member)
		h.Create("other", `{"Image":"busybox","HostConfig":{"Binds":["rows:/data"]}}`)
		w.As("carol", ledger.Member)
		recreate := "/containers/create?name=" + h.Create("db", db)[:12] + "_db"
		w.As("alice", ledger.Admin)
		h.Want(http.StatusConflict, "the name rows means another volume for you than for its owner carol", wire.Post, recreate, db)
		w.As("carol", ledger.Member)
		h.Want(http.StatusCreated, "", wire.Post, recreate, db)
	})
}
