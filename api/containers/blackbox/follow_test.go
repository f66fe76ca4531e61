package blackbox

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/internal/crash"
	"ddocker/protocol"
	"ddocker/settings"
)

const (
	aGPU  = `,"DeviceRequests":[{"Driver":"nvidia","Count":1,"Capabilities":[["gpu"]]}]`
	onN2  = `"ddocker.node":"n2"`
	waits = `"ddocker.wait":"true"`
)

// withVolumes returns the body of a create with volumes, which are separated by spaces.
func withVolumes(volumes, labels, host string) string {
	var binds []string
	for name := range strings.FieldsSeq(volumes) {
		binds = append(binds, fmt.Sprintf(`"%s:/%[1]s"`, name))
	}
	return fmt.Sprintf(`{"Image":"busybox","Labels":{%s},"HostConfig":{"Binds":[%s]%s}}`, labels, strings.Join(binds, ","), host)
}

// leaveVolume leaves a volume with a file of that size on a host, and no container.
func leaveVolume(w *apitest.World, name, host string, size int) {
	w.Helper()
	h := w.Hosts[0]
	h.Create("writer", withVolumes(name, `"ddocker.node":"`+host+`"`, ""))
	h.Want(http.StatusOK, "", wire.Put, "/containers/writer/archive?path=/"+name, string(apitest.TarOf(w.T, "thesis", strings.Repeat("x", size))))
	h.Want(http.StatusNoContent, "", wire.Del, "/containers/writer", "")
}

// withDataOnN3 runs play where n1 and n2 have GPUs, and n3 has the volume data of 1000 bytes.
func withDataOnN3(t *testing.T, play func(w *apitest.World, h *apitest.Host)) {
	apitest.InWorld(t, 3, func(w *apitest.World) {
		w.PlugGPUs()
		leaveVolume(w, "data", "n3", 1000)
		play(w, w.Hosts[0])
	})
}

func limitFollowing(w *apitest.World, bytes int64) {
	s := settings.Default()
	s.ImageReplicas, s.VolumeFollow = 1, &bytes
	w.Configure(s)
}

func volume(w *apitest.World, name string) *ledger.Object {
	return ledger.See(w.Log.Replica(), func(l *ledger.Ledger) *ledger.Object { return l.Object(ledger.Volume, name) })
}

// wantTogether starts the containers, and checks that they and their volumes are on one host, which it returns.
func wantTogether(w *apitest.World, names ...string) (node string) {
	w.Helper()
	node = w.Placement(names[0]).Node
	for _, name := range names {
		w.Hosts[0].Want(http.StatusNoContent, "", wire.Post, "/containers/"+name+"/start", "")
		p := w.Placement(name)
		for _, v := range p.Volumes {
			w.Hosts[0].Want(http.StatusOK, "xxx", wire.Get, "/containers/"+name+"/archive?path=/"+v, "")
			if home := volume(w, v).Home; home != node {
				w.Errorf("volume %s is on %s, want %s", v, home, node)
			}
		}
		if p.Node != node {
			w.Errorf("%s is on %s, want %s", name, p.Node, node)
		}
	}
	return node
}

func TestAVolumeFollowsOnlyIfItsHostRefuses(t *testing.T) {
	withDataOnN3(t, func(w *apitest.World, h *apitest.Host) {
		h.Create("cpu", withVolumes("data", "", ""))
		if o := volume(w, "data"); w.Placement("cpu").Node != "id-n3" || o.Filled {
			t.Fatalf("cpu is on %s with %+v", w.Placement("cpu").Node, o)
		}
		draft := apitest.Read[protocol.Explanation](w, h.Want(http.StatusOK, "", wire.Post, protocol.PathWhyNew, withVolumes("data", "", aGPU)))
		if draft.Verdict != protocol.VerdictNow || volume(w, "data").Filled {
			t.Errorf("a dry run says %+v", draft)
		}
		h.Want(http.StatusCreated, "volume data (1kB) moves from host n3 to host n2", wire.Post, "/containers/create?name=gpu", withVolumes("data", onN2, aGPU))
		wantTogether(w, "gpu")
		h.Want(http.StatusOK, `"Away":[{"Volume":"data","Host":"n2"}]`, wire.Get, "/containers/cpu/json", "")
	})
}

