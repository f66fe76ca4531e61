package moves_test

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/protocol"
)

// dataWorld is a cluster of three hosts, in which bob mounts root's shared dataset "set". The hosts n1 and second have it, and spare does not.
type dataWorld struct {
	*apitest.World
	n1, second, spare *apitest.Host
	id                string
}

func withData(t *testing.T, play func(w dataWorld)) {
	t.Helper()
	apitest.InWorld(t, 3, func(world *apitest.World) {
		w := dataWorld{World: world, n1: world.Hosts[0], second: world.Hosts[1], spare: world.Hosts[2]}
		w.Led.Store(true)
		w.id = w.n1.AddDataset("set", "root", map[string]string{"f": "first"}).ID
		w.ShareDataset("set", "root")
		w.Settle()
		if w.has(w.spare) {
			w.second, w.spare = w.spare, w.second
		}
		if !w.has(w.second) || w.has(w.spare) {
			t.Fatal("the dataset does not have two copies")
		}
		w.As("bob", ledger.Member)
		play(w)
	})
}

func (w dataWorld) has(h *apitest.Host) bool {
	return ledger.See(h.Replica, func(l *ledger.Ledger) bool { return l.Dataset(w.id).IsOn(h.ID) })
}

// run starts the container nb on a host. More has further labels.
func (w dataWorld) run(h *apitest.Host, more string) {
	w.Helper()
	w.n1.Create("nb", fmt.Sprintf(`{"Image":"busybox","Labels":{"ddocker.data":"set:/data","ddocker.node":%q%s}}`, h.API.Cfg.Name, more))
	w.post("start")
}

func (w dataWorld) post(verb string) {
	w.Helper()
	w.n1.Want(http.StatusNoContent, "", wire.Post, "/containers/nb/"+verb, "")
}

func (w dataWorld) stop() {
	w.Helper()
	w.post("stop")
	time.Sleep(time.Minute)
}

// wantRunning checks that nb runs on a host with the first version, and returns the source of its bind.
func (w dataWorld) wantRunning(h *apitest.Host) (source string) {
	w.Helper()
	has, err := h.Docker.Details(w.Context(), w.Placement("nb").Container)
	content, unread := os.ReadFile(filepath.Join(has.Data["/data"], "f"))
	if err != nil || !has.Running || string(content) != "first" {
		w.Fatalf("nb on %s: running %t with %q: %v, %v: %+v", h.ID, has.Running, content, err, unread, w.Placement("nb"))
	}
	return has.Data["/data"]
}

func (w dataWorld) eviction() *ledger.EvictCopy {
	return &ledger.EvictCopy{Node: w.spare.ID, ID: w.id, Others: []string{w.n1.ID, w.second.ID}}
}

func (w dataWorld) evict() {
	w.Helper()
	w.Propose(ledger.Command{ID: "evict", EvictCopy: w.eviction()})
	if err := w.spare.API.Cfg.DatasetStore.Remove(w.Context(), w.id); err != nil {
		w.Fatal(err)
	}
	w.Settle()
}

func TestWrongDatasetsAreRefused(t *testing.T) {
	withData(t, func(w dataWorld) {
		refuse := func(label, host, words string) {
			w.Helper()
			w.n1.Want(http.StatusBadRequest, words, wire.Post, "/containers/create", `{"Image":"busybox","Labels":{"ddocker.data":"`+label+`"},"HostConfig":{`+host+`}}`)
		}
		refuse("set@2:/data", "", "No such dataset: set@2")
		refuse("set:/data:rw", "", "a dataset never changes")
		refuse("set:/data,set:/data/", "", "clashes")
		refuse("set:/data", `"Binds":["out:/data/out"]`, "/data/out clashes")
		w.run(w.n1, "")
		w.n1.Want(http.StatusForbidden, "bind_roots", wire.Post, "/containers/create", onN1(`"Binds":["`+w.wantRunning(w.n1)+`:/mine"]`))
		w.n1.Create("borrower", onN1(`"VolumesFrom":["nb:rw"]`))
		if got := w.Placement("borrower").Data; !slices.Equal(got, w.Placement("nb").Data) {
			t.Errorf("with --volumes-from: %v", got)
		}
		w.Propose(ledger.Command{ID: "hide", ShareDataset: &ledger.ShareDataset{Owner: "root", Name: "set", Private: true}})
		refuse("set:/data", "", "No such dataset: set:")
	})
}

