package notices_test

import (
	"context"
	"io"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/fleet"
	"ddocker/api/notices"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine/survey"
	"ddocker/protocol"
	"ddocker/settings"
)

func TestUsersHaveTheirOwnNoticesAndSeeThemOnce(t *testing.T) {
	apitest.InWorld(t, 3, func(w *apitest.World) {
		list := func(h *apitest.Host, path string) []protocol.Notice {
			return apitest.Read[[]protocol.Notice](w, h.Want(http.StatusOK, "", http.MethodGet, path, ""))
		}
		one, other := w.Hosts[1], w.Hosts[2]
		w.As("bob", ledger.Member)
		one.Create("train", `{"Image":"busybox","Labels":{"ddocker.job":"train"}}`)
		time.Sleep(time.Second)
		w.Host(w.Placement("train").Node).Twin.Exit("train", 0)
		time.Sleep(time.Second)
		bobs := list(one, protocol.PathUnseen)
		if len(bobs) != 1 || bobs[0].Text != "job train is done" || bobs[0].User != "bob" {
			t.Fatalf("%+v", bobs)
		}
		ids := `["` + bobs[0].ID + `"]`
		for _, role := range []ledger.Role{ledger.Member, ledger.Admin} {
			w.As("eve", role)
			one.Want(http.StatusNoContent, "", http.MethodPost, protocol.PathUnseen, ids)
			if got := list(one, protocol.PathNotices); len(got) > 0 {
				t.Errorf("another %s gets %+v", role, got)
			}
		}
		w.As("bob", ledger.Member)
		if len(list(other, protocol.PathUnseen)) != 1 {
			t.Error("another user has marked the notice")
		}
		one.Want(http.StatusBadRequest, "list of the IDs", http.MethodPost, protocol.PathUnseen, "{}")
		one.Want(http.StatusNoContent, "", http.MethodPost, protocol.PathUnseen, ids)
		if unseen, all := list(other, protocol.PathUnseen), list(other, protocol.PathNotices); len(unseen) != 0 || len(all) != 1 {
			t.Errorf("on another host %+v of %+v are unseen", unseen, all)
		}
	})
}

func TestOnlyAdministratorsReadTheAddresses(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h := w.Hosts[0]
		h.Want(http.StatusBadRequest, "", http.MethodPost, protocol.PathSettings, `{"notify": ["http://chat.invalid/hush"]}`)
		h.Want(http.StatusOK, "", http.MethodPost, protocol.PathSettings, `{"notify": ["https://chat.invalid/hush"]}`)
		h.Want(http.StatusOK, `"https://chat.invalid/hush"`, http.MethodGet, protocol.PathSettings+"?format=file", "")
		wantNone := func(paths ...string) {
			for _, path := range paths {
				if body := h.Want(http.StatusOK, "", http.MethodGet, path, "").Body; strings.Contains(string(body), "hush") {
					t.Errorf("%s: %s", path, body)
				}
			}
		}
		wantNone(protocol.PathAudit, "/metrics")
		w.As("bob", ledger.Member)
		wantNone(protocol.PathSettings, protocol.PathSettings+"?format=file", "/info", protocol.PathNow, protocol.PathRaft)
	})
}

// chat takes every message.
type chat struct{ bodies []string }

func (c *chat) RoundTrip(r *http.Request) (*http.Response, error) {
	body, err := io.ReadAll(r.Body)
	c.bodies = append(c.bodies, string(body))
	return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody}, err
}

func TestARestartRepeatsNothingAndLosesNothing(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h, checks := w.Hosts[0], 0
		cfg := h.API.Cfg
		cfg.NoticesFile = filepath.Join(t.TempDir(), "notices.json")
		cfg.Checks = func(context.Context, bool) protocol.Checks {
			checks++
			return protocol.Checks{Complaints: []protocol.Complaint{{Host: "n1", Check: "disk", Problem: "it is full"}}}
		}
		runAgent := func(d time.Duration, want ...string) {
			t.Helper()
			ctx, cancel := context.WithTimeout(w.Context(), d)
			defer cancel()
			got := &chat{}
			notices.New(&fleet.Fleet{Cfg: cfg, Log: cfg.Logger}, h.API.Why, h.API.Cluster.SumByOwner).Run(ctx, got)
			if !slices.EqualFunc(got.bodies, want, strings.Contains) {
				t.Errorf("got %q, want %q", got.bodies, want)
			}
		}
		if runAgent(time.Minute); checks > 0 {
			t.Error("the hosts are asked for checks that have no reader")
		}
		s := settings.Default()
		s.Notify = []string{"https://chat.invalid/x"}
		w.Configure(s)
		if runAgent(2*time.Minute, "it is full"); checks != 1 {
			t.Errorf("the hosts are asked %d times", checks)
		}
		h.Create("train", `{"Image":"busybox","Labels":{"ddocker.job":"train"}}`)
		time.Sleep(time.Second)
		h.Twin.Exit("train", 0)
		time.Sleep(2 * time.Minute)
		runAgent(2*time.Minute, "job `train` is done")
		runAgent(time.Minute)
	})
}

func TestTheLargestOwnersOfAFullDiskAreToldOncePerEpisode(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		asked, full, questions := w.Hosts[0], w.Hosts[1], new(atomic.Int32)
		full.API.Notices = notices.New(full.API.Fleet, full.API.Why, func(survey.Content) []protocol.DiskRow { // a twin reports no sizes
			questions.Add(1)
			return []protocol.DiskRow{{Host: "n2", Images: 5e11}, {Host: "n2", Owner: "bob", Volumes: 4e10}, {Host: "n2", Owner: "eve", Logs: 3e10}}
		})
		s, got := settings.Default(), &chat{}
		s.Notify = []string{"https://chat.invalid/x"}
		w.Configure(s)
		ctx, cancel := context.WithCancel(w.Context())
		var running sync.WaitGroup
		running.Go(func() { asked.API.Notices.Run(ctx, got) })
		want := func(user, text string) {
			w.As(user, ledger.Member)
			asked.Want(http.StatusOK, text, http.MethodGet, protocol.PathUnseen, "")
		}
		for range 2 {
			full.Disks.SetFull(true)
			time.Sleep(20 * time.Second)
			want("bob", "Of its 1.1TB, you use 40GB in volumes.")
			want("eve", "[]")
			time.Sleep(time.Minute)
			full.Disks.SetFull(false)
			time.Sleep(5 * time.Second)
			want("bob", "[]")
		}
		cancel()
		running.Wait()
		if questions.Load() != 2 || len(got.bodies) != 2 {
			t.Errorf("%d questions, and the messages %q", questions.Load(), got.bodies)
		}
	})
}
