package blackbox

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/image"

	"ddocker/api/apitest"
	"ddocker/api/containers"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine/enginetest"
	"ddocker/node/nodetest"
	"ddocker/protocol"
)

func TestPullOfAKnownNameBringsItFromTheHostThatHasIt(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		id := w.Hosts[1].Twin.AddLayered("mine:1", []byte("below"), []byte("above"))
		w.Settle()
		text := w.Drain(h.CLI(apitest.DockerCLI).ImagePull(w.Context(), "mine:1", image.PullOptions{}))
		for _, words := range []string{
			`{"status":"Pulling from library/mine","id":"1"}`, `"status":"Pull complete"`, `{"status":"Status: Downloaded newer image for mine:1"}`,
		} {
			if !strings.Contains(text, words) {
				t.Errorf("no %s in\n%s", words, text)
			}
		}
		if got := h.ImageID("mine:1"); got != id {
			t.Errorf("the name is %q here, want %s", got, id)
		}
		text = w.Drain(h.CLI(apitest.DockerCLI).ImagePull(w.Context(), "mine:1", image.PullOptions{}))
		if !strings.Contains(text, "Status: Image is up to date for mine:1") {
			t.Errorf("got %s", text)
		}
	})
}

// large returns a layer so large that a client wants to see its progress.
func large(name string) []byte {
	return append([]byte(name), make([]byte, containers.PullFirstSize)...)
}

func TestDockerRunIsToldToPullWhereTheContainerWillBe(t *testing.T) {
	apitest.InWorld(t, 3, func(w *apitest.World) {
		id := w.Hosts[1].Twin.AddLayered("mine:1", large("mine"))
		w.Settle()
		docker := w.Hosts[0].CLI(apitest.DockerCLI)
		made := func() (container.CreateResponse, error) {
			return docker.ContainerCreate(w.Context(), &container.Config{Image: "mine:1", Labels: map[string]string{protocol.LabelNode: "n3"}}, nil, nil, nil, "web")
		}
		if _, err := made(); !errdefs.IsNotFound(err) || !strings.Contains(err.Error(), "No such image: mine:1") {
			t.Fatalf("the first create: %v", err)
		}
		if w.Placement("web") != nil {
			t.Error("its placement is still held")
		}
		if text := w.Drain(docker.ImagePull(w.Context(), "mine:1", image.PullOptions{})); !strings.Contains(text, "Downloaded newer image") {
			t.Errorf("the pull says %s", text)
		}
		if got := w.Hosts[2].ImageID("mine:1"); got != id {
			t.Errorf("the image is not where the container will be: %q", got)
		}
		if _, err := made(); err != nil {
			t.Fatal(err)
		}
		apitest.WantList(t, "containers of n3", w.Hosts[2].ContainerNames(), "web")
		w.Drain(docker.ImagePull(w.Context(), "mine:1", image.PullOptions{}))
		apitest.WantList(t, "hosts that have it after another client's pull", w.HostsWithImage("mine:1"), "n1", "n2", "n3")
	})
}

func TestClientThatPullsBeforeItCreatesIsNotToldToPull(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.Hosts[0].Twin.AddLayered("mine:1", large("mine"))
		w.Registry.Publish("alpine:3", large("alpine"))
		w.Settle()
		docker := w.Hosts[0].CLI(apitest.DockerCLI)
		for i, name := range []string{"mine:1", "alpine:3"} {
			w.Drain(docker.ImagePull(w.Context(), name, image.PullOptions{}))
			config := container.Config{Image: name, Labels: map[string]string{protocol.LabelNode: "n2"}}
			if _, err := docker.ContainerCreate(w.Context(), &config, nil, nil, nil, fmt.Sprint("web", i)); err != nil {
				t.Error(err)
			}
		}
	})
}

func TestCreateWaitsForTheFewBytesThatItsHostLacks(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.Hosts[0].Twin.AddLayered("mine:1", []byte("mine"))
		w.Settle()
		config := container.Config{Image: "mine:1", Labels: map[string]string{protocol.LabelNode: "n2"}}
		if _, err := w.Hosts[0].CLI(apitest.DockerCLI).ContainerCreate(w.Context(), &config, nil, nil, nil, "web"); err != nil {
			t.Error(err)
		}
	})
}

