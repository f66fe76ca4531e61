package blackbox

import (
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/images/rpc"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/test/require"
)

// The numbers of fields are those of BuildKit's control.proto, gateway.proto and ops.proto.

const (
	control = "/moby.buildkit.v1.Control/"
	gateway = "/moby.buildkit.v1.frontend.LLBBridge/"
)

// inBuilds runs a test as bob, on a host where carol has the private image hers:1.
func inBuilds(t *testing.T, test func(w *apitest.World, h *apitest.Host)) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h := w.Hosts[0]
		w.As("carol", ledger.Member)
		w.WantWords(h.Build("t=hers:1", "FROM busybox:latest\nRUN hers"), "Successfully tagged")
		w.As("bob", ledger.Member)
		test(w, h)
	})
}

// echoBuildKit answers each call with its request, as that has reached the engine.
func echoBuildKit(h *apitest.Host) (last *rpc.Message) {
	last = new(rpc.Message)
	h.FakeBuildKit(func(_ *http.Request, request rpc.Message) []rpc.Message {
		*last = request
		return []rpc.Message{nil}
	})
	return last
}

func wantRefused(w *apitest.World, h *apitest.Host, method string, request rpc.Message, words string) {
	w.Helper()
	for _, way := range []*http.Transport{h.OverUpgrade(), h.OverHTTP2()} {
		if _, err := h.AskBuildKit(way, method, request); err == nil || !strings.Contains(err.Error(), words) {
			w.Errorf("%s with %q: got %v, want %q", method, request, err, words)
		}
	}
}

func TestBuildKitTakesNoColleaguesName(t *testing.T) {
	inBuilds(t, func(w *apitest.World, h *apitest.Host) {
		reached := echoBuildKit(h)
		old := rpc.Message{}.WithText(3, "image").WithMap(4, map[string]string{"name": "hers:1"})
		second := append(apitest.SolveRequest("mine"), apitest.SolveRequest("hers:1")...)
		for _, request := range []rpc.Message{apitest.SolveRequest("mine,docker.io/library/hers:1"), old, second} {
			wantRefused(w, h, apitest.Solve, request, "belongs to carol")
		}
		wantRefused(w, h, apitest.Solve, apitest.SolveRequest("busybox"), "only admins may reuse")
		wantRefused(w, h, apitest.Solve, apitest.SolveRequest("*"), "invalid image name")
		wantRefused(w, h, apitest.Solve, apitest.SolveRequest("").WithCount(14, 1), "cannot be checked")
		wantRefused(w, h, apitest.Solve, apitest.SolveRequest("").WithText(9, "network.host"), "host-network")
		wantRefused(w, h, gateway+"NewContainer", nil, "only admins")
		wantRefused(w, h, "/containerd.services.content.v1.Content/List", nil, "only admins")

		outputs := url.QueryEscape(`[{"Type":"image","attrs":{"name":"hers:1"}}]`)
		w.WantWords(h.Build("version=2&outputs="+outputs, "FROM busybox:latest"), "409 ", "belongs to carol")
		if *reached != nil || w.LedgerImage("mine:latest") != nil {
			t.Errorf("a refused build has sent %q, or has kept its claim", *reached)
		}
	})
}

func TestBuildsAtTheSameTimeKeepTheirOwners(t *testing.T) {
	inBuilds(t, func(w *apitest.World, h *apitest.Host) {
		endBob, endTwin, endUnnamed, endFailed := h.OpenBuild("his:1"), h.OpenBuild("his:1"), h.OpenBuild(""), h.OpenBuild("failed:1")
		w.As("carol", ledger.Member)
		endCarol := h.OpenBuild("hers:1,hers:2")
		h.Want(http.StatusConflict, "", wire.Post, "/images/busybox/tag?repo=his&tag=1", "")

		for _, name := range []string{"his:1", "hers:2", "pulled:1"} {
			h.Twin.AddLayered(name, []byte(name))
		}
		h.Twin.Tag("hers:2", "hers:1")
		h.Twin.AddLayered("gone:1", []byte("unnamed"))
		unnamed := h.ImageID("gone:1")
		h.Twin.Tag("busybox", "gone:1")
		time.Sleep(2 * time.Hour) // longer than the node waits for a pull

		require.NoError(t, endBob(h.ImageID("his:1")))
		require.NoError(t, endTwin(h.ImageID("his:1")))
		require.NoError(t, endUnnamed(unnamed))
		require.NoError(t, endFailed(""))
		require.NoError(t, endCarol(h.ImageID("hers:2")))
		w.Settle()
		for name, owner := range map[string]string{"his:1": "bob", "hers:1": "carol", "hers:2": "carol", "pulled:1": ""} {
			if i := w.ImageNamed(name); i.Owner != owner || i.ID != h.ImageID(name) {
				t.Errorf("the cluster has %+v for %s", i, name)
			}
		}
		apitest.WantList(t, "owners of the unnamed image", ledger.See(h.Replica, func(l *ledger.Ledger) []string { return l.ImageOwners(unnamed) }), "bob")
		if i := w.LedgerImage("failed:1"); i != nil {
			t.Errorf("a failed build has left %+v", i)
		}
	})
}

