package moves_test

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/internal/crash"
	"ddocker/protocol"
)

// newVolume is a cluster of two hosts just after what compose does: the volume work was created on first, and has followed
// its container nb to second. The engine of first still has the empty volume.
type newVolume struct {
	*apitest.World
	first, second *apitest.Host
}

func withNewVolume(t *testing.T, play func(v newVolume)) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		v := newVolume{w, w.Hosts[0], w.Hosts[1]}
		w.Led.Store(true)
		v.first.Want(http.StatusCreated, "", wire.Post, "/volumes/create", `{"Name":"work","Labels":{"a":"b"}}`)
		if w.HostsWithObject("work")[0] != v.first.ID {
			v.first, v.second = v.second, v.first
		}
		w.Settle()                                                                  // so that the volume's event causes no reconciliation later
		if err := v.first.Node.Objects.Preparing.Acquire(w.Context()); err != nil { // and no regular one removes the volume yet
			t.Fatal(err)
		}
		v.second.Create("nb", `{"Image":"busybox","Env":["constraint:node==~`+v.second.API.Cfg.Name+`"],"HostConfig":{"Binds":["work:/data"]}}`)
		w.CopyFile("nb", "/data")
		apitest.WantList(t, "hosts with the volume", w.HostsWithObject("work"), "id-n1", "id-n2")
		v.first.Node.Objects.Preparing.Release()
		play(v)
	})
}

func (v newVolume) moveBack(path string) {
	v.first.Want(http.StatusOK, "", wire.Post, path, `{"host":"`+v.first.API.Cfg.Name+`"}`)
}

func TestFilesComeAtOnceToTheHostThatFirstHadTheirVolume(t *testing.T) {
	for name, bring := range map[string]func(v newVolume){
		"move":        func(v newVolume) { v.moveBack(movePath) },
		"volume move": func(v newVolume) { v.moveBack("/ddocker/volumes/work/move") },
		"the volume follows": func(v newVolume) {
			v.first.Create("next", `{"Image":"busybox","Labels":{"ddocker.node":"`+v.first.API.Cfg.Name+`"},"HostConfig":{"Binds":["work:/data"]}}`)
		},
		"drain": func(v newVolume) {
			v.first.Want(http.StatusOK, "", wire.Post, "/ddocker/nodes/"+v.second.API.Cfg.Name+"/evacuation?by="+time.Now().UTC().Format(time.RFC3339), "")
		},
		"backup and restore": func(v newVolume) {
			v.first.Want(http.StatusOK, `"Host":"`+v.first.API.Cfg.Name+`"`, wire.Post, "/ddocker/containers/nb/backup?every=24h&now=1", "")
			v.second.Fail()
			offer := apitest.Read[protocol.RestoreOffer](v.World, v.first.Want(http.StatusOK, "", wire.Get, "/ddocker/containers/nb/revive", ""))
			v.first.Want(http.StatusOK, "", wire.Post, fmt.Sprint("/ddocker/containers/nb/revive?copy=", offer.Copy), "")
		},
	} {
		t.Run(name, func(t *testing.T) {
			withNewVolume(t, func(v newVolume) {
				bring(v)
				v.Settle()
				dir, err := v.first.Disks.VolumeDir(v.Context(), v.Placement("nb").Volumes[0])
				if _, missing := os.Stat(filepath.Join(dir, "mine")); err != nil || missing != nil {
					t.Errorf("the file has not arrived: %v, %v; the last move: %+v", err, missing, v.Placement("nb").Migrated)
				}
				v.first.Want(http.StatusOK, `"a":"b"`, wire.Get, "/volumes/work", "")
			})
		})
	}
}

func TestAMoveKeepsFilesThatWerePutIntoTheFirstVolume(t *testing.T) {
	withNewVolume(t, func(v newVolume) {
		v.first.FillVolume("work")
		v.moveBack(movePath)
		v.Settle()
		v.first.Want(http.StatusOK, "has a different volume named work", wire.Get, movePath, "")
		if file, err := v.first.Docker.FindFile(v.Context(), []string{"work"}); file == "" || v.Placement("nb").Node != v.second.ID {
			t.Errorf("the volume has the file %q (%v), and the container is on %s", file, err, v.Placement("nb").Node)
		}
	})
}

func TestAMoveWaitsForTheVolumeThatAnotherContainersMoveHasLeft(t *testing.T) {
	withMoves(t, func(w *apitest.World, h *apitest.Host) {
		h.Create("nb", onN1(`"Binds":["work:/data"]`))
		w.CopyFile("nb", "/data")
		resume := w.Hosts[0].PauseAt(crash.MigrateRemoved)
		time.AfterFunc(8*time.Second, resume)
		askMove(w, `{"host":"n2"}`)
		finishMove(w)
		h.Want(http.StatusNoContent, "", wire.Del, "/containers/nb", "")
		h.Create("nb", apitest.BodyWithVolume("work"))
		apitest.WantList(t, "hosts with the volume", w.HostsWithObject("work"), "id-n1", "id-n2")
		askMove(w, `{"host":"n1"}`)
		if m := finishMove(w); m.Stage != protocol.MoveDone || m.Host != "n1" {
			t.Errorf("%+v", m)
		}
	})
}
