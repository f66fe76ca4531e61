package cluster_test

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/fleet"
	"ddocker/api/local"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/trust/audit"
)

// deedOf returns an entry in one line, without times and IDs.
func deedOf(e protocol.AuditEntry) string {
	text := fmt.Sprintf("%s %s %s %s %s %d", e.Node, e.User, e.Method, e.Route, e.Object, e.Status)
	if e.Open {
		text += " open"
	}
	return text
}

func wantDeeds(t *testing.T, got []protocol.AuditEntry, want ...string) {
	t.Helper()
	var have []string
	for _, e := range got {
		have = append(have, deedOf(e))
	}
	if !slices.Equal(have, want) {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(have, "\n"), strings.Join(want, "\n"))
	}
}

// Requests that may change something are recorded, and others are not. The two lists have the
// exceptions.
func TestEveryRowThatMayChangeSomethingIsRecorded(t *testing.T) {
	silent := []string{"POST /containers/{}/resize", "POST /containers/{}/wait", "POST /exec/{}/resize", "POST /ddocker/why", "POST /ddocker/plan"}
	shows := []string{
		"GET /containers/{}/archive", "GET /containers/{}/attach/ws", "GET /containers/{}/export", "GET /containers/{}/logs", "GET /images/get", "GET /images/{}/get",
		"GET /ddocker/containers/{}/backup-archive", "GET /ddocker/volumes/{}/backup-archive", "GET /ddocker/datasets/{}/archive",
		"GET /ddocker/datasets/{}/files", "GET /ddocker/volumes/{}/archive", "GET /ddocker/containers/{}/code",
	}
	for _, row := range apitest.Idle(t).Table {
		name := row.Method + " " + row.Path
		want := row.Method != wire.Get && row.Method != wire.Head
		if slices.Contains(silent, name) || slices.Contains(shows, name) {
			want = !want
		}
		if row.Audited() != want {
			t.Errorf("%s: recorded %v", name, row.Audited())
		}
	}
}

func TestEveryHostTellsWhatWasAskedOfAny(t *testing.T) {
	apitest.InWorld(t, 3, func(w *apitest.World) {
		tick := func() { time.Sleep(time.Millisecond) } // so that entries have an order
		id := w.Hosts[0].Create("web", apitest.BodyOn("n2"))
		tick()
		w.Hosts[1].Want(http.StatusNoContent, "", wire.Post, "/v1.41/containers/"+id+"/start", "")
		tick()
		w.Hosts[1].Want(http.StatusOK, "", wire.Get, "/v1.41/containers/json", "")
		tick()
		w.Hosts[1].Want(http.StatusOK, "", wire.Get, "/v1.41/containers/web/json", "")
		tick()
		w.Hosts[2].Want(http.StatusNoContent, "", wire.Post, "/v1.41/containers/web/kill?signal=KILL", "")
		tick()
		w.Hosts[2].Want(http.StatusNotFound, "", wire.Post, "/v1.41/containers/nobody/stop", "")
		tick()
		w.Hosts[2].Want(http.StatusCreated, "", wire.Post, "/v1.41/networks/create", `{"Name":"blue"}`)
		tick()
		w.Hosts[0].Want(http.StatusNotFound, "", wire.Get, "/v1.41/containers/nobody/logs?stdout=1", "")
		tick()
		w.Hosts[0].Want(http.StatusNoContent, "", wire.Del, "/v1.41/containers/web?force=1&v=1", "")
		tick()
		w.Hosts[0].Want(http.StatusCreated, "", wire.Post, "/ddocker/tokens?uses=3", "")
		for _, h := range w.Hosts {
			all := h.AuditEntries("")
			wantDeeds(t, all,
				"n1 alice POST /containers/create web 201",
				"n2 alice POST /containers/{}/start web 204",
				"n3 alice POST /containers/{}/kill web 204",
				"n3 alice POST /containers/{}/stop nobody 404",
				"n3 alice POST /networks/create blue 201",
				"n1 alice GET /containers/{}/logs nobody 404",
				"n1 alice DELETE /containers/{} web 204",
				"n1 alice POST /ddocker/tokens  201",
			)
			if all[0].Made != id || all[2].Args != "signal=KILL" || all[3].Error != "No such container: nobody" || all[6].Args != "force=1&v=1" || all[7].Made != "its hash" {
				t.Errorf("got %+v", all)
			}
		}
		if text, _ := json.Marshal(w.Hosts[0].AuditEntries("")); strings.Contains(string(text), "the token") {
			t.Errorf("a secret is in %s", text)
		}
		wantDeeds(t, w.Hosts[1].AuditEntries("tail=1"), "n1 alice POST /ddocker/tokens  201")
		wantDeeds(t, w.Hosts[1].AuditEntries("user=bob"))
		wantDeeds(t, w.Hosts[1].AuditEntries("until=1h&tail=1"))
		wantDeeds(t, w.Hosts[1].AuditEntries("since=1h&tail=1&user=alice"), "n1 alice POST /ddocker/tokens  201")
		for _, bad := range []string{"tail=-1", "tail=x", "tail=10001", "since=soon", "until=x"} {
			w.Hosts[1].Want(http.StatusBadRequest, "", wire.Get, "/ddocker/audit?"+bad, "")
		}
	})
}

