package blackbox

import (
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/docker/docker/api/types/image"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

func TestImageIsAskedOfAHostThatHasIt(t *testing.T) {
	apitest.InWorld(t, 3, func(w *apitest.World) {
		id := w.Hosts[2].Twin.AddImage("reg:5000/team/app:1")
		h := w.Hosts[0]
		for _, ref := range []string{"reg:5000/team/app:1", id, id[:20], ledger.Short(id)} {
			if got := apitest.Read[struct{ ID string }](w, h.Want(http.StatusOK, "", wire.Get, "/v1.41/images/"+ref+"/json", "")); got.ID != id {
				t.Errorf("%s is %s", ref, got.ID)
			}
			h.Want(http.StatusOK, "", wire.Get, "/images/"+ref+"/history", "")
		}
		h.Want(http.StatusNotFound, "No such image: none:1", wire.Get, "/images/none:1/json", "")
		h.Want(http.StatusBadRequest, "invalid reference format", wire.Get, "/images/None/json", "")
		h.Want(http.StatusNotFound, "No such node: n9", wire.Get, "/images/busybox@n9/json", "")
		h.Want(http.StatusNotFound, "No such image on host n1: none", wire.Get, "/images/none@n1/json", "")
	})
}

func TestTagIsTheClustersAndOnEveryHostThatHasTheImage(t *testing.T) {
	apitest.InWorld(t, 3, func(w *apitest.World) {
		for _, h := range w.Hosts[1:] {
			h.Twin.AddImage("reg:5000/team/app:1")
		}
		w.Settle()
		h := w.Hosts[0]
		h.Want(http.StatusCreated, "", wire.Post, "/images/reg:5000/team/app:1/tag?repo=app&tag=2", "")
		apitest.WantList(t, "hosts with the tag", w.HostsWithImage("app:2"), "n2", "n3")
		h.Want(http.StatusCreated, "", wire.Post, "/images/app:2/tag?repo=app&tag=2", "")
		h.Want(http.StatusConflict, "image busybox:latest already exists on host n1, n2, n3", wire.Post, "/images/app:2/tag?repo=docker.io/library/busybox", "")
		h.Want(http.StatusBadRequest, `invalid image name \"App\"`, wire.Post, "/images/app:2/tag?repo=App", "")
		h.Want(http.StatusNotFound, "No such image: none", wire.Post, "/images/none/tag?repo=app", "")
		if i := w.LedgerImage("app:2"); i == nil || i.Owner != "alice" {
			t.Errorf("the ledger has %+v", i)
		}
	})
}

func TestHostPrefixReachesAnImageUnlessAnotherHasThatName(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		n1, n2 := w.Hosts[0], w.Hosts[1]
		first := n1.Twin.AddLayered("app:1", []byte("first"))
		w.Settle()
		second := n2.Twin.AddLayered("app:1", []byte("second"))
		w.Settle()
		n1.Want(http.StatusNotFound, "No such image: n2/none", wire.Get, "/images/n2/none/json", "")
		n1.Want(http.StatusOK, "second", wire.Get, "/images/get?names=n2/app:1", "")
		n1.Want(http.StatusOK, "does not exist locally", wire.Post, "/images/n2/app/push?tag=1", "")
		n1.Create("old", `{"Image":"n2/app:1","Labels":{"ddocker.node":"n2"}}`)
		if got := w.Placement("old").ImageID; got != second {
			t.Errorf("the container has image %s, want %s", got, second)
		}
		n1.Want(http.StatusNoContent, "", wire.Del, "/containers/old", "")

		n1.Want(http.StatusCreated, "", wire.Post, "/images/app:1/tag?repo=n2/app&tag=1", "")
		n1.Want(http.StatusOK, first, wire.Get, "/images/n2/app:1/json", "")
		n1.Want(http.StatusOK, `"Untagged":"n2/app:1"`, wire.Del, "/images/n2/app:1", "")
		n1.Want(http.StatusOK, second, wire.Del, "/images/n2/app:1", "")
		n1.Want(http.StatusOK, first, wire.Get, "/images/app:1/json", "")
		w.As("bob", ledger.Member)
		n1.Want(http.StatusForbidden, "", wire.Del, "/images/n1/app:1", "")
	})
}

