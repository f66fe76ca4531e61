package api_test

import (
	"fmt"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
)

func withDisplaced(t *testing.T, play func(t *testing.T, o *owned)) {
	withOwned(t, "carol", func(o *owned) {
		o.displace()
		play(t, o)
	})
}

// wantFiles checks that a new container of the caller finds the file of CopyFile in a volume.
func (o *owned) wantFiles(volume string) {
	o.Helper()
	id := o.Hosts[0].Create("", apitest.BodyWithVolume(volume))
	o.Hosts[0].Want(http.StatusOK, "mine", wire.Get, "/containers/"+id+"/archive?path=/data", "")
	o.do(wire.Del, "/containers/"+id, "")
}

func TestComposeAndPrunesLeaveADisplacedContainerAlone(t *testing.T) {
	withDisplaced(t, func(t *testing.T, o *owned) {
		const label = wire.LabelProject
		h, filter := o.Hosts[0], "&filters="+url.QueryEscape(`{"label":["`+label+`=shop"]}`)
		since := time.Now().Unix()
		o.do(wire.Post, "/containers/diary-on-n2/start", "")
		o.do(wire.Post, "/containers/diary-on-n2/stop", "")
		o.Settle()
		for _, path := range []string{"/containers/json?all=1", fmt.Sprintf("/events?since=%d&until=%d", since, time.Now().Unix())} {
			h.Want(http.StatusOK, o.name, wire.Get, path, "")
			if got := o.do(wire.Get, path+filter, "").Body; strings.Contains(got, o.name) {
				t.Errorf("compose finds it by %s: %s", path, got)
			}
		}
		if got := o.do(wire.Get, "/containers/json?all=1", "").Body + o.do(wire.Get, "/containers/diary-on-n2/json", "").Body; strings.Count(got, label) != 1 {
			t.Errorf("only the successor should have the label: %s", got)
		}

		o.do(wire.Del, "/containers/diary?v=1", "") // compose down -v
		o.do(wire.Del, "/volumes/pages", "")
		o.As("alice", ledger.Admin)
		o.do(wire.Post, apitest.OfAllUsers("/containers/prune"), "")
		o.do(wire.Post, apitest.OfAllUsers("/volumes/prune"), "")
		o.As("carol", ledger.Member)
		o.do(wire.Post, "/containers/prune", "")
		h.Want(http.StatusOK, "mine", wire.Get, "/containers/diary-on-n2/archive?path=/data", "")
		o.do(wire.Del, "/containers/diary-on-n2", "")
		o.wantFiles("pages-on-n2")
	})
}

func TestTheVolumeOfADisplacedContainerGetsANameOfItsOwn(t *testing.T) {
	withDisplaced(t, func(t *testing.T, o *owned) {
		h := o.Hosts[0]
		h.Want(http.StatusOK, `"Host":"n2"`, wire.Post, "/ddocker/containers/diary/backup?now=1", "")
		o.do(wire.Del, "/containers/diary-on-n2", "")
		o.wantFiles("pages-on-n2")
		o.wantFiles("pages")
		h.Want(http.StatusOK, `"Host":"n2"`, wire.Post, "/ddocker/containers/diary/backup?now=1", "")
		o.As("bob", ledger.Member)
		if got := h.Ask(wire.Del, "/volumes/pages", ""); got.Status != http.StatusForbidden && got.Status != http.StatusNotFound {
			t.Errorf("bob's removal is answered with %d %s", got.Status, got.Body)
		}
		o.As("carol", ledger.Member)
		o.wantFiles("pages-on-n2")
	})
}

func TestAVolumeThatAnOldContainerHasLeftUnnoticedGetsItsNameLater(t *testing.T) {
	withDisplaced(t, func(t *testing.T, o *owned) {
		o.must(o.Hosts[1].Docker.Remove(o.Context(), o.name, false, false))
		time.Sleep(3 * time.Minute)
		o.wantFiles("pages-on-n2")
	})
}