func TestTheWholeAuditLogHasNoLimit(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		const each = local.MaxTail + 1 // several steps of reading, too
		for _, h := range w.Hosts {
			for i := range each {
				if err := h.Audit.Append(protocol.AuditEntry{Time: time.Now(), User: "bob", Object: fmt.Sprint(i)}); err != nil {
					t.Fatal(err)
				}
			}
		}
		if got := len(w.Hosts[0].AuditEntries("tail=all&user=bob")); got != 2*each {
			t.Errorf("got %d entries of %d", got, 2*each)
		}
	})
}

// The audit log must not give away a build's arguments or the login at a registry.
func TestSecretsAreNotWrittenDown(t *testing.T) {
	query, err := url.ParseQuery(`t=app&buildargs={"PASSWORD":"hunter2"}&remote=https://me:hunter2@x&unknown=hunter2`)
	if err != nil {
		t.Fatal(err)
	}
	if said := fleet.Loggable(query); said != "t=app" {
		t.Errorf("the audit log has %s", said)
	}
}

func TestWhatTheSilentHostsKnowIsSaidToBeMissing(t *testing.T) {
	apitest.InWorld(t, 3, func(w *apitest.World) {
		w.Hosts[0].Create("web", apitest.BodyOn("n1"))
		w.Hosts[1].Create("db", apitest.BodyOn("n1"))
		w.Hosts[1].Fail()
		began := time.Now()
		got := w.Hosts[2].Want(http.StatusOK, `"object":"web"`, wire.Get, "/ddocker/audit", "")
		if got.Header.Get(protocol.HeaderSilent) != "n2" || strings.Contains(got.Body, `"object":"db"`) || time.Since(began) > time.Second {
			t.Errorf("after %s: %v %s", time.Since(began), got.Header, got.Body)
		}
	})
}

func TestFollowersSeeWhatHappensOnAllHostsAndWhatGoesOn(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.Hosts[0].Create("old", apitest.BodyOn("n1"))
		ctx, leave := context.WithCancel(w.Context())
		defer leave()
		req := httptest.NewRequestWithContext(ctx, wire.Get, "http://ddocker/ddocker/audit?follow=1&tail=1", nil)
		req.RequestURI = ""
		resp, err := w.Hosts[0].Client.RoundTrip(req)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		lines := bufio.NewScanner(resp.Body)
		next := func(want string) {
			t.Helper()
			if !lines.Scan() {
				t.Fatalf("the log ends before %s: %v", want, lines.Err())
			}
			if got := deedOf(apitest.Read[protocol.AuditEntry](w, apitest.Answer{Body: lines.Text()})); got != want {
				t.Errorf("got %s, want %s", got, want)
			}
		}
		next("n1 alice POST /containers/create old 201")
		w.Hosts[1].Create("new", apitest.BodyOn("n1"))
		next("n2 alice POST /containers/create new 201")
		w.Hosts[1].Want(http.StatusNoContent, "", wire.Post, "/v1.41/containers/new/start", "")
		next("n2 alice POST /containers/{}/start new 204")
		gone, hang := context.WithCancel(w.Context())
		logs := httptest.NewRequestWithContext(gone, wire.Get, "http://ddocker/v1.41/containers/new/logs?follow=1&stdout=1", nil)
		logs.RequestURI = ""
		open, err := w.Hosts[1].Client.RoundTrip(logs)
		if err != nil {
			t.Fatal(err)
		}
		next("n2 alice GET /containers/{}/logs new 200 open")
		hang()
		open.Body.Close()
		next("n2 alice GET /containers/{}/logs new 200")
		w.Add("n3")
		w.Settle()
		w.Hosts[2].Want(http.StatusNoContent, "", wire.Del, "/v1.41/containers/old", "")
		next("n3 alice DELETE /containers/{} old 204")
	})
}