func TestARepeatedCreateJoinsTheMoveOfItsVolume(t *testing.T) {
	withDataOnN3(t, func(w *apitest.World, h *apitest.Host) {
		resume := w.Hosts[2].PauseAt(crash.TransferSealed)
		h.Create("nb", withVolumes("data", onN2, aGPU))
		h.Want(http.StatusOK, "Created, waiting: volume data is moving to n2", wire.Get, "/containers/json?all=1", "")
		h.Want(http.StatusServiceUnavailable, "volume data is moving", wire.Post, "/containers/create?name=rival", withVolumes("data", `"ddocker.node":"n1"`, ""))
		first := volume(w, "data").Transfer
		h.Want(http.StatusNoContent, "", wire.Del, "/containers/nb", "")
		h.Want(http.StatusCreated, "volume data moves from host n3 to host n2", wire.Post, "/containers/create?name=nb", withVolumes("data", "", aGPU))
		if now := volume(w, "data").Transfer; now.ID != first.ID || now.For != w.Placement("nb").ID {
			t.Errorf("%+v has become %+v", first, now)
		}
		resume()
		wantTogether(w, "nb")
	})
}

func TestSimultaneousCreatesMeetAtTheirVolume(t *testing.T) {
	withDataOnN3(t, func(w *apitest.World, _ *apitest.Host) {
		w.Propose(ledger.Command{Drain: &ledger.Drain{Node: "id-n3"}})
		var creating sync.WaitGroup
		for i, h := range w.Hosts {
			creating.Go(func() { h.Create(fmt.Sprint("c", i), withVolumes("data", "", "")) })
		}
		creating.Wait()
		wantTogether(w, "c0", "c1", "c2")
	})
}

func TestARefusalSaysWhyTheVolumeStays(t *testing.T) {
	withDataOnN3(t, func(w *apitest.World, h *apitest.Host) {
		refused := func(kind protocol.Kind, words ...string) {
			t.Helper()
			got := h.Want(http.StatusServiceUnavailable, "", wire.Post, "/containers/create?name=gpu", withVolumes("data", "", aGPU))
			w.WantWords(got.Body, words...)
			if is := got.Header.Get(protocol.HeaderRefusal); is != string(kind) || volume(w, "data").Filled {
				t.Errorf("%s: the kind is %s, want %s, and the volume %+v", words[0], is, kind, volume(w, "data"))
			}
		}
		limitFollowing(w, 999)
		refused(protocol.KindFull, "has at least 1kB, and the setting volume_follow allows 999B", "ddocker volume move data HOST", "ddocker.wait=true")
		limitFollowing(w, 0)
		refused(protocol.KindUnfit, "volume_follow is off", "ddocker volume move data HOST")
		limitFollowing(w, 1000)
		w.As("root", ledger.Admin)
		refused(protocol.KindUnfit, "follows only the containers of its owner")
		w.As("alice", ledger.Admin)
		w.Hosts[0].Disks.SetFull(true)
		w.Hosts[1].Disks.SetFull(true)
		refused(protocol.KindUnfit, "n2 is ruled out: it cannot take volume data (not enough disk space")
		w.Hosts[1].Disks.SetFull(false)
		h.Create("cpu", withVolumes("data", "", ""))
		wantTogether(w, "cpu")
		refused(protocol.KindFull, "volume data is in use on host n3", "ps -a --filter volume=data")
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/cpu/stop", "")
		h.Create("gpu", withVolumes("data", "", aGPU))
		if node := wantTogether(w, "gpu"); node != "id-n2" {
			t.Errorf("gpu is on %s, whose disk is full", node)
		}
	})
}