func TestADisplacedContainerGoesWithItsVolumeOnRequest(t *testing.T) {
	withDisplaced(t, func(t *testing.T, o *owned) {
		o.do(wire.Del, "/containers/diary-on-n2?v=1", "")
		if left := o.Hosts[1].ObjectNames(); slices.ContainsFunc(left, func(name string) bool { return strings.Contains(name, "pages") }) {
			t.Errorf("n2 has %v", left)
		}
		o.wantFiles("pages")
	})
}

func TestADisplacedContainerGetsOtherLimitsOnlyFromTheLedger(t *testing.T) {
	withDisplaced(t, func(t *testing.T, o *owned) {
		o.RunAs("bob", "rival", onN2(`"Memory":4294967296`))
		o.As("carol", ledger.Member)
		o.do(wire.Post, "/containers/diary-on-n2/start", "")
		if got := o.Hosts[0].Ask(wire.Post, "/containers/diary-on-n2/update", `{"Memory":15032385536,"MemorySwap":-1}`); got.Status < http.StatusBadRequest {
			t.Errorf("it has got bob's memory: %d %s", got.Status, got.Body)
		}
		o.Settle()
		o.As("bob", ledger.Member)
		if got := o.Hosts[0].Ask(wire.Post, "/containers/create", onN2(gpuOnN2)); got.Status == http.StatusCreated {
			t.Error("bob has got the GPU on which it runs")
		}
	})
}

func TestOnlyAContainerOfPlainDockerKeepsItsMountsWhenItIsGivenAway(t *testing.T) {
	withOwned(t, "carol", func(o *owned) {
		o.must(os.Remove(o.dir))
		o.must(os.Symlink("/", o.dir))
		image := apitest.Read[struct{ ID string }](o.World, o.do(wire.Post, "/commit?container=diary", "")).ID
		for name, body := range map[string]string{
			"plain":     `"Image":"busybox"`,
			"committed": `"Image":"` + image + `"`,
			"orphan":    `"Image":"busybox","Labels":{"` + engine.LabelPlacement + `":"forgotten"}`,
		} {
			_, _, err := o.Hosts[1].Docker.Create(o.Context(), name, "", []byte(`{`+body+`,"HostConfig":{"Binds":["`+o.dir+`:/x"]}}`))
			o.must(err)
		}
		o.Settle()
		o.chown("to=carol&kind=container&names=plain&names=committed&names=orphan")
		for range 2 { // before and after its host has noticed
			o.do(wire.Post, "/containers/plain/restart", "")
			o.do(wire.Post, "/containers/committed/restart", "")
			o.Hosts[0].Want(http.StatusForbidden, "or what it links to", wire.Post, "/containers/orphan/start", "")
			time.Sleep(2 * time.Minute)
		}
		if o.Placement("orphan") == nil || o.Placement("plain") != nil || o.Placement("committed") != nil {
			t.Error("only the orphan should have a placement")
		}
	})
}

// withAnonymous plays when carol's container db has a file in an anonymous volume.
func withAnonymous(t *testing.T, play func(o *owned, volume string)) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		o := &owned{World: w}
		w.Accounts = []string{"bob"}
		w.RunAs("carol", "db", `{"Image":"busybox","Labels":{"ddocker.node":"n2"},"Volumes":{"/data":{}}}`)
		w.CopyFile("db", "/data")
		o.do(wire.Post, "/containers/db/stop", "")
		play(o, w.Hosts[0].Volumes()[0])
	})
}