// A full disk must not keep users from removing things from it.
func TestAFullDiskStopsNobody(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		w.Hosts[0].Audit.Close() // like a full disk, a closed log takes no entries
		w.Hosts[0].Create("web", apitest.BodyOn("n1"))
		w.Hosts[0].Want(http.StatusNoContent, "", wire.Del, "/v1.41/containers/web", "")
	})
}

// An entry is stored data, and may have fields that this release does not write.
func TestEntriesPassAsTheyWereWritten(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		dir := t.TempDir()
		line := `{"time":"2026-11-28T12:00:00Z","user":"alice","newer":{"x":[1]}}`
		if err := os.WriteFile(dir+"/00000001.jsonl", []byte(line+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		log, err := audit.Open(dir)
		if err != nil {
			t.Fatal(err)
		}
		defer log.Close()
		w.Hosts[1].API.Local.Cfg.Audit = log
		if got := w.Hosts[0].Want(http.StatusOK, "", wire.Get, "/ddocker/audit", ""); got.Body != line+"\n" {
			t.Errorf("got %s", got.Body)
		}
	})
}

// Every refusal is recorded, whatever the request was. Only administrators see the entries of
// other users.
func TestDenialsAreRecordedAndUsersSeeTheirOwn(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.Hosts[0].Create("web", apitest.BodyOn("n2"))
		w.Hosts[1].API.Cfg.Caller = func(r *http.Request) (fleet.Caller, error) {
			if r.Header.Get("User-Agent") == "stranger" {
				return fleet.Caller{}, errors.New("nobody knows you")
			}
			return fleet.Caller{Name: "bob", Role: ledger.Member, From: "10.0.0.9"}, nil
		}
		w.Hosts[1].Want(http.StatusForbidden, "", wire.Post, "/v1.41/containers/web/stop", "")
		w.Hosts[1].Want(http.StatusForbidden, "", wire.Get, "/ddocker/tokens", "")
		w.Hosts[1].Want(http.StatusOK, "", wire.Get, "/v1.41/containers/json", "")
		req := httptest.NewRequestWithContext(w.Context(), wire.Get, "http://ddocker/v1.41/containers/json", nil)
		req.RequestURI = ""
		req.Header.Set("User-Agent", "stranger")
		resp, err := w.Hosts[1].Client.RoundTrip(req)
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		own := []string{"n2 bob POST /containers/{}/stop web 403", "n2 bob GET /ddocker/tokens  403"}
		for _, query := range []string{"", "user=bob", "user="} {
			wantDeeds(t, w.Hosts[1].AuditEntries(query), own...)
		}
		all := w.Hosts[0].AuditEntries("")
		wantDeeds(t, all, "n1 alice POST /containers/create web 201", own[0], own[1], "n2  GET /containers/json  401")
		if all[1].From != "10.0.0.9" || all[1].Role != "user" || all[1].Error == "" || all[3].Error != "nobody knows you" {
			t.Errorf("got %+v", all)
		}
		w.Hosts[1].Want(http.StatusForbidden, "", wire.Get, "/ddocker/audit?user=alice", "")
	})
}