func definitionOf(step rpc.Message) rpc.Message { return rpc.Message{}.WithList(1, step) }

func TestNoBuildSharesAColleaguesCache(t *testing.T) {
	inBuilds(t, func(w *apitest.World, h *apitest.Host) {
		const mounts = "build-arg:BUILDKIT_CACHE_MOUNT_NS"
		reached := echoBuildKit(h)
		marksOf := func(user string, given map[string]string) map[string]string {
			w.As(user, ledger.Member)
			_, err := h.AskBuildKit(h.OverUpgrade(), gateway+"Solve", rpc.Message{}.WithText(2, "dockerfile.v0").WithMap(3, given))
			require.NoError(t, err)
			return reached.Map(3)
		}
		hers, his := marksOf("carol", nil), marksOf("bob", nil)
		forged := marksOf("bob", hers)
		for _, key := range []string{mounts, "add-hosts"} {
			if his[key] == "" || his[key] == hers[key] || !strings.HasPrefix(forged[key], his[key]) {
				t.Errorf("%s is %q for her, %q for him, and %q if he gives hers", key, hers[key], his[key], forged[key])
			}
		}

		run := func(marks map[string]string, mount rpc.Message) rpc.Message {
			host, _, _ := strings.Cut(marks["add-hosts"], "=")
			meta := rpc.Message{}.WithList(6, rpc.Message{}.WithText(1, host))
			return rpc.Message{}.WithList(1, definitionOf(rpc.Message{}.WithList(2, rpc.Message{}.WithList(1, meta).WithList(2, mount))))
		}
		cache := func(marks map[string]string) rpc.Message {
			return rpc.Message{}.WithCount(6, 3).WithList(20, rpc.Message{}.WithText(1, marks[mounts]+"//root/.cache"))
		}
		wantRefused(w, h, gateway+"Solve", run(his, cache(hers)), "would share")
		wantRefused(w, h, gateway+"Solve", run(hers, rpc.Message{}.WithCount(6, 1)), "would share")
		_, err := h.AskBuildKit(h.OverUpgrade(), gateway+"Solve", run(his, cache(his)))
		require.NoError(t, err)

		var query url.Values
		engine := h.Docker.RoundTripper()
		h.API.Local.Proxy = wire.Forward(apitest.RoundTripFunc(func(r *http.Request) (*http.Response, error) {
			if strings.HasSuffix(r.URL.Path, "/build") {
				query = r.URL.Query()
			}
			return engine.RoundTrip(r)
		}), "the Docker Engine", h.API.Log, new(wire.Buffers))
		h.Build("version=2&t=his:1", "FROM busybox:latest\nRUN his")
		w.WantWords(query.Get("buildargs")+strings.Replace(query.Get("extrahosts"), ":", "=", 1), his[mounts], his["add-hosts"])
		h.Want(http.StatusCreated, "", wire.Post, "/networks/create", `{"Name":"his"}`)
		h.Create("db", `{"Image":"busybox","HostConfig":{"NetworkMode":"his"}}`)
		if said := h.Build("networkmode=his", "FROM busybox:latest\nRUN hers"); query.Get("nocache") != "1" {
			t.Errorf("the classic builder may take what another network has given: %s", said)
		}
	})
}