func TestImageOfUnknownLayersMayTakeAsLongAsAllOfIt(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		w.Hosts[1].Twin.AddLayered("mine:1", large("mine"))
		h.Create("web", `{"Image":"mine:1","Labels":{"ddocker.node":"n2"}}`)
		id := apitest.Read[struct{ ID string }](w, h.Want(http.StatusCreated, "", wire.Post, "/commit?container=web", "")).ID
		w.Settle()
		for node, want := range map[string]time.Duration{"id-n1": 16 * time.Second, "id-n2": 0} {
			if got := h.API.Containers.FetchTime(&ledger.Placement{Node: node, ImageID: id}); got != want {
				t.Errorf("%s has %s for an image of %d bytes, want %s", node, got, containers.PullFirstSize, want)
			}
		}
	})
}

func TestCreateAfterItsPullGoesWhereTheImageWasBrought(t *testing.T) {
	apitest.InWorld(t, 4, func(w *apitest.World) {
		for _, name := range []string{"one", "two", "three"} {
			w.Hosts[1].Twin.AddLayered(name, large(name))
		}
		w.Settle()
		docker := w.Hosts[0].CLI(apitest.DockerCLI)
		create := func(name string) error {
			_, err := docker.ContainerCreate(w.Context(), &container.Config{Image: name}, &container.HostConfig{Resources: container.Resources{NanoCPUs: 4e9}}, nil, nil, name)
			return err
		}
		for i, name := range []string{"one", "two", "three"} {
			err := create(name)
			if err == nil {
				continue // the container happened to be placed where the image is
			}
			if !errdefs.IsNotFound(err) {
				t.Fatalf("create %d: %v", i, err)
			}
			w.Drain(docker.ImagePull(w.Context(), name, image.PullOptions{}))
			brought := w.HostsWithImage(name)
			if err := create(name); err != nil {
				t.Fatalf("create %d again: %v", i, err)
			}
			apitest.WantList(t, "hosts with the image", w.HostsWithImage(name), brought...)
		}
	})
}

func TestOtherClientsWaitForTheImageWithinTheCreate(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		id := w.Hosts[0].Twin.AddLayered("mine:1", []byte("mine"))
		w.Settle()
		made, err := w.Hosts[0].CLI(apitest.DockerPy).ContainerCreate(w.Context(), &container.Config{Image: "mine:1", Labels: map[string]string{protocol.LabelNode: "n2"}}, nil, nil, nil, "web")
		if err != nil {
			t.Fatal(err)
		}
		if got := w.Hosts[1].ImageID("mine:1"); got != id {
			t.Errorf("n2 has %q, container %s", got, made.ID)
		}
		apitest.WantList(t, "containers of n2", w.Hosts[1].ContainerNames(), "web")
	})
}

func TestPullOfANameThatNobodyHasAsksTheRegistryOnce(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.Registry.Publish("alpine:3", []byte("alpine"))
		docker := w.Hosts[0].CLI(apitest.DockerCLI)
		create := func() error {
			_, err := docker.ContainerCreate(w.Context(), &container.Config{Image: "alpine:3", Labels: map[string]string{protocol.LabelNode: "n2"}}, nil, nil, nil, "web")
			return err
		}
		if err := create(); !errdefs.IsNotFound(err) {
			t.Fatal(err)
		}
		w.Drain(docker.ImagePull(w.Context(), "alpine:3", image.PullOptions{}))
		if i := w.LedgerImage("alpine:3"); i == nil || i.ID != w.Hosts[0].ImageID("alpine:3") || i.Owner != "alice" || i.Claim != "" {
			t.Errorf("the ledger has %+v", i)
		}
		if err := create(); err != nil { // no second "No such image", although n2 lacks the image
			t.Fatal(err)
		}
		apitest.WantList(t, "hosts that have it", w.HostsWithImage("alpine:3"), "n1", "n2")
	})
}

