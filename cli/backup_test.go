package cli

import (
	"io"
	"net/http"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"ddocker/protocol"
)

func TestBackupShowsChangesAndEnds(t *testing.T) {
	g := newAgent(t)
	g.answers("/ddocker/containers/nb/backup", http.StatusOK, asJSON(protocol.Backup{Every: "24h", Copy: protocol.Copy{Host: "gpu3", At: longAgo, Bytes: 12e8}, Lacks: []string{"/sets"}}))
	g.answers("/ddocker/containers/full/backup", http.StatusOK, asJSON(protocol.Backup{Every: "24h", Failing: longAgo, Why: "no room"}))
	for _, args := range [][]string{{"backup", "nb"}, {"backup", "nb", "24h"}, {"backup", "nb", "now"}} {
		wantWords(t, g.runs(t, "", args...).stdout, "nb is backed up every 24h. gpu3 has the backup from 4 Mar 12:00 (", "years old), 1.2GB.", "belong to the host: /sets")
	}
	g.runs(t, "", "backup", "nb", "off").wants(t, 0, "nb has no backup now.\n")
	for _, request := range []string{"POST /ddocker/containers/nb/backup?every=24h", "POST /ddocker/containers/nb/backup?now=1", "DELETE /ddocker/containers/nb/backup"} {
		if !g.received(request) {
			t.Errorf("%s is not among %q", request, g.changes())
		}
	}
	g.runs(t, "", "backup", "full").wants(t, 0, "full is backed up every 24h. There is no backup yet.\nBackups have been failing since 4 Mar 12:00: no room\n")
	g.runs(t, "", "backup", "full", "now").wants(t, 1, "", "the backup of full failed: no room")

	g.features = ""
	if got := g.runs(t, "", "run", "-d", "--backup", "24h", "busybox"); got.code == 0 {
		t.Error("an older agent got --backup")
	} else {
		wantWords(t, got.stderr, "the agent is too old for --backup")
	}
}

// withDeadHost returns an agent that starts nb only after its copy has been revived.
func withDeadHost(t *testing.T) (g *agent, revived *atomic.Bool) {
	g, revived = newAgent(t), &atomic.Bool{}
	g.HandleFunc("POST /containers/nb/start", func(w http.ResponseWriter, _ *http.Request) {
		if revived.Load() {
			w.WriteHeader(http.StatusNoContent)
		} else {
			http.Error(w, "its host does not answer", http.StatusServiceUnavailable)
		}
	})
	g.HandleFunc("/ddocker/containers/nb/revive", func(w http.ResponseWriter, r *http.Request) {
		revived.Store(r.Method == http.MethodPost && r.FormValue("copy") == "7")
		io.WriteString(w, asJSON(protocol.Revival{Name: "nb", From: "gpu2", Since: longAgo, Copy: 7, To: "gpu3", At: longAgo, Empty: []string{"sets"}}))
	})
	return g, revived
}

func TestStartOffersTheCopyAndTakesItOnlyOnAYes(t *testing.T) {
	for answer, code := range map[string]int{"\n": 1, "y\n": 0} {
		g, revived := withDeadHost(t)
		u := g.sitsDown(t, "start", "nb")
		u.waitsFor("Volume sets is shared with other containers and is not in the backup")
		u.waitsFor("gpu2 does not answer (since 4 Mar 12:00). Restore the backup from 4 Mar 12:00 (")
		u.waitsFor(" old) on gpu3? (default: no): ")
		u.types(answer)
		if u.leavesWith(code); revived.Load() != (code == 0) {
			t.Errorf("after %q the agent got %q", answer, g.changes())
		}
	}
	g, revived := withDeadHost(t)
	if g.runs(t, "y\n", "start", "nb").wants(t, 1, "", `"ddocker start --from-backup nb" restores the backup from 4 Mar 12:00`); revived.Load() {
		t.Error("the copy was taken without a terminal")
	}
	g.runs(t, "", "start", "--from-backup", "nb").wants(t, 0, "nb\n", "Volume sets is shared", "nb is on gpu3 now")
}