func TestNoBuildReadsAPrivateImage(t *testing.T) {
	inBuilds(t, func(w *apitest.World, h *apitest.Host) {
		reached := echoBuildKit(h)
		_, err := h.AskBuildKit(h.OverUpgrade(), apitest.Solve, apitest.SolveRequest(""))
		require.NoError(t, err)
		denied := regexp.MustCompile(reached.Part(12).Part(2).Part(2).Text(1))
		id := w.ImageNamed("hers:1").ID
		for ref, want := range map[string]bool{
			"docker.io/library/hers:1": true, "hers:1@" + id: true, "docker.io/library/other@" + id: true,
			"docker.io/library/hers:10": false, "example.com/hers:1": false, "docker.io/library/busybox:latest": false,
		} {
			if denied.MatchString("docker-image://"+ref) != want {
				t.Errorf("the policy %s denies %s: %v", denied, ref, !want)
			}
		}

		// An old engine ignores the policy.
		steps := definitionOf(rpc.Message{}.WithList(3, rpc.Message{}.WithText(1, "docker-image://docker.io/library/hers:1")))
		h.FakeBuildKit(func(*http.Request, rpc.Message) []rpc.Message {
			return []rpc.Message{rpc.Message{}.WithList(3, rpc.Message{}.WithList(3, rpc.Message{}.WithList(2, steps)))}
		})
		wantRefused(w, h, gateway+"Solve", rpc.Message{}.WithText(2, "dockerfile.v0"), "belongs to carol")
		wantRefused(w, h, gateway+"ResolveImageConfig", rpc.Message{}.WithText(1, "hers:1"), "belongs to carol")

		for _, dockerfile := range []string{"FROM hers:1", "FROM " + id, "ARG A\nFROM ${A:-hers}:1", "FROM busybox\nCOPY \\\n --from=hers:1 / /"} {
			w.WantWords(h.Build("t=his:1", dockerfile), "403 ", "belongs to carol")
		}
		w.WantWords(h.Build("cachefrom="+url.QueryEscape(`["hers:1"]`), "FROM busybox"), "403 ", "belongs to carol")
		w.WantWords(h.Build("remote=client-session&version=2", "FROM busybox"), "403 ", "cannot tell which images")
		w.WantWords(h.Build("version=2", "# syntax=own\nFROM busybox"), "403 ", "frontend of its own")

		w.As("carol", ledger.Member)
		w.WantWords(h.Build("t=hers:2", "FROM hers:1"), "Successfully tagged")
	})
}

// isDenied reports whether the policy of a build of the present caller's on the host denies an image.
func isDenied(t *testing.T, h *apitest.Host, ref string) bool {
	t.Helper()
	reached := echoBuildKit(h)
	_, err := h.AskBuildKit(h.OverUpgrade(), apitest.Solve, apitest.SolveRequest(""))
	require.NoError(t, err)
	return regexp.MustCompile(reached.Part(12).Part(2).Part(2).Text(1)).MatchString("docker-image://docker.io/" + ref)
}

func TestARegistryDecidesWhoBuildsOnAPulledImage(t *testing.T) {
	for _, needsLogin := range []bool{false, true} {
		apitest.InWorld(t, 2, func(w *apitest.World) {
			w.Registry.RequireAuth(login)
			w.Registry.Publish("firm/tool:1")
			w.As("carol", ledger.Member)
			w.Hosts[0].Pull("firm/tool:1", login)
			w.Settle()
			if !needsLogin {
				w.Registry.RequireAuth("") // the ledger knows as little as of a pull before the upgrade
			}

			w.As("bob", ledger.Member)
			if isDenied(t, w.Hosts[1], "firm/tool:1") {
				t.Error("a host without the image may not ask the registry for it")
			}
			if got := isDenied(t, w.Hosts[0], "firm/tool:1"); got != needsLogin {
				t.Errorf("needs a login: %v, denied: %v", needsLogin, got)
			}
		})
	}
}

func TestAColleaguesClaimHidesABaseOnlyWhenTheEngineHasIt(t *testing.T) {
	inBuilds(t, func(w *apitest.World, h *apitest.Host) {
		w.As("carol", ledger.Member)
		h.OpenBuild("lab/base:1") // claims the name, as a pull does

		w.As("bob", ledger.Member)
		if said := h.Build("", "FROM lab/base:1"); strings.HasPrefix(said, "403 ") || isDenied(t, h, "lab/base:1") {
			t.Errorf("he may not ask the registry: %s", said)
		}

		h.Twin.AddLayered("lab/base:1", []byte("hers"))
		w.Settle()
		if said := h.Build("", "FROM lab/base:1"); !strings.HasPrefix(said, "403 ") || !isDenied(t, h, "lab/base:1") {
			t.Errorf("he builds on her image: %s", said)
		}
	})
}