func TestPullThatFailsGivesTheNameUp(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		got := h.Ask(wire.Post, "/v1.41/images/create?fromImage=none&tag=1", "")
		if !strings.Contains(got.Body, "none") || w.LedgerImage("none:1") != nil {
			t.Errorf("got %+v, the ledger has %+v", got, w.LedgerImage("none:1"))
		}
		for query, words := range map[string]string{
			"fromImage=None":           "invalid reference format",
			"fromImage=none&tag=a%20b": "invalid tag format",
			"fromImage=..":             "invalid reference format",
		} {
			h.Want(http.StatusBadRequest, words, wire.Post, "/images/create?"+query, "")
		}
	})
}

func TestPullWaitsForWhoeverIsMakingTheName(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		claim := ledger.Claim{Claim: "c1", Name: "mine:1", Node: "id-n2"}
		w.Hosts[1].Replica.Propose(w.Context(), ledger.Command{Claim: &claim})
		said := make(chan apitest.Answer, 1)
		go func() { said <- w.Hosts[0].Ask(wire.Post, "/images/create?fromImage=mine&tag=1", "") }()
		time.Sleep(3 * time.Second)
		synctest.Wait()
		id := w.Hosts[1].Twin.AddLayered("mine:1", []byte("mine"))
		if err := w.Hosts[1].Node.Images.NameImage(w.Context(), "c1", ledger.Image{ID: id, Name: "mine:1", Owner: "bob"}); err != nil {
			t.Fatal(err)
		}
		got := <-said
		if !strings.Contains(got.Body, "Waiting for host n2") || w.Hosts[0].ImageID("mine:1") != id {
			t.Errorf("got %+v", got)
		}
	})
}

func TestPullWaitsForNoCommitThatNeverBegan(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		other := nodetest.NewLog().Replica() // in this log n2 never releases its claim
		for _, c := range []ledger.Command{
			{Register: &ledger.Register{Node: h.ID, Name: "n1"}},
			{Register: &ledger.Register{Node: "id-n2", Name: "n2"}},
			{Claim: &ledger.Claim{Claim: "c1", Name: "mine:1", Node: "id-n2", Owner: "bob", Commit: true}},
		} {
			if _, _, err := other.Propose(w.Context(), c); err != nil {
				t.Fatal(err)
			}
		}
		h.API.Cfg.Log = other
		began := time.Now()
		h.Want(http.StatusOK, "image mine:1 is still being made by bob on host n2 after 2m0s", wire.Post, "/images/create?fromImage=mine&tag=1", "")
		if took := time.Since(began); took < 2*time.Minute || took > 3*time.Minute {
			t.Errorf("it took %s", took)
		}
	})
}

func TestClaimOfACommitSaysSo(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		h.Create("web", apitest.BodyOn("n2"))
		w.Hosts[1].Twin.SetLatency(enginetest.Commit, time.Minute)
		done := make(chan apitest.Answer, 1)
		go func() { done <- h.Ask(wire.Post, "/commit?container=web&repo=mine", "") }()
		time.Sleep(time.Second)
		if i := w.LedgerImage("mine:latest"); i == nil || !i.Commit {
			t.Errorf("the ledger has %+v", i)
		}
		if got := <-done; got.Status != http.StatusCreated {
			t.Errorf("got %+v", got)
		}
	})
}