func TestAnEndedContainerOutlivesItsDataset(t *testing.T) {
	withData(t, func(w dataWorld) {
		w.run(w.spare, "")
		link := w.wantRunning(w.spare)
		w.CopyFile("nb", "/out")
		w.stop()
		w.evict()
		w.n1.Want(http.StatusOK, "mine", wire.Get, "/containers/nb/archive?path=/out/.", "")
		w.n1.Want(http.StatusConflict, "ddocker dataset cp root/set@1", wire.Get, "/containers/nb/archive?path=/data/f", "")
		if w.spare.Docker.Start(w.Context(), w.Placement("nb").Container) == nil {
			t.Error("plain docker has started the container without its dataset")
		}
		w.post("start")
		w.wantRunning(w.spare)

		w.stop()
		w.Propose(ledger.Command{ID: "give", Chown: &ledger.Chown{Kind: ledger.KindDataset, Keys: []string{"set"}, To: "dave"}})
		w.As("alice", ledger.Admin)
		w.n1.Want(http.StatusConflict, "containers of other users mount it", wire.Del, "/ddocker/datasets/set?expect-owner=dave", "")
		w.Propose(ledger.Command{ID: "remove", RemoveDataset: &ledger.RemoveDataset{IDs: []string{w.id}}})
		w.Settle()
		w.n1.Want(http.StatusOK, "mine", wire.Get, "/containers/nb/archive?path=/out/.", "")
		if got := w.n1.Want(http.StatusConflict, "", wire.Get, "/containers/nb/archive?path=/data/f", ""); got.Header.Get(protocol.HeaderRefusal) != string(protocol.KindConflict) {
			t.Errorf("a copy from the removed dataset is refused with %v", got.Header)
		}
		w.n1.Want(http.StatusConflict, "set@1 has been removed", wire.Post, "/containers/nb/start", "")
		w.n1.Want(http.StatusOK, "It cannot start, because its dataset has been removed", wire.Get, protocol.FillPath(protocol.PathWhy, "nb"), "")
		askMove(w.World, `{"host":"n1"}`)
		if m := finishMove(w.World); m.Host != "n1" {
			t.Errorf("the move without the dataset: %+v", m)
		}
		time.Sleep(2 * time.Minute)
		if _, err := os.Lstat(link); err == nil {
			t.Error("the old host has kept the link")
		}
	})
}

func TestAStartByPlainDockerDuringALoanIsStopped(t *testing.T) {
	withData(t, func(w dataWorld) {
		w.run(w.spare, "")
		link, _ := engine.ParseDataLink(w.wantRunning(w.spare))
		w.stop()
		w.evict()
		end, err := w.spare.Node.DataLinks.Lend(w.Context(), link)
		if err != nil {
			t.Fatal(err)
		}
		if err := w.spare.Docker.Start(w.Context(), w.Placement("nb").Container); err != nil {
			t.Fatal(err)
		}
		end()
		w.Settle()
		apitest.WantList(t, "running", apitest.FormatContainers(w.n1.Ps("")))
	})
}

func TestAMoveKeepsTheVersionOfADataset(t *testing.T) {
	withData(t, func(w dataWorld) {
		w.run(w.n1, "")
		before := w.wantRunning(w.n1)
		w.n1.AddDataset("set", "root", map[string]string{"f": "second"})
		if plan := askMove(w.World, `{"host":"`+w.spare.API.Cfg.Name+`"}`); plan.DataBytes != int64(len("first")) || len(plan.Warnings) > 0 {
			t.Errorf("the plan: %+v", plan)
		}
		finishMove(w.World)
		if w.wantRunning(w.spare) == before {
			t.Error("the container has its old host's path")
		}
		if label := w.n1.Inspect("nb").Config.Labels[protocol.LabelData]; label != "set@1:/data" {
			t.Errorf("the inspection shows %q", label)
		}
		inspection, err := w.spare.Docker.Inspect(w.Context(), w.Placement("nb").Container)
		if err != nil || wire.Field(inspection, "Config/Labels/"+protocol.LabelData) != nil || string(wire.Field(inspection, "Mounts/*/RW")) != "false" {
			t.Errorf("the engine has the label, or a writable bind: %s, %v", inspection, err)
		}
	})
}

func TestAJobWaitsAgainForDataThatHasVanished(t *testing.T) {
	withData(t, func(w dataWorld) {
		dir, err := w.n1.API.Cfg.DatasetStore.Dir(w.Context(), w.id)
		if err == nil {
			err = os.RemoveAll(dir)
		}
		if err != nil {
			t.Fatal(err)
		}
		w.n1.Create("nb", `{"Image":"busybox","Labels":{"ddocker.data":"set:/data","ddocker.node":"n1","ddocker.job":"nb"}}`)
		time.Sleep(2 * time.Minute)
		w.wantRunning(w.n1)
		if job := w.Placement("nb").Job; job.Starts != 1 {
			t.Errorf("the job: %+v", job)
		}
	})
}

func TestAStandbyKeepsTheDataset(t *testing.T) {
	withData(t, func(w dataWorld) {
		w.second.FailAndSettle()
		w.run(w.n1, `,"ddocker.failover":"true"`)
		w.Settle()
		w.second.Return()
		w.Settle()
		refusal := ledger.See(w.n1.Replica, func(l *ledger.Ledger) *ledger.Refusal { return l.CheckEvictCopy(w.eviction()) })
		if !w.has(w.spare) || refusal == nil {
			t.Errorf("the standby has the dataset: %t; its eviction: %v", w.has(w.spare), refusal)
		}
		w.n1.Fail()
		time.Sleep(time.Minute)
		w.wantRunning(w.spare)
	})
}

func TestAContainerLeavesAHostThatHasNoSpaceForItsDataset(t *testing.T) {
	withData(t, func(w dataWorld) {
		w.run(w.spare, "")
		w.stop()
		w.evict()
		w.spare.Disks.SetFull(true)

		got := w.n1.Want(http.StatusServiceUnavailable, "ddocker start --move nb", wire.Post, "/containers/nb/start", "")
		w.WantWords(got.Header.Get(protocol.HeaderRefusal), string(protocol.KindUnfit)) // on which --move acts

		askMove(w.World, `{"start":true}`)
		if m := finishMove(w.World); !m.Runs {
			t.Errorf("%+v", m)
		}
	})
}