func TestAnAnonymousVolumeStaysItsOwnersAndIsNeverEmpty(t *testing.T) {
	for name, remove := range map[string]func(o *owned){
		"rm":        func(o *owned) { o.do(wire.Del, "/containers/db", "") },
		"her prune": func(o *owned) { o.do(wire.Post, "/containers/prune", "") },
		"an admin's prune": func(o *owned) {
			o.As("alice", ledger.Admin)
			o.do(wire.Post, apitest.OfAllUsers("/containers/prune"), "")
		},
		"no removal at all": func(*owned) {},
	} {
		t.Run(name, func(t *testing.T) {
			withAnonymous(t, func(o *owned, volume string) {
				remove(o)
				o.As("bob", ledger.Member)
				o.Hosts[0].Want(http.StatusForbidden, "belongs to carol", wire.Post, "/containers/create", apitest.BodyWithVolume(volume))
				o.As("carol", ledger.Member)
				o.wantFiles(volume)
				o.wantFiles(volume)
				o.Hosts[1].FailAndSettle()
				if got := o.Hosts[0].Ask(wire.Post, "/containers/create", apitest.BodyWithVolume(volume)); got.Status == http.StatusCreated {
					t.Error("carol has got an empty volume while its host is away")
				}
			})
		})
	}
}

func TestAnInheritedVolumeIsCheckedAtEveryUse(t *testing.T) {
	from := func(name string) string { return `{"Image":"busybox","HostConfig":{"VolumesFrom":["` + name + `"]}}` }
	withAnonymous(t, func(o *owned, volume string) {
		h := o.Hosts[0]
		h.Create("child", from("db"))
		time.Sleep(time.Second)
		o.RunAs("carol", "grandchild", from("child"))
		o.chown("to=bob&kind=container&names=db")
		for round := range 2 { // also when the container that has made the volume is gone
			o.As("carol", ledger.Member)
			h.Want(http.StatusForbidden, "belongs to bob", wire.Post, "/containers/child/start", "")
			h.Want(http.StatusForbidden, "belongs to bob", wire.Get, "/containers/grandchild/archive?path=/data", "")
			h.Want(http.StatusForbidden, "belongs to bob", wire.Post, "/containers/grandchild/exec", `{"Cmd":["true"]}`)
			h.Want(http.StatusForbidden, "belongs to bob", wire.Post, "/containers/create", from("grandchild"))
			if o.As("bob", ledger.Member); round == 0 {
				o.do(wire.Post, "/containers/db/start", "")
				o.do(wire.Del, "/containers/db?force=1", "")
			}
		}
		o.wantFiles(volume)
	})
}

func TestAMoveDoesNotCarryAnAnonymousVolumeThatWasGivenAway(t *testing.T) {
	withAnonymous(t, func(o *owned, volume string) {
		o.chown("to=bob&kind=volume&names=" + volume)
		o.Hosts[0].Want(http.StatusConflict, "is not yours", wire.Post, "/ddocker/containers/db/move", `{"host":"n1"}`)
		o.As("alice", ledger.Admin)
		o.do(wire.Post, "/ddocker/containers/db/move", `{"host":"n1"}`)
		time.Sleep(time.Minute)
		o.Hosts[0].Want(http.StatusOK, "belongs to another user by now", wire.Get, "/ddocker/containers/db/move", "")
		o.Hosts[0].Want(http.StatusForbidden, "belongs to bob", wire.Get, "/containers/db/archive?path=/data", "")
		o.As("bob", ledger.Member)
		o.wantFiles(volume)
	})
}

func TestAPruneSparesTheOriginalVolumeOfAContainerThatWasLostAndRestored(t *testing.T) {
	withOwned(t, "carol", func(o *owned) {
		o.do(wire.Post, "/ddocker/containers/diary/backup?every=24h&now=1", "")
		comeBack := o.lose()
		offer := apitest.Read[struct{ Copy uint64 }](o.World, o.do(wire.Get, "/ddocker/containers/diary/revive", ""))
		o.do(wire.Post, fmt.Sprint("/ddocker/containers/diary/revive?copy=", offer.Copy), "")
		comeBack()
		o.do(wire.Del, "/containers/diary-on-n2", "")
		o.Settle()
		o.do(wire.Post, "/volumes/prune?filters="+url.QueryEscape(`{"all":["true"]}`), "")
		o.wantFiles("pages-on-n2")
	})
}
