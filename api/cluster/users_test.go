package cluster_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/fleet"
	"ddocker/api/local"
	"ddocker/api/streams"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// askedAs returns the row's path with one of carol's things in it, or with a host if the route is
// not about users' things.
func askedAs(row *fleet.Route, session string) string {
	ref := "diary"
	switch row.May {
	case fleet.Open, fleet.Lists, fleet.Admins:
		ref = "n1"
	case fleet.OwnSession:
		ref = session
	}
	if row.May&fleet.OfWhat == fleet.OfDataset {
		ref = "carol/diary"
	}
	path := strings.Replace(row.Path, "{}", ref, 1)
	switch row.Path {
	case fleet.PathCommit:
		path += "?container=diary"
	case fleet.PathSave:
		path += "?names=diary"
	case "/events":
		path += fmt.Sprintf("?since=0&until=%d", time.Now().Unix())
	case "/containers/json":
		path += "?all=1"
	case "/images/json":
		path += "?manifests=1"
	case local.PathDiskUsage:
		path += "?verbose=1"
	case "/images/prune":
		path += "?filters=" + url.QueryEscape(`{"dangling":["false"]}`)
	}
	return path
}

// bob tries every route of the table on carol's things. He must not touch any of them, nor do what
// only administrators may.
func TestAnotherUserTouchesNothing(t *testing.T) {
	for _, visibility := range []string{"all", "own"} {
		apitest.InWorld(t, 2, func(w *apitest.World) {
			w.SetVisibility(visibility)
			session, _ := w.CreateSecrets()
			w.Hosts[0].Create("fit", `{"Image":"busybox","Labels":{"ddocker.job":"fit"}}`)
			w.Hosts[1].AddDataset("diary", "carol", map[string]string{"monday": "rain"})
			w.As("bob", ledger.Member)
			for _, row := range apitest.Idle(t).Table {
				row.May = rightOf(&row)
				how := row.May & fleet.HowFar
				if how != fleet.Owns && row.May != fleet.Admins && (how != fleet.Sees || visibility == "all") {
					continue
				}
				path, want := askedAs(&row, session), http.StatusForbidden
				if row.Path == protocol.PathJobShare {
					path = protocol.FillPath(row.Path, "fit")
				}
				if visibility == "own" && row.May != fleet.Admins {
					want = http.StatusNotFound
				}
				if got := w.Hosts[0].Ask(row.Method, path, "{}"); got.Status != want {
					t.Errorf("visibility %s: %s %s as bob: %d %s", visibility, row.Method, path, got.Status, got.Body)
				}
			}
		})
	}
}

// rightOf returns the right that a route demands. Those of volumes' backups check it themselves, because the name may be that
// of a removed volume.
func rightOf(row *fleet.Route) fleet.Right {
	if slices.Contains([]string{protocol.PathVolumeBackup, protocol.PathVolumeBackupArchive, protocol.PathVolumeRestore}, row.Path) {
		return fleet.OwnVolume
	}
	return row.May
}

// The test above relies on the rights in the table. This one checks them: a user who only sees a
// thing may look at it, but not change it.
func TestNobodyChangesWhatIsOthers(t *testing.T) {
	leave := []string{fleet.PathWait, fleet.PathPush, "/images/{}/tag"}
	for _, row := range apitest.Idle(t).Table {
		row.May = rightOf(&row)
		looks := row.Method == wire.Get || row.Method == wire.Head || slices.Contains(leave, row.Path)
		if !looks && strings.Contains(row.Path, "{}") && (row.May&fleet.HowFar == fleet.Sees || row.May == fleet.Lists) {
			t.Errorf("%s %s is open to users who only see the thing", row.Method, row.Path)
		}
	}
}