func TestBackupListsTheCopiesOfRemovedContainersAndRemovesALastOneOnlyOnRequest(t *testing.T) {
	g, old := newAgent(t), protocol.Backup{Every: "24h", Copy: protocol.Copy{Host: "gpu3", At: longAgo, Bytes: 12e8}, LacksVolume: true}
	g.answers(protocol.PathBackups, http.StatusOK, asJSON([]protocol.ListedBackup{
		{Name: "nb", ID: "1111111111119999", Owner: "kim", State: protocol.BackupPresent, Backup: protocol.Backup{Every: "24h"}},
		{Name: "nb", ID: "2222222222229999", Owner: "kim", State: protocol.BackupRemoved, Backup: old},
	}))
	g.HandleFunc("/ddocker/containers/nb/backup", func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodDelete && r.FormValue("force") == "" {
			w.Header().Set(protocol.HeaderRefusal, string(protocol.KindLastCopy))
			http.Error(w, "it may be the last copy", http.StatusConflict)
			return
		}
		io.WriteString(w, asJSON(protocol.Backup{Every: "24h"}))
	})
	g.runs(t, "", "backup", "--format", "{{.ID}} {{.State}} {{.Host}} {{.Size}}:{{.Note}}").
		wants(t, 0, "111111111111 present - -:\n222222222222 removed gpu3 1.2GB:a volume is not in the copy\n")
	wantWords(t, g.runs(t, "", "backup", "nb").stderr, "The removed container nb (222222222222) has the backup from", `"ddocker start --from-backup 222222222222"`)

	if g.runs(t, "y\n", "backup", "nb", "off").wants(t, 1, "", "it may be the last copy"); g.received("DELETE /ddocker/containers/nb/backup?force=1") {
		t.Error("the last copy was removed without a terminal")
	}
	u := g.sitsDown(t, "backup", "nb", "off")
	u.waitsFor("[y/N] ")
	u.types("y\n")
	u.leavesWith(0)
	g.runs(t, "", "backup", "nb", "off", "--force").wants(t, 0, "nb has no backup now.\n")
}

func TestStartFromBackupSetsANewerContainerAside(t *testing.T) {
	g := newAgent(t)
	g.answers("/ddocker/containers/nb/revive", http.StatusOK, asJSON(protocol.Revival{
		Name: "nb", From: "gpu2", Lost: true, Copy: 7, To: "gpu3", At: longAgo, Newer: "abcdef0123", Replaced: map[string]string{"data": "data-replaced"},
	}))
	for _, path := range []string{"/containers/abcdef0123/stop", "/containers/abcdef0123/rename", "/containers/nb/start"} {
		g.answers(path, http.StatusNoContent, "")
	}
	g.runs(t, "", "start", "--from-backup", "nb").wants(t, 0, "nb\n", "will be stopped and renamed to nb-replaced-abcdef", "will be kept as data-replaced")
	want := []string{
		"POST /containers/abcdef0123/stop", "POST /containers/abcdef0123/rename?name=nb-replaced-abcdef",
		"POST /ddocker/containers/nb/revive?copy=7&earlier=true", "POST /containers/nb/start",
	}
	if got := g.changes(); !slices.Equal(got, want) {
		t.Errorf("the agent got %q", got)
	}
}

func TestARestoreOffersBothCopiesAndWarnsOfAnInconsistentOne(t *testing.T) {
	serve := func() (*agent, *atomic.Value) {
		g, taken := newAgent(t), &atomic.Value{}
		g.answers("POST /containers/nb/start", http.StatusNoContent, "")
		g.HandleFunc("/ddocker/containers/nb/revive", func(w http.ResponseWriter, r *http.Request) {
			older := &protocol.Copy{Host: "gpu3", At: longAgo, Consistency: protocol.Consistent}
			offer := protocol.Revival{Name: "nb", From: "gpu2", Copy: 8, To: "gpu3", At: longAgo, Consistency: protocol.Inconsistent, Other: older}
			if r.FormValue(protocol.QueryConsistent) == "true" {
				offer.Copy, offer.Consistency = 7, protocol.Consistent
			}
			taken.Store(r.FormValue("copy"))
			io.WriteString(w, asJSON(offer))
		})
		return g, taken
	}
	for answer, want := range map[string]string{"\n": "8", "y\n": "7"} {
		g, taken := serve()
		u := g.sitsDown(t, "start", "--from-backup", "nb")
		u.waitsFor("Use the older backup? (default: no): ")
		u.types(answer)
		if u.leavesWith(0); taken.Load() != want {
			t.Errorf("after %q the copy %v was started", answer, taken.Load())
		}
	}
	g, taken := serve()
	if g.runs(t, "", "start", "--from-backup", "nb").wants(t, 0, "nb\n", "--consistent restores it", "This backup is inconsistent"); taken.Load() != "8" {
		t.Errorf("a script got the copy %v", taken.Load())
	}
	if g.runs(t, "", "start", "--from-backup", "--consistent", "nb").wants(t, 0, "nb\n", "nb is on gpu3 now"); taken.Load() != "7" {
		t.Errorf("--consistent got the copy %v", taken.Load())
	}
}

