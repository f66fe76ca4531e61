package blackbox

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/local"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

type cacheEntry struct {
	ID        string
	CreatedAt time.Time
}

// buildCache stands between a host and its engine, which has no such cache. It notes the filters of each prune.
type buildCache struct {
	engine  http.RoundTripper
	entries []cacheEntry
	next    string // the entry that the next build makes
	prunes  []string
}

func (b *buildCache) add(id string) {
	time.Sleep(time.Second)
	b.entries = append(b.entries, cacheEntry{id, time.Now()})
	time.Sleep(time.Second)
}

func (b *buildCache) RoundTrip(r *http.Request) (*http.Response, error) {
	switch {
	case strings.HasSuffix(r.URL.Path, "/build"):
		b.add(b.next)
	case strings.HasSuffix(r.URL.Path, "/build/prune"):
		b.prunes = append(b.prunes, r.URL.Query().Get("filters"))
	case strings.HasSuffix(r.URL.Path, "/system/df"):
		answer := &wire.Recorder{Headers: http.Header{}}
		wire.Reply(answer, http.StatusOK, map[string][]cacheEntry{"BuildCache": b.entries})
		return answer.Response(r), nil
	}
	return b.engine.RoundTrip(r)
}

func TestUsersPruneWhatTheirOwnBuildsHaveCached(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		asked, builder := w.Hosts[0], w.Hosts[1]
		builder.Twin.AddLayered("base:1", []byte("base"))
		cache := &buildCache{engine: builder.Docker.RoundTripper()}
		builder.API.Local.Proxy = wire.Forward(cache, "the Docker Engine", builder.API.Log, new(wire.Buffers))

		cache.add("older")
		for _, build := range [][2]string{{"alice", "first"}, {"bob", "similar1x"}, {"alice", "similar2x"}, {"alice", "fourth"}} {
			w.As(build[0], ledger.Member)
			cache.next = build[1]
			w.WantWords(builder.Build("version=2", "FROM base:1\n"), "Successfully")
		}
		w.Settle()
		cache.add("by the host's own docker")

		for _, c := range []struct {
			user          string
			role          ledger.Role
			filters, want string
		}{
			{"alice", ledger.Member, `{}`, `{"id":{"^(firs|four|similar2)":true}}`},
			{"bob", ledger.Member, `{"until":["1h"]}`, `{"id":{"^(similar1)":true},"until":{"1h":true}}`},
			{"alice", ledger.Member, `{"id":["2"]}`, `{"id":{"^(similar2)":true}}`},
			{"alice", ledger.Member, `{"id":["similar1"]}`, ""},
			{"carol", ledger.Member, `{}`, ""},
			{"dora", ledger.Admin, `{}`, ""},
			{"dora", ledger.Admin, `{"until":["1h"],"label":["ddocker.all-users"]}`, `{"until":{"1h":true}}`},
		} {
			cache.prunes = nil
			w.As(c.user, c.role)
			asked.Want(http.StatusOK, "", wire.Post, "/build/prune?filters="+c.filters, "")
			if got := strings.Join(cache.prunes, " "); got != c.want {
				t.Errorf("%s with %s: the engine got %q, want %q", c.user, c.filters, got, c.want)
			}
		}

		builder.FailAndSettle()
		for user, role := range map[string]ledger.Role{"bob": ledger.Member, "dora": ledger.Admin} {
			w.As(user, role)
			answer := asked.Want(http.StatusOK, "", wire.Post, "/build/prune", "")
			w.WantWords(answer.Header.Get(protocol.HeaderWarning), "skipped", builder.API.Cfg.Name)
		}
	})
}

func TestNobodyIsBuildingAfterACrash(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h := w.Hosts[0]
		w.As("bob", ledger.Member)
		endBuild := h.OpenBuild("")
		defer func() { _ = endBuild("") }() // it has built nothing
		w.Settle()
		beforeCrash := time.Now()
		time.Sleep(time.Second)

		restarted := local.New(h.API.Local.Cfg)

		answer := httptest.NewRecorder()
		restarted.ServeHTTP(answer, httptest.NewRequestWithContext(w.Context(), http.MethodGet, local.PathBuilt, nil))
		var built local.Built
		if err := json.Unmarshal(answer.Body.Bytes(), &built); err != nil {
			t.Fatal(err)
		}
		if !slices.Equal(built.FindBuilders(beforeCrash), []string{"bob"}) || len(built.FindBuilders(time.Now())) > 0 {
			t.Errorf("the builders are %+v, want bob until the restart", built.Builders)
		}
	})
}
