package blackbox

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/settings"
)

func TestContainerIsMadeOnTheHostThatTheLedgerChose(t *testing.T) {
	apitest.InWorld(t, 3, func(w *apitest.World) {
		for i := range 3 {
			w.Hosts[0].Create(fmt.Sprintf("c%d", i), apitest.Busybox)
		}
		for i := range 3 { // spread, and each where the ledger says
			p := w.Placement(fmt.Sprintf("c%d", i))
			if p.Owner != "alice" || p.Container == "" {
				t.Errorf("the ledger has %+v", p)
			}
			for _, h := range w.Hosts {
				if h.ID == p.Node {
					apitest.WantList(t, "containers of "+h.ID, h.ContainerNames(), p.Name)
				}
			}
		}
	})
}

func TestGrantArrivesAtTheEngine(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.Configure(apitest.TypedSettings())
		w.Hosts[0].Create("web", `{"image":"busybox","Labels":{"ddocker.type":"0","ddocker.ports":"2","ddocker.node":"n2"}}`)
		got := w.Hosts[0].Inspect("web")
		if got.HostConfig.CpusetCpus != "0-1" || got.HostConfig.Memory != 4<<30 || got.HostConfig.PortBindings["25001/tcp"][0].HostPort != "25001" {
			t.Errorf("got %+v", got.HostConfig)
		}
		if got.Config.Labels["ddocker.placement"] != w.Placement("web").ID {
			t.Errorf("labels are %v", got.Config.Labels)
		}
	})
}

func TestAdditionalOptionsAreForContainersOfATypeAlone(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		s := apitest.TypedSettings()
		s.Options = []string{"-v /home:/home"}
		w.Configure(s)
		w.Hosts[0].Create("typed", `{"Image":"busybox","Labels":{"ddocker.type":"0"},"hostconfig":{"binds":["/home/a:/a"]}}`)
		apitest.WantList(t, "binds", w.Hosts[0].Inspect("typed").HostConfig.Binds, "/home/a:/a", "/home:/home")
		w.Hosts[0].Create("plain", apitest.Busybox)
		apitest.WantList(t, "binds", w.Hosts[0].Inspect("plain").HostConfig.Binds)
	})
}

func TestCreateIsRefusedInOneSentence(t *testing.T) {
	for _, c := range []struct {
		query, body string
		status      int
		words       string
	}{
		{"?name=a", apitest.Busybox, 400, "Invalid container name (a)"},
		{"?name=../etc", apitest.Busybox, 400, "Invalid container name"},
		{"?name=web", `[]`, 400, "not a JSON object"},
		{"?name=web", ``, 400, "not a JSON object"},
		{"?name=web", `{"Image":"none:1"}`, 404, "No such image: none:1"},
		{"?name=taken", apitest.Busybox, 409, "already in use"},
		{"?name=web", `{"Image":"busybox","HostConfig":{"Memory":1099511627776}}`, 503, "no host has 1 TiB free"},
		{"?name=web", apitest.BodyOn("n9"), 503, "no host is named n9"},
		{"?name=web", `{"Image":"busybox","image":"other"}`, 400, "the same to Docker"},
		{"?name=web", `{"Image":"busybox","memory":1073741824}`, 400, "belong in HostConfig"},
		{"?name=web", `{"Image":"busybox","HostConfig":{"CpusetCpus":"9"}}`, 503, "cores 9"},
		{"?name=web", strings.Repeat(" ", wire.MaxBody+1), 400, "too large"},
	} {
		t.Run(c.words, func(t *testing.T) {
			apitest.InWorld(t, 2, func(w *apitest.World) {
				w.Hosts[1].Create("taken", apitest.Busybox)
				got := w.Hosts[0].Want(c.status, c.words, wire.Post, "/v1.41/containers/create"+c.query, c.body)
				if m := apitest.Read[map[string]string](w, got); m["message"] == "" || got.Header.Get("Content-Type") != "application/json" || got.Header.Get(wire.HeaderBusy) != "" {
					t.Errorf("the answer is %+v", got)
				}
			})
		})
	}
}