// bob tries every route that is open to all users, or lists what the caller may see. With
// visibility own, no answer gives away anything of carol's. Whatever bob sends, her things stay.
func TestWhatIsOpenToEverybodyTellsAndTouchesNothingOfOthers(t *testing.T) {
	for _, visibility := range []string{"all", "own"} {
		apitest.InWorldOf(t, 2, map[string][2]string{"n1": {"1.24", "1.56"}, "n2": {"1.24", "1.56"}}, func(w *apitest.World) {
			w.SetVisibility(visibility)
			session, words := w.CreateSecrets()
			w.As("bob", ledger.Member)
			told := 0
			for _, row := range apitest.Idle(t).Table {
				if row.May != fleet.Open && row.May != fleet.Lists || row.Path == "/session" || row.Path == "/grpc" { // which are streams
					continue
				}
				path := askedAs(&row, session)
				for _, version := range []string{"", "/v1.41", "/v1.56"} {
					got := w.Hosts[0].Ask(row.Method, version+path, "{}").Body
					if slices.ContainsFunc(words, func(word string) bool { return strings.Contains(got, word) }) {
						told++
						if visibility == "own" {
							t.Errorf("%s %s tells bob %s", row.Method, path, got)
						}
					}
				}
			}
			if visibility == "all" && told == 0 {
				t.Error("no answer has anything of carol's: the test would find nothing")
			}
			w.As("alice", ledger.Admin)
			h := w.Hosts[1]
			h.Want(http.StatusOK, `"Running":true`, wire.Get, "/containers/diary/json", "")
			for _, path := range []string{"/networks/diary", "/volumes/diary", "/images/diary/json"} {
				h.Want(http.StatusOK, "", wire.Get, path, "")
			}
		})
	}
}

// When a user is removed or gets another role, the user's open streams end.
func TestStreamsEndWithTheirUsersRights(t *testing.T) {
	for how, then := range map[string]*fleet.Caller{"removed": nil, "no admin any more": {Name: "bob", Role: ledger.Member}} {
		t.Run(how, func(t *testing.T) {
			apitest.InWorld(t, 2, func(w *apitest.World) {
				w.As("bob", ledger.Admin)
				h := w.Hosts[0]
				h.Start("web", "n2")
				events := h.Watch("")
				logs := make(chan string, 1)
				resp, err := h.Client.RoundTrip(httptest.NewRequestWithContext(w.Context(), wire.Get, "http://ddocker/containers/web/logs?follow=1&stdout=1&stderr=1", nil))
				if err != nil {
					t.Fatal(err)
				}
				go func() {
					defer resp.Body.Close()
					text, _ := io.ReadAll(resp.Body) // only how it ends matters
					logs <- string(text)
				}()
				time.Sleep(3 * streams.DeadEvery)
				if open := len(h.API.Streams.Open.ByNode()["id-n2"]); open != 1 {
					t.Fatalf("%d streams are open", open)
				}
				w.Mu.Lock()
				w.Caller = then
				w.Mu.Unlock()
				began := time.Now()
				if err := events.Wait(); err == nil {
					t.Error("the events end without an error")
				}
				if got := <-logs; !strings.Contains(got, "bob was removed from the cluster's users, or has another role now") {
					t.Errorf("the log ends with %q", got)
				}
				if took := time.Since(began); took > streams.DeadEvery {
					t.Errorf("it took %v", took)
				}
			})
		})
	}
}

// fullLog is the log of a cluster that can take no further user.
type fullLog struct{ local.Log }

func (fullLog) Propose(context.Context, ledger.Command) (ledger.Result, uint64, error) {
	return ledger.Result{}, 0, &ledger.Refusal{Code: ledger.Conflict, Message: "which is the maximum"}
}

func TestOnlyAUserWhoExistsIsAConflict(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h := w.Hosts[0]
		h.Want(http.StatusCreated, "", wire.Post, "/ddocker/users?name=kim&role=user", "")
		h.Want(http.StatusConflict, "kim", wire.Post, "/ddocker/users?name=kim&role=user", "")
		h.API.Cfg.Log = fullLog{h.API.Cfg.Log}
		h.Want(http.StatusBadRequest, "which is the maximum", wire.Post, "/ddocker/users?name=kim@lab.example&role=user", "")
	})
}