func TestNamesakeIsReachedByItsHost(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		first := w.Hosts[0].Twin.AddLayered("app:1", []byte("first"))
		w.Settle()
		second := w.Hosts[1].Twin.AddLayered("app:1", []byte("second"))
		w.Settle()
		for ref, want := range map[string]string{"app:1": first, "app:1@n2": second, "app:1@id-n2": second, "app:1@n1": first, "n2/app:1": second, "n1/app:1": first} {
			for _, h := range w.Hosts {
				if got := apitest.Read[struct{ ID string }](w, h.Want(http.StatusOK, "", wire.Get, "/images/"+ref+"/json", "")); got.ID != want {
					t.Errorf("%s is %s, want %s", ref, got.ID, want)
				}
			}
		}
		w.Hosts[0].Want(http.StatusOK, "Deleted", wire.Del, "/images/app:1@n2", "")
		if w.Hosts[1].ImageID(second) != "" || w.Hosts[0].ImageID("app:1") != first {
			t.Error("only the image with the same name on n2 should be gone")
		}
	})
}

func TestCommitIsThereForEveryHost(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		h.Create("web", apitest.BodyOn("n2"))
		made := apitest.Read[struct{ ID string }](w, h.Want(http.StatusCreated, "sha256:", wire.Post, "/v1.41/commit?container=web&repo=mine&tag=1&comment=well", ""))
		if i := w.LedgerImage("mine:1"); i == nil || i.ID != made.ID || i.Owner != "alice" || i.Claim != "" {
			t.Errorf("the ledger has %+v", i)
		}
		h.Create("again", `{"Image":"mine:1","Labels":{"ddocker.node":"n1"}}`)
		apitest.WantList(t, "containers of n1", h.ContainerNames(), "again")
		apitest.WantList(t, "hosts that have it", w.HostsWithImage("mine:1"), "n1", "n2")
	})
}

func TestCommitOntoATakenNameSaysWhoseItIs(t *testing.T) {
	apitest.InWorld(t, 3, func(w *apitest.World) {
		h := w.Hosts[0]
		h.Create("web", apitest.BodyOn("n2"))
		id := w.Hosts[2].Twin.AddLayered("mine:latest", []byte("mine"))
		w.Settle()
		h.Want(http.StatusConflict, "image mine:latest already exists on host n3, as "+ledger.Short(id), wire.Post, "/commit?container=web&repo=mine", "")
		h.Want(http.StatusConflict, "already exists on host n1, n2, n3", wire.Post, "/commit?container=web&repo=docker.io/library/busybox&tag=latest", "")
		h.Want(http.StatusBadRequest, `invalid image name \"Mine\"`, wire.Post, "/commit?container=web&repo=Mine", "")
		h.Want(http.StatusBadRequest, `invalid image name \"mine:a b\"`, wire.Post, "/commit?container=web&repo=mine&tag=a%20b", "")
		h.Want(http.StatusNotFound, "No such container", wire.Post, "/commit?repo=mine", "")
		h.Want(http.StatusCreated, "sha256:", wire.Post, "/commit?container=web", "")
	})
}

func TestOfTwoCommitsOntoOneNameOneIsMade(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.Hosts[0].Create("one", apitest.BodyOn("n1"))
		w.Hosts[0].Create("two", apitest.BodyOn("n2"))
		var mu sync.Mutex
		made := map[int]int{}
		var clients sync.WaitGroup
		for i, container := range []string{"one", "two"} {
			clients.Go(func() {
				got := w.Hosts[i].Ask(wire.Post, "/commit?container="+container+"&repo=mine", "")
				mu.Lock()
				defer mu.Unlock()
				if made[got.Status]++; got.Status == http.StatusConflict && !strings.Contains(got.Body, "image mine:latest") {
					t.Errorf("got %+v", got)
				}
			})
		}
		clients.Wait()
		if made[http.StatusCreated] != 1 || made[http.StatusConflict] != 1 {
			t.Errorf("answers are %v", made)
		}
		if len(w.HostsWithImage("mine:latest")) != 1 {
			t.Errorf("it is on %v", w.HostsWithImage("mine:latest"))
		}
	})
}