// For an engine, a form in the body of a POST overrides the query.
func TestNoFormGetsToTheEngine(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h := w.Hosts[0]
		seen := &forms{to: h.API.Local.Engine}
		h.API.Local.Engine = seen
		h.API.Local.Proxy = wire.Forward(seen, "the Docker Engine", h.API.Log, new(wire.Buffers))
		digest := "sha256:" + strings.Repeat("a", 64)
		for query, kind := range map[string]string{
			"create?fromImage=alpine&tag=3":         "",
			"create?fromImage=alpine&tag=" + digest: "",
			"create?fromImage=alpine":               "",
			"create?fromSrc=http://x/&repo=b:1":     "",
			"create?fromSrc=http://x/":              "",
			"create?fromSrc=-&repo=a:1":             "application/x-tar",
			"create?fromSrc=-":                      "application/x-tar",
			"load":                                  "application/x-tar",
		} {
			seen.posted = nil
			req, err := http.NewRequestWithContext(w.Context(), wire.Post, "http://ddocker/images/"+query, strings.NewReader("fromImage=busybox&repo=busybox"))
			if err != nil {
				t.Fatal(err)
			}
			req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
			resp, err := h.Client.RoundTrip(req)
			if err != nil {
				t.Fatal(err)
			}
			io.Copy(io.Discard, resp.Body)
			resp.Body.Close()
			apitest.WantList(t, query, seen.posted, fmt.Sprintf("%q %t", kind, kind != ""))
		}
	})
}

// forms records the type of each body that the engine gets, and whether there is one.
type forms struct {
	to     http.RoundTripper
	posted []string
}

func (f *forms) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Method == wire.Post {
		f.posted = append(f.posted, fmt.Sprintf("%q %t", r.Header.Get("Content-Type"), r.Body != nil && r.Body != http.NoBody))
	}
	return f.to.RoundTrip(r)
}

func TestPullOfAnImageWhoseHostsAreAwayNamesThem(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.Hosts[1].Twin.AddLayered("mine:1", []byte("mine"))
		w.Settle()
		w.Hosts[1].Fail()
		w.Hosts[0].Want(http.StatusServiceUnavailable, "image mine:1 is on host n2, which does not answer", wire.Post, "/images/create?fromImage=mine&tag=1", "")
		w.Hosts[0].Want(http.StatusServiceUnavailable, "image mine:1 is on host n2, which does not answer", wire.Get, "/images/mine:1/json", "")
	})
}

func TestPullForAnotherPlatformIsRefused(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h := w.Hosts[0]
		h.Want(http.StatusConflict, "busybox:latest already exists for linux/amd64, not for linux/arm64", wire.Post, "/images/create?fromImage=busybox&tag=latest&platform=linux/arm64", "")
		h.Want(http.StatusOK, "up to date", wire.Post, "/images/create?fromImage=busybox&tag=latest&platform=linux/amd64", "")
		h.Want(http.StatusConflict, "not for arm64", wire.Post, "/images/create?fromImage=busybox&tag=latest&platform=arm64", "")
		h.Want(http.StatusBadRequest, "unknown operating system or architecture", wire.Post, "/images/create?fromImage=busybox&tag=latest&platform=foobar", "")
		h.Want(http.StatusBadRequest, "using digest algorithm as name", wire.Post, "/images/busybox/tag?repo=sha256&tag=some", "")
	})
}

func TestPullOfWhatIsThereNeedsNoLeader(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		h.Replica.Cut(true)
		h.Want(http.StatusOK, "Status: Image is up to date for busybox:latest", wire.Post, "/images/create?fromImage=busybox&tag=latest", "")
	})
}

func TestPullThatOnlyBringsTheNameIsNotUpToDate(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.Hosts[1].Twin.AddLayered("mine:1", []byte("mine"))
		w.Hosts[0].Twin.AddLayered("other:1", []byte("mine"), []byte("other")) // with the same layer
		w.Settle()
		w.Hosts[0].Want(http.StatusOK, "Status: Downloaded newer image for mine:1", wire.Post, "/images/create?fromImage=mine&tag=1", "")
	})
}

func TestInterruptedPullStopsTheTransfer(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		w.Hosts[1].Twin.AddImage("mine:1")
		w.Settle()
		ended := make(chan error, 1)
		h.API.Cfg.Images = apitest.SlowImages{Images: h.Node.Images, Ended: ended}
		ctx, cancel := context.WithTimeout(w.Context(), 2*time.Second)
		defer cancel()
		r, err := h.CLI(apitest.DockerCLI).ImagePull(ctx, "mine:1", image.PullOptions{})
		if err != nil {
			t.Fatal(err)
		}
		defer r.Close()
		if err := <-ended; err == nil {
			t.Error("the transfer continued")
		}
	})
}