func TestTheSmallerVolumeTravels(t *testing.T) {
	withDataOnN3(t, func(w *apitest.World, h *apitest.Host) {
		leaveVolume(w, "small", "n1", 10)
		leaveVolume(w, "large", "n2", 5000)
		h.Create("all", withVolumes("data small large", "", ""))
		if node := wantTogether(w, "all"); node != "id-n2" {
			t.Errorf("they have met on %s", node)
		}
	})
}

func TestAVolumeThatWasFilledOnItsHostFollows(t *testing.T) {
	withDataOnN3(t, func(w *apitest.World, h *apitest.Host) {
		h.Want(http.StatusCreated, "", wire.Post, "/volumes/create", `{"Name":"fresh","Labels":{"ddocker.node":"n3"}}`)
		w.Hosts[2].FillVolume("fresh")
		h.Create("gpu", withVolumes("fresh", "", aGPU))
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/gpu/start", "")
		h.Want(http.StatusOK, "mine", wire.Get, "/containers/gpu/archive?path=/fresh", "")
	})
}

func TestACreateWaitsForAnEmptyVolumeSoThatItsImageFillsIt(t *testing.T) {
	withDataOnN3(t, func(w *apitest.World, h *apitest.Host) {
		h.Create("first", withVolumes("home", `"ddocker.node":"n3"`, ""))
		time.AfterFunc(time.Second, w.Hosts[2].PauseAt(crash.TransferSealed))
		h.Create("gpu", withVolumes("home", onN2, aGPU))
		if o := volume(w, "home"); o.IsAwayFrom("id-n2") {
			t.Errorf("the container was created on a placeholder of %+v", o)
		}
	})
}

func TestAContainerThatCanWaitIsAcceptedWhateverKeepsItsVolume(t *testing.T) {
	withDataOnN3(t, func(w *apitest.World, h *apitest.Host) {
		limitFollowing(w, 10)
		h.Create("cpu", withVolumes("data", "", twoCores))
		wantTogether(w, "cpu")
		for _, name := range []string{"fit-1", "fit-2"} {
			h.Want(http.StatusCreated, "volume data (1kB) is on host n3, and moves to", wire.Post, "/containers/create?name="+name, withVolumes("data", waits, aGPU))
			if p := w.Placement(name); !p.Waits() || p.QueueEntry.Follows || volume(w, "data").Transfer != nil {
				t.Errorf("%s is %v with %+v", name, p.State(), p.QueueEntry)
			}
		}
		w.Settle()
		leaveVolume(w, "idle", "n3", 1000)
		h.Want(http.StatusCreated, "volume idle (at least 1kB) moves from host n3", wire.Post, "/containers/create?name=big", withVolumes("idle", waits, aGPU))
		wantTogether(w, "big")
	})
}

func TestAProjectMovesWithItsVolumes(t *testing.T) {
	const project, network = `"com.docker.compose.project":"shop"`, `,"NetworkMode":"shop_default"`
	for name, drained := range map[string]bool{"a service needs a GPU": false, "its host is drained": true} {
		t.Run(name, func(t *testing.T) {
			withDataOnN3(t, func(w *apitest.World, h *apitest.Host) {
				leaveVolume(w, "rows", "n3", 10)
				h.Network("shop_default")
				last := withVolumes("data", project, network+aGPU)
				if drained { // the last service has no volume, and fits on n1 only
					w.Propose(ledger.Command{Drain: &ledger.Drain{Node: "id-n3"}})
					h, last = w.Hosts[1], withVolumes("", project, network+strings.Replace(aGPU, "1", "2", 1))
				}
				h.Create("db", withVolumes("rows", project, network))
				h.Create("web", withVolumes("data", project, network))
				w.Settle()
				h.Create("fit", last)
				wantTogether(w, "db", "web", "fit")
			})
		})
	}
}

