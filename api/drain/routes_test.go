package drain_test

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/internal/crash"
	"ddocker/machine/engine/enginetest"
	"ddocker/protocol"
)

const path = "/ddocker/nodes/n1/evacuation"

// withDrain plays with two hosts, and then orders that all containers leave n1 now.
func withDrain(t *testing.T, before func(w *apitest.World), play func(w *apitest.World, show func() protocol.Evacuation)) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		before(w)
		w.Hosts[1].Want(http.StatusOK, "", wire.Post, path+"?by="+time.Now().UTC().Format(time.RFC3339), "")
		play(w, func() protocol.Evacuation {
			w.Settle()
			return apitest.Read[protocol.Evacuation](w, w.Hosts[1].Want(http.StatusOK, "", wire.Get, path, ""))
		})
	})
}

func TestAContainerHasMovedWhenItRunsAgain(t *testing.T) {
	var resume func()
	withDrain(t, func(w *apitest.World) {
		w.Hosts[0].Start("nb", "n1")
		resume = w.Hosts[1].PauseAt(crash.QueueStarted)
	}, func(w *apitest.World, show func() protocol.Evacuation) {
		if c := show().Containers[0]; c.State != protocol.EvacueeMoves || w.Placement("nb").IsMigrating() {
			t.Errorf("while it is being started: %+v", c)
		}
		resume()
		if c := show().Containers[0]; c.State != protocol.EvacueeMoved || c.Why != "" {
			t.Errorf("%+v", c)
		}
	})
}

func TestADrainTellsOfAFailedStart(t *testing.T) {
	withDrain(t, func(w *apitest.World) {
		w.Hosts[0].Start("nb", "n1")
		w.Hosts[1].Twin.Break(enginetest.Start, "no such device")
	}, func(w *apitest.World, show func() protocol.Evacuation) {
		c := show().Containers[0]
		if w.WantWords(c.Why, "no such device"); c.State != protocol.EvacueeMoved {
			t.Errorf("%+v", c)
		}
	})
}

func TestADrainWatchesWhatItHasStarted(t *testing.T) {
	for want, after := range map[string]func(h *apitest.Host, id string){
		"exited with code 3": func(h *apitest.Host, id string) { h.Twin.Exit(id, 3) },
		"exited with code 0": func(h *apitest.Host, id string) { h.Twin.Exit(id, 0) },
		"":                   func(*apitest.Host, string) {},
		"restart policy": func(h *apitest.Host, id string) {
			h.ReplaceAnswer("/containers/"+id+"/json", fmt.Sprintf(`{"RestartCount":2,"State":{"Running":true,"StartedAt":%s}}`, wire.Raw(time.Now())))
		},
		"does not report whether the container is running": func(h *apitest.Host, _ string) { h.KillEngine() },
	} {
		withDrain(t, func(w *apitest.World) { w.Hosts[0].Start("nb", "n1") }, func(w *apitest.World, show func() protocol.Evacuation) {
			for p := w.Placement("nb"); !p.WasResumed() || p.Dispatched(); p = w.Placement("nb") {
				time.Sleep(100 * time.Millisecond)
			}
			time.Sleep(3 * time.Second)
			w.Hosts[0].Want(http.StatusOK, `"State":"moves"`, wire.Get, path, "")
			after(w.Hosts[1], w.Placement("nb").Container)
			c := show().Containers[0]
			if w.WantWords(c.Why, want); c.State != protocol.EvacueeMoved || want == "" && c.Why != "" {
				t.Errorf("%+v", c)
			}
			move := apitest.Read[protocol.Move](w, w.Hosts[0].Want(http.StatusOK, "", wire.Get, "/ddocker/containers/nb/move", ""))
			if move.Unstarted != c.Why {
				t.Errorf("the move says %q, the drain %q", move.Unstarted, c.Why)
			}
		})
	}
}

func TestAJobMayFinishRightAfterItsMove(t *testing.T) {
	withDrain(t, func(w *apitest.World) {
		w.Hosts[0].Create("train", `{"Image":"busybox","Labels":{"ddocker.job":"train","ddocker.node":"n1"}}`)
		w.Settle()
	}, func(w *apitest.World, show func() protocol.Evacuation) {
		for deadline := time.Now().Add(time.Minute); !w.Placement("train").WasResumed() || w.Placement("train").Dispatched(); time.Sleep(100 * time.Millisecond) {
			if time.Now().After(deadline) {
				t.Fatalf("it was not started again: %+v", show())
			}
		}
		w.Hosts[1].Twin.Exit(w.Placement("train").Container, 0)
		if c := show().Containers[0]; c.State != protocol.EvacueeMoved || c.Why != "" {
			t.Errorf("%+v", c)
		}
	})
}

func TestADrainListsAnOldContainerThatCannotBeRemoved(t *testing.T) {
	withDrain(t, func(w *apitest.World) {
		w.Hosts[0].Start("nb", "n1")
		w.Hosts[0].Twin.Break(enginetest.Remove, "device or resource busy")
	}, func(w *apitest.World, show func() protocol.Evacuation) {
		if c := show().Containers[0]; c.State != protocol.EvacueeMoves {
			t.Errorf("at first: %+v", c)
		}
		time.Sleep(15 * time.Minute)
		c := show().Containers[0]
		if w.WantWords(c.Why, "is on host n2, but host n1 has not removed the old container"); c.IsUnderWay() {
			t.Errorf("later: %+v", c)
		}
		w.Hosts[0].Twin.Break(enginetest.Remove, "")
		if c := show().Containers[0]; c.State != protocol.EvacueeMoved {
			t.Errorf("when the engine works again: %+v", c)
		}
	})
}

func TestADrainAndALeaveListWhatElseOnlyTheHostHas(t *testing.T) {
	withDrain(t, func(w *apitest.World) {
		h := w.Hosts[0]
		for _, name := range []string{"idle", "used"} {
			h.Create(name, `{"Image":"busybox","Labels":{"ddocker.node":"n1"},"HostConfig":{"Binds":["`+name+`:/data"]}}`)
		}
		h.Want(http.StatusNoContent, "", wire.Del, "/containers/idle", "")
		h.Want(http.StatusCreated, "", wire.Post, "/volumes/create", `{"Name":"dir","DriverOpts":{"type":"none","o":"bind","device":"/srv"}}`)
		h.Create("nb", `{"Image":"busybox","Labels":{"ddocker.node":"n2","ddocker.backup":"24h"}}`)
		w.Settle()
		h.Want(http.StatusOK, `"Backups":["nb"]`, wire.Get, protocol.PathLeave, "")
	}, func(w *apitest.World, show func() protocol.Evacuation) {
		if e := show(); fmt.Sprint(e.IdleVolumes, e.Volumes, e.Backups, e.RestorePoints) != "[{idle alice moved n2  false 0}] [{dir alice}] [] []" {
			t.Errorf("%+v", e)
		}
	})
}