func TestSharingOutlastsABuildThatDeletesTheEarlierImage(t *testing.T) {
	for _, isShared := range []bool{true, false} {
		inBuilds(t, func(w *apitest.World, h *apitest.Host) {
			w.As("carol", ledger.Member)
			w.ShareImage("hers:1")
			end := h.OpenBuild("hers:1")
			if !isShared {
				h.Want(http.StatusOK, "", wire.Del, "/ddocker/images/hers:1/share", "")
			}

			_, err := h.Docker.RemoveImage(w.Context(), "hers:1", true) // as containerd's store does
			require.NoError(t, err)
			w.Settle()
			if i := w.LedgerImage("hers:1"); i != nil {
				t.Fatalf("the ledger still has %+v", i)
			}
			h.Twin.AddLayered("hers:1", []byte("newer"))
			require.NoError(t, end(h.ImageID("hers:1")))
			w.Settle()
			if i := w.ImageNamed("hers:1"); i.Owner != "carol" || i.Shared != isShared {
				t.Errorf("shared: %v, but the cluster has %+v", isShared, i)
			}
		})
	}
}

func TestUsersSeeAndPruneOnlyTheirOwnRecords(t *testing.T) {
	inBuilds(t, func(w *apitest.World, h *apitest.Host) {
		var events, entries []rpc.Message
		var last rpc.Message
		h.FakeBuildKit(func(r *http.Request, request rpc.Message) []rpc.Message {
			switch last = request; r.URL.Path {
			case apitest.Solve:
				time.Sleep(2 * time.Second)
				user := request.Map(7)["user"]
				record := rpc.Message{}.WithText(1, request.Text(1)).WithList(8, rpc.Message{}.WithText(2, "logs-of-"+user))
				events = append(events, rpc.Message{}.WithList(2, record))
				entries = append(entries, rpc.Message{}.WithText(1, user).WithList(6, rpc.Message{}.WithCount(1, uint64(time.Now().Unix()))))
				time.Sleep(time.Second)
			case control + "ListenBuildHistory":
				return events
			case control + "DiskUsage":
				return []rpc.Message{rpc.Message{}.WithList(1, entries...)}
			}
			return []rpc.Message{nil}
		})
		ask := func(method string, request rpc.Message) []rpc.Message {
			answer, err := h.AskBuildKit(h.OverUpgrade(), method, request)
			require.NoError(t, err)
			return answer
		}
		for _, user := range []string{"carol", "bob"} {
			w.As(user, ledger.Member)
			ask(apitest.Solve, apitest.SolveRequest("").WithMap(7, map[string]string{"user": user}))
		}

		history := ask(control+"ListenBuildHistory", nil)
		if len(history) != 1 || history[0].Part(2).Text(1) != "ref" || history[0].Part(2).Part(8).Text(2) != "logs-of-bob" {
			t.Errorf("his history is %q", history)
		}
		hers := events[0].Part(2).Text(1)
		for _, method := range []string{"Status", "UpdateBuildHistory"} {
			if ask(control+method, rpc.Message{}.WithText(1, hers)); last.Text(1) == hers {
				t.Errorf("%s reaches her build", method)
			}
		}
		const read = "/containerd.services.content.v1.Content/Read"
		ask(read, rpc.Message{}.WithText(1, "logs-of-bob"))
		wantRefused(w, h, read, rpc.Message{}.WithText(1, "logs-of-carol"), "not found")

		if usage := ask(control+"DiskUsage", nil)[0].List(1); len(usage) != 1 || usage[0].Text(1) != "bob" {
			t.Errorf("his cache is %q", usage)
		}
		if ask(control+"Prune", rpc.Message{}.WithText(1, "type==regular")); last.Text(1) != `id~="^(bob)",type==regular` {
			t.Errorf("his prune is %q", last)
		}

		w.As("alice", ledger.Admin)
		entries = append(entries, rpc.Message{}.WithText(1, "of-the-host"))
		if answer := ask(control+"Prune", nil); len(answer) > 0 {
			t.Errorf("an administrator's prune takes others' entries: %q", last)
		}
	})
}
