package agent

import (
	"net/http"
	"testing"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/client"
)

func TestAStoppedContainerGetsItsRestartPolicyHoweverItsHostGoes(t *testing.T) {
	t.Parallel()
	leave := func(w *world, h *member) {
		if err := h.post("/ddocker/leave?force=1", nil); err != nil {
			w.t.Fatal(err)
		}
		if err := w.awaitEnd(h); err != nil {
			w.t.Fatal(err)
		}
	}
	startInVain := func(h *member) { h.start(); h.refused() }
	for how, goes := range map[string]func(*world, *member){
		"it leaves": leave,
		"it leaves while its engine fails": func(w *world, h *member) {
			h.twin.RefuseIf(func(*http.Request) string { return "broken" })
			leave(w, h)
			h.twin.RefuseIf(func(*http.Request) string { return "" })
			startInVain(h)
		},
		"it is removed while it is off": func(w *world, h *member) {
			h.stop()
			if err := w.hosts[0].ask(http.MethodDelete, "/ddocker/nodes/"+h.name, nil); err != nil {
				w.t.Fatal(err)
			}
			startInVain(h)
		},
	} {
		t.Run(how, func(t *testing.T) {
			inCluster(t, 3, func(t *testing.T, w *world) {
				h := w.hosts[2]
				id := h.mustRun(wanted{name: "web", on: h.name, cpus: 1})
				setPolicy := func(by *client.Client, name container.RestartPolicyMode) {
					if _, err := by.ContainerUpdate(w.soon(), id, container.UpdateConfig{RestartPolicy: container.RestartPolicy{Name: name}}); err != nil {
						t.Fatal(err)
					}
				}
				hasPolicy := func() bool {
					c, err := h.engine().ContainerInspect(w.soon(), id)
					if err != nil {
						t.Fatal(err)
					}
					return c.HostConfig.RestartPolicy.IsUnlessStopped()
				}
				setPolicy(h.docker(), container.RestartPolicyUnlessStopped)
				if err := h.docker().ContainerStop(w.soon(), id, container.StopOptions{}); err != nil {
					t.Fatal(err)
				}
				w.eventually("the ledger takes the policy", func() bool { return !hasPolicy() })

				if goes(w, h); !hasPolicy() {
					t.Fatal("the container lacks its policy")
				}
				setPolicy(h.engine(), container.RestartPolicyDisabled)
				if startInVain(h); hasPolicy() {
					t.Error("another start of the agent has undone an update with plain docker")
				}
			})
		})
	}
}