func TestBackupSaysHowFarItsCopiesCanBeTrusted(t *testing.T) {
	g := newAgent(t)
	g.answers("/ddocker/containers/db/backup", http.StatusOK, asJSON(protocol.Backup{
		Every: "24h", Copy: protocol.Copy{Host: "gpu3", At: longAgo, Consistency: protocol.Inconsistent, Damaged: true}, Changed: "bank.db in /data",
		Sound: &protocol.Copy{Host: "gpu2", At: longAgo, Consistency: protocol.Consistent, AtHome: true}, Omitted: []protocol.Omission{{Path: "/hf", Why: protocol.OmitCache}},
	}))
	wantWords(t, g.runs(t, "", "backup", "db").stdout, "The backup is damaged", "The backup is inconsistent: bank.db in /data changed", "gpu2 also keeps the backup",
		"db is on the same host", "Not in the backup: /hf (a cache")
}

func TestABackupOnTheHostOfItsVolumeIsPointedOut(t *testing.T) {
	g := newAgent(t)
	is := protocol.Backup{Every: "24h", Copy: protocol.Copy{Host: "gpu3", At: longAgo, Consistency: protocol.Consistent, AtHome: true}}
	g.answers("/ddocker/volumes/home/backup", http.StatusOK, asJSON(is))
	g.answers(protocol.PathVolumeBackups, http.StatusOK, asJSON([]protocol.ListedBackup{{Name: "home", Backup: is}}))
	wantWords(t, g.runs(t, "", "volume", "backup", "home").stdout, "home has moved to the host of its backup")
	wantWords(t, g.runs(t, "", "volume", "backup").stdout, "backup on the same host")
}

func TestARemovedContainerIsNotCalledLost(t *testing.T) {
	if got := describeFate(&protocol.Revival{Name: "db", From: "gpu2", Lost: true, Removed: true}, time.Now()); got != "db on gpu2 was removed" {
		t.Error(got)
	}
}

func TestBackupSaysThatAVolumeHasLeftItsContainer(t *testing.T) {
	g := newAgent(t)
	g.answers("/ddocker/containers/nb/backup", http.StatusOK, asJSON(protocol.Backup{
		Every: "10m", Suspended: true, Awaits: &protocol.VolumeMove{Volume: "work", From: "gpu2", To: "gpu1"},
	}))
	wantWords(t, g.runs(t, "", "backup", "nb").stdout, "nb gets no new backups, because its volume work has moved to gpu2.",
		`"ddocker volume backup work 10m"`, `"ddocker volume move work gpu1"`)
}

func TestAVolumeRestoreGivesContainersUpOnlyOnAYes(t *testing.T) {
	g := newAgent(t)
	g.answers("/ddocker/volumes/home/restore", http.StatusOK, asJSON(protocol.Revival{Name: "home", Copy: 7, To: "gpu3", At: longAgo, GivenUp: []string{"nb"}}))
	g.runs(t, "", "volume", "restore", "home").wants(t, 1, "", "give --yes")
	g.runs(t, "n\n", "volume", "restore", "home").wants(t, 1, "", "nothing was restored")
	if changes := g.changes(); len(changes) > 0 {
		t.Errorf("the agent got %q", changes)
	}
	g.runs(t, "", "volume", "restore", "--yes", "home").wants(t, 0, "home is on gpu3 now.\n", "given up: nb", "on gpu3, 0B.")
}
