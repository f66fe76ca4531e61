package agent

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"

	"ddocker/machine/engine/enginetest"
)

// listed returns the rows for containers with this name in "ps -a" of h.
func (h *member) listed(name string) (rows []container.Summary) {
	h.of.t.Helper()
	rows, err := h.docker().ContainerList(h.of.soon(), container.ListOptions{All: true})
	if err != nil {
		h.of.t.Fatalf("list containers by %s: %v", h.name, err)
	}
	return slices.DeleteFunc(rows, func(r container.Summary) bool { return r.Names[0] != "/"+name })
}

// goneUnconfirmed creates a container, "told", on a host that has no quorum to confirm it in the
// ledger. The host still tells the client, dies, and is removed from the cluster.
func goneUnconfirmed(t *testing.T, then func(w *world, h, gone *member, id string)) {
	inCluster(t, 3, func(t *testing.T, w *world) {
		time.Sleep(15 * time.Second) // until the log has the newest version
		gone := w.hosts[slices.IndexFunc(w.hosts, func(h *member) bool { return h != w.leader() })]
		gone.twin.SetLatency(enginetest.Create, 5*time.Second)
		told := make(chan string, 1)
		go func() {
			id, err := gone.create(w.soon(), wanted{name: "told", on: gone.name})
			if err != nil {
				t.Error(err)
			}
			told <- id
		}()
		time.Sleep(2 * time.Second) // until it is reserved, and the engine is creating it
		w.split(gone)
		id := <-told
		gone.kill()
		<-gone.ended
		gone.twin.SetLatency(enginetest.Create, 0)
		w.hosts = slices.DeleteFunc(w.hosts, func(h *member) bool { return h == gone })
		for _, h := range w.hosts { // drop what the host has sent
			w.net.Reset(gone.ip, h.ip)
		}
		w.net.Heal()
		time.Sleep(time.Minute)
		h := w.hosts[0]
		if err := h.ask(http.MethodDelete, "/ddocker/nodes/"+gone.name, nil); err != nil {
			t.Fatal(err)
		}
		then(w, h, gone, id)
	})
}

// Without a quorum, the reservation replaces the confirmation. So the container is listed as lost
// when its host is removed.
func TestWhatWasAcknowledgedUnconfirmedIsLostWithItsHost(t *testing.T) {
	goneUnconfirmed(t, func(w *world, h, gone *member, _ string) {
		rows := h.listed("told")
		if len(rows) != 1 || rows[0].State != "lost" || rows[0].Status != "Host removed, may not have been made" {
			t.Fatalf("it is listed as %+v", rows)
		}
		if in, err := h.docker().ContainerInspect(w.soon(), rows[0].ID); err != nil || !strings.Contains(in.State.Error, "it was on host "+gone.name+", which was removed at ") {
			t.Errorf("its inspection says: %+v, %v", in.ContainerJSONBase, err)
		}
		if err := h.docker().ContainerRemove(w.soon(), rows[0].ID[:12], container.RemoveOptions{}); err != nil {
			t.Errorf("remove the lost container: %v", err)
		}
		if rows := h.listed("told"); len(rows) > 0 {
			t.Errorf("after its removal the container is listed as %+v", rows)
		}
		w.judge(map[string]string{"told": h.mustRun(wanted{name: "told"})})
	})
}

func TestWhatWasAcknowledgedUnconfirmedIsFoundWhenItsHostIsBack(t *testing.T) {
	goneUnconfirmed(t, func(w *world, h, gone *member, id string) {
		w.rejoin(gone, h, h.token())
		w.whole()
		w.eventually("it is found", func() bool {
			rows := h.listed("told")
			return len(rows) == 1 && rows[0].ID == id && rows[0].State == "created"
		})
	})
}