func TestContainerWithoutANameGetsAFreeOne(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		made := w.Hosts[0].Want(http.StatusCreated, "", wire.Post, "/containers/create", apitest.Busybox)
		id := apitest.Read[struct{ ID string }](w, made).ID
		if name := w.Hosts[1].Inspect(id).Name; !strings.Contains(name, "_") {
			t.Errorf("its name is %s", name)
		}
	})
}

func TestPortThatTurnsOutTakenIsFoundElsewhere(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		w.Configure(settings.Settings{StartPort: 25000})
		h := w.Hosts[0]
		h.Machine.Listen(25000, 25001) // the ledger does not know yet
		id := h.Create("web", `{"Image":"busybox","Labels":{"ddocker.ports":"1"}}`)
		if b := w.Placement(id).Grant.Ports; len(b) != 1 || b[0].Host != 25002 {
			t.Errorf("the granted ports are %v", b)
		}
	})
}

func TestEveryPortThatTheImageExposesIsPublished(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		// The images of the simulated engine expose nothing, so this answer replaces its own.
		w.Hosts[0].ReplaceAnswer("/images/busybox:latest/json", `{"Config":{"ExposedPorts":{"80/tcp":{}}}}`)
		id := w.Hosts[0].Create("web", `{"Image":"busybox","ExposedPorts":{"81/tcp":{}},"HostConfig":{"PublishAllPorts":true}}`)
		var ports []string
		for _, b := range w.Placement(id).Grant.Ports {
			ports = append(ports, fmt.Sprintf("%d->%d", b.Host, b.Container))
		}
		apitest.WantList(t, "ports", ports, "25000->80", "25001->81")
	})
}

func TestFilesOfTheEntryHostKeepAContainerThere(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.Hosts[0].Create("other", apitest.BodyOn("n2"))
		w.Hosts[1].Create("mine", `{"Image":"busybox","HostConfig":{"Binds":["/srv:/srv"]}}`)
		apitest.WantList(t, "containers of n2", w.Hosts[1].ContainerNames(), "mine", "other")
		w.Hosts[0].Want(http.StatusServiceUnavailable, "only n1 will do: volume /srv", wire.Post, "/containers/create?name=big",
			`{"Image":"busybox","HostConfig":{"Binds":["/srv:/srv"],"Memory":1099511627776}}`)
	})
}

func TestContainerGoesWhereItsCompanionIs(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.Hosts[0].Create("web", apitest.BodyOn("n2"))
		w.Hosts[0].Create("side", `{"Image":"busybox","HostConfig":{"NetworkMode":"container:web"}}`)
		apitest.WantList(t, "containers of n2", w.Hosts[1].ContainerNames(), "side", "web")
		w.Hosts[0].Want(http.StatusBadRequest, "needs both host n1 (the request names host n1) and host n2 (container web is there)", wire.Post, "/containers/create?name=no",
			`{"Image":"busybox","Labels":{"ddocker.node":"n1"},"HostConfig":{"PidMode":"container:web"}}`)
	})
}

func TestEnginesOwnRefusalIsPassedOn(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.Hosts[0].Want(http.StatusBadRequest, "Minimum memory limit allowed is 6MB", wire.Post, "/containers/create?name=web",
			`{"Image":"busybox","HostConfig":{"Memory":1}}`)
		if w.Placement("web") != nil {
			t.Error("the placement is still held")
		}
	})
}

