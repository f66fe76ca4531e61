package blackbox

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/protocol"
)

// submitSweep creates three members that mount the volume data, and returns the answer to the first create.
func submitSweep(w *apitest.World, labels, resources string) (first string) {
	w.Helper()
	for index := 1; index <= 3; index++ {
		own := fmt.Sprintf(`"ddocker.job":"fit","ddocker.job.index":"%d"%s`, index, labels)
		if index > 1 {
			w.Hosts[0].Create(protocol.MemberName("fit", index), withVolumes("data", own, resources))
			continue
		}
		first = w.Hosts[0].Want(http.StatusCreated, "", wire.Post, "/containers/create?name=fit-1", withVolumes("data", own+`,"ddocker.job.size":"3"`, resources)).Body
	}
	return first
}

func wantTwoMembersOnN1(w *apitest.World) {
	w.Helper()
	for _, name := range []string{"fit-1", "fit-2"} {
		if p := w.Placement(name); p.Node != "id-n1" || p.Waits() {
			w.Errorf("%s is %s on %s", name, p.State(), p.Node)
		}
	}
}

func TestASweepTakesItsVolumeToTheHostThatFitsMostMembers(t *testing.T) {
	const sixGB = `,"Memory":6000000000`
	for name, c := range map[string]struct{ home, resources string }{
		"new volume":        {"", aGPU},
		"host without GPUs": {"n3", aGPU},
		"smaller host":      {"n2", aGPU},
		"only memory":       {"n2", sixGB},
	} {
		t.Run(name, func(t *testing.T) {
			apitest.InWorld(t, 3, func(w *apitest.World) {
				w.PlugGPUs()
				for _, host := range []string{"n2", "n3"} {
					w.Hosts[0].Create("on-"+host, withVolumes("", `"ddocker.node":"`+host+`"`, sixGB))
				}
				if c.home != "" {
					leaveVolume(w, "data", c.home, 1000)
				}
				w.WantWords(submitSweep(w, "", c.resources), "volume data confines job fit to host n1, which fits 2 of its 3", "dataset create NAME --volume data")
				wantTwoMembersOnN1(w)
			})
		})
	}
}

func TestAQueuedSweepLeavesTheHostOfTheStepBeforeIt(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.PlugGPUs()
		w.Led.Store(true)
		w.Hosts[0].Create("prep", withVolumes("data", onN2+`,"ddocker.job":"prep"`, aGPU))
		w.Settle()
		w.WantWords(submitSweep(w, `,"ddocker.job.after-any":"prep"`, aGPU), "confines job fit to one host")
		time.Sleep(10 * time.Second)
		w.Hosts[0].Want(http.StatusNoContent, "", wire.Post, "/containers/prep/kill", "")
		time.Sleep(30 * time.Second)
		wantTwoMembersOnN1(w)
	})
}

func TestASweepIsNotWarnedOfAVolumeThatCostsNothing(t *testing.T) {
	for _, labels := range []string{onN2, `"ddocker.job.own-volumes":"data"`, `"ddocker.job.parallel":"1"`} {
		apitest.InWorld(t, 2, func(w *apitest.World) {
			if answer := submitSweep(w, ","+labels, ""); strings.Contains(answer, "confines") {
				t.Errorf("with %s: %s", labels, answer)
			}
		})
	}
}

func TestAPathBelongsToEachHostOfAList(t *testing.T) {
	apitest.InWorld(t, 3, func(w *apitest.World) {
		const body = `{"Image":"busybox","Labels":{"ddocker.node":%q},"HostConfig":{"Binds":["/data:/data"]}}`
		w.Hosts[0].Create("list", fmt.Sprintf(body, "/^(n2|n3)$/"))
		w.Hosts[0].Create("pattern", fmt.Sprintf(body, "n*"))
		if list, pattern := w.Placement("list"), w.Placement("pattern"); list.Request.Host != "" || pattern.Request.Host != "n1" {
			t.Errorf("the list is tied to %q, and the pattern to %q", list.Request.Host, pattern.Request.Host)
		}
	})
}