func TestAServiceIsNotPartedFromItsVolume(t *testing.T) {
	withDataOnN3(t, func(w *apitest.World, h *apitest.Host) {
		const project, network = `"com.docker.compose.project":"shop"`, `,"NetworkMode":"shop_default"`
		for _, one := range w.Hosts {
			w.Propose(ledger.Command{Survey: &ledger.Survey{Node: one.ID}})
		}
		h.Network("shop_default")
		h.Create("web", withVolumes("data", project, network))
		wantTogether(w, "web")
		h.Create("db", withVolumes("rows", project, network)) // it need not move
		h.Want(http.StatusServiceUnavailable, `run \"docker compose stop\" and`, wire.Post, "/containers/create?name=fit", withVolumes("data", project, network+aGPU))
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/web/stop", "")
		if got := h.Ask(wire.Post, "/containers/create?name=fit", withVolumes("data", project+`,"ddocker.node":"n3"`, network+`,"NanoCpus":900000000000`)); strings.Contains(got.Body, "compose") {
			t.Errorf("the services are on the host that it names: %s", got.Body)
		}
		const advice = `need one host: run \"ddocker move NAME HOST\" for web, or remove the containers with \"docker compose down\", then repeat this"`
		h.Want(http.StatusServiceUnavailable, advice, wire.Post, "/containers/create?name=fit", withVolumes("data", project, network+aGPU))

		h.Create("once", withVolumes("data", project+`,"`+protocol.LabelOneOff+`":"True"`, network+aGPU))
		wantTogether(w, "once")
		h.Want(http.StatusNoContent, "", wire.Del, "/containers/once?force=1", "")
		h.Want(http.StatusServiceUnavailable, advice, wire.Post, "/containers/create?name=fit", withVolumes("data", project, network+aGPU))
		h.Create("cron", withVolumes("data", project, network))
		wantTogether(w, "cron", "web")
	})
}

func TestAServiceTakesItsVolumeFromAStoppedOneWithoutLimits(t *testing.T) {
	withDataOnN3(t, func(w *apitest.World, h *apitest.Host) {
		const project, network = `"com.docker.compose.project":"shop"`, `,"NetworkMode":"shop_default"`
		for _, one := range w.Hosts {
			w.Propose(ledger.Command{Survey: &ledger.Survey{Node: one.ID}})
		}
		h.Network("shop_default")
		for _, name := range []string{"app", "side"} {
			h.Create(name, withVolumes("data", project, network))
			wantTogether(w, name)
			h.Want(http.StatusNoContent, "", wire.Post, "/containers/"+name+"/stop", "")
		}
		for _, name := range []string{"app", "side"} {
			h.Want(http.StatusOK, "", wire.Post, protocol.FillPath(protocol.PathMove, name), `{"start":true,"host":"n1"}`)
			time.Sleep(time.Minute)
			h.Want(http.StatusOK, `"Running":true`, wire.Get, "/containers/"+name+"/json", "")
		}
		if home := volume(w, "data").Home; home != h.ID {
			t.Errorf("the volume is on %s", home)
		}
	})
}

func TestOnlyACleanUpRunsBesideItsVolumeOnAFullDisk(t *testing.T) {
	const rm = `,"AutoRemove":true`
	for name, c := range map[string]struct {
		labels, host string
		stays        bool
	}{"clean-up": {"", rm, true}, "plain": {"", "", false}, "queued": {waits, rm, false}} {
		t.Run(name, func(t *testing.T) {
			withDataOnN3(t, func(w *apitest.World, h *apitest.Host) {
				w.Hosts[2].Disks.SetFull(true)
				time.Sleep(15 * time.Second)
				h.Create("user", withVolumes("data", c.labels, c.host))
				if node := wantTogether(w, "user"); (node == "id-n3") != c.stays {
					t.Errorf("it runs on %s", node)
				}
			})
		})
	}
}