func TestManyCreatesAtOnceShareTheClusterWithoutANameTwice(t *testing.T) {
	apitest.InWorld(t, 3, func(w *apitest.World) {
		for _, h := range w.Hosts[1:] {
			h.Replica.Lag()
		}
		var mu sync.Mutex
		made := map[int]int{}
		var clients sync.WaitGroup
		for i := range 24 {
			clients.Go(func() {
				body := `{"Image":"busybox","HostConfig":{"NanoCpus":1000000000}}`
				got := w.Hosts[i%3].Ask(wire.Post, fmt.Sprintf("/containers/create?name=c%d", i/2), body)
				mu.Lock()
				defer mu.Unlock()
				made[got.Status]++
			})
		}
		clients.Wait()
		// Each of the twelve names exists once, and each container has one of the twelve cores.
		// The other creates fail because the name is taken or the cluster is full.
		if made[http.StatusCreated] != 12 || made[http.StatusConflict]+made[http.StatusServiceUnavailable] != 12 {
			t.Errorf("answers are %v", made)
		}
	})
}

func TestANameIsFreeAsSoonAsPlainDockerHasRemovedItsContainer(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.Hosts[1].CreateOutside("there")
		var told ledger.Observe
		w.Hosts[0].Replica.View(func(l *ledger.Ledger) { told = l.Node("id-n2").Observed })
		told.Containers = append(slices.Clone(told.Containers), ledger.UnmanagedContainer{ID: strings.Repeat("1", 64), Name: "gone"})
		w.Propose(ledger.Command{Observe: &told}) // as if the host had not reported the removal yet
		w.Hosts[0].Want(http.StatusConflict, "already in use", wire.Post, "/containers/create?name=there", apitest.Busybox)
		w.Hosts[0].Create("gone", apitest.Busybox)
	})
}

func TestSharedMemorySuitsTheMemory(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		s := apitest.TypedSettings()
		w.Configure(s)
		want := func(size int64, rest string) {
			t.Helper()
			h := w.Hosts[0]
			h.Create("job", `{"Image":"busybox",`+rest+`}`)
			if got := h.Inspect("job").HostConfig.ShmSize; got != size {
				t.Errorf("%s: /dev/shm has %d bytes, want %d", rest, got, size)
			}
			h.Want(http.StatusNoContent, "", wire.Del, "/containers/job", "")
		}
		const ours = `"Labels":{"ddocker.ports":"0"}`
		want(512<<20, ours+`,"HostConfig":{"Memory":1073741824}`)
		want(64<<20, ours+`,"HostConfig":{"Memory":33554432}`)
		want(10<<30, ours)
		want(s.Types[0].Memory/2, `"Labels":{"ddocker.type":"0"}`)
		want(1<<20, ours+`,"HostConfig":{"Memory":1073741824,"ShmSize":1048576}`)
		want(0, ours+`,"HostConfig":{"IpcMode":"host"}`)
		want(0, `"HostConfig":{"Memory":1073741824}`) // plain docker
		s.Options = []string{"--shm-size 2m"}
		w.Configure(s)
		want(2<<20, ours)
	})
}

func TestTheHostsNetworkIsThatOfTheAskedHostOrComesWithAWarning(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		create := func(h *apitest.Host, name, labels, more string) string {
			answer := h.Want(http.StatusCreated, "", wire.Post, "/containers/create?name="+name,
				`{"Image":"busybox","Labels":{`+labels+`},"HostConfig":{"NetworkMode":"host"`+more+`}}`)
			return strings.Join(apitest.Read[struct{ Warnings []string }](w, answer).Warnings, "\n")
		}
		for _, name := range []string{"one", "two", "three"} {
			if said := create(w.Hosts[1], name, "", ""); said != "" || w.Placement(name).Node != w.Hosts[1].ID {
				t.Errorf("%s is on %s, with the warning %q", name, w.Placement(name).Node, said)
			}
		}
		const core = `,"CpusetCpus":"1"`
		if said := create(w.Hosts[1], "chosen", `"ddocker.node":"n1"`, core); said != "" {
			t.Errorf("a chosen host comes with the warning %q", said)
		}
		w.WantWords(create(w.Hosts[0], "away", "", core), "away has the network of host n2, not that of n1")
		w.WantWords(create(w.Hosts[0], "later", `"ddocker.wait":""`, core), "later gets the network of whichever host", "later is 1st in the queue")
	})
}