func TestCommitThatItsHostWasNotAskedForGivesTheNameUp(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		h.Create("web", apitest.BodyOn("n2"))
		h.API.Cfg.Peer = func(string) http.RoundTripper { return apitest.Unplugged{} }
		w.ForgetHeard()
		h.Want(http.StatusServiceUnavailable, "n2", wire.Post, "/commit?container=web&repo=mine", "")
		if i := w.LedgerImage("mine:latest"); i != nil {
			t.Errorf("the ledger has %+v", i)
		}
	})
}

func TestSaveOfImagesOfSeveralHostsBringsThemTogether(t *testing.T) {
	apitest.InWorld(t, 3, func(w *apitest.World) {
		w.Hosts[1].Twin.AddLayered("one:1", []byte("one"))
		w.Hosts[2].Twin.AddLayered("two:1", []byte("two"))
		w.Settle()
		got := w.Hosts[0].Want(http.StatusOK, "manifest.json", wire.Get, "/images/get?names=one:1&names=two:1", "")
		for _, name := range []string{"one:1", "two:1"} {
			if !strings.Contains(got.Body, name) {
				t.Errorf("%s is not in the archive", name)
			}
		}
		w.Hosts[0].Want(http.StatusNotFound, "No such image: none:1", wire.Get, "/images/get?names=one:1&names=none:1", "")
	})
}

func TestSaveOfARepositoryHasAllItsTags(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.Hosts[0].Twin.AddLayered("app:1", []byte("one"))
		w.Hosts[1].Twin.AddLayered("app:latest", []byte("two"))
		w.Settle()
		for path, tags := range map[string]int{"/images/get?names=app": 2, "/images/app/get": 2, "/images/app:1/get": 1} {
			if got := w.Hosts[0].Want(http.StatusOK, "manifest.json", wire.Get, path, ""); strings.Count(got.Body, `"app:`) != tags {
				t.Errorf("%s has not %d tags: %s", path, tags, got.Body)
			}
		}
	})
}

func TestPushGoesToAHostThatHasTheNames(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		docker := w.Hosts[0].CLI(apitest.DockerCLI)
		w.Hosts[1].Twin.AddLayered("reg:5000/app:1", []byte("one"))
		w.Hosts[1].Twin.AddLayered("reg:5000/app", []byte("two"))
		w.Settle()
		for _, o := range []struct {
			name string
			all  bool
		}{{"reg:5000/app:1", false}, {"reg:5000/app", true}} {
			text := w.Drain(docker.ImagePush(w.Context(), o.name, image.PushOptions{RegistryAuth: "e30=", All: o.all}))
			if strings.Contains(text, "error") || !strings.Contains(text, "reg:5000/app") {
				t.Errorf("push %s says %s", o.name, text)
			}
		}
		for name, words := range map[string]string{"reg:5000/app:3": "does not exist locally with the tag: reg:5000/app", "none": "does not exist locally with the tag: none"} {
			if text := w.Drain(docker.ImagePush(w.Context(), name, image.PushOptions{RegistryAuth: "e30="})); !strings.Contains(text, words) {
				t.Errorf("push %s says %s", name, text)
			}
		}
		w.Hosts[0].Want(http.StatusOK, "An image does not exist locally with the tag: none", wire.Post, "/images/none/push", "")
	})
}

func TestHostsTellTheirStore(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		rows := apitest.Read[[]protocol.Node](w, w.Hosts[0].Want(http.StatusOK, "", wire.Get, "/ddocker/nodes", ""))
		if len(rows) != 1 || !strings.HasPrefix(rows[0].Store, "engine API") {
			t.Errorf("got %+v", rows)
		}
	})
}

// The image of a committed container has the labels of its placement, and so has a container that
// plain docker creates from the image.
func TestContainerOfACommittedImageOutsideTheClusterIsUnmanaged(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		h.Create("web", apitest.BodyOn("n1"))
		body := `{"Image":"busybox","Labels":{"ddocker.placement":"` + w.Placement("web").ID + `"}}`
		if status, _, err := h.Docker.Create(w.Context(), "copy", "", []byte(body)); status != http.StatusCreated || err != nil {
			t.Fatal(status, err)
		}
		w.Settle()
		h.Want(http.StatusNoContent, "", wire.Del, "/containers/copy", "")
		if w.Placement("web") == nil {
			t.Error("the removal of the copy released the placement of the original")
		}
		apitest.WantList(t, "rows", apitest.FormatContainers(w.Hosts[1].Ps("all=1")), "web on n1")
	})
}
