package gpus_test

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/machine/engine/enginetest"
	"ddocker/machine/gpu"
	"ddocker/node/runner"
	"ddocker/protocol"
)

const (
	oneGPU  = `"Count":1`
	toN1    = `,"Labels":{"ddocker.node":"n1"}`
	likesN1 = `,"Env":["constraint:node==~n1"]`
)

// gpuHost is n1 with two GPUs and a CDI specification of them. Host n2 has one GPU and the hook.
type gpuHost struct {
	*apitest.Host
	w   *apitest.World
	dir string
}

// withToolkit runs play with such hosts. First makes the engine of n1 one from 29.2 on.
func withToolkit(t *testing.T, kit enginetest.Toolkit, first bool, play func(h gpuHost)) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := gpuHost{w.Hosts[0], w, w.TempDir()}
		h.describe("GPU-n1", "GPU-n1b")
		h.Twin.SetToolkit(kit)
		h.Twin.UseCDI(h.dir, first)
		w.Hosts[1].Machine.Plug(apitest.GPU("GPU-n2", "0", "TITAN Xp", 12))
		a, b := apitest.GPU("GPU-n1", "0", "TITAN Xp", 12), apitest.GPU("GPU-n1b", "1", "TITAN Xp", 12)
		a.Node, b.Node = "/dev/nvidia0", "/dev/nvidia1"
		h.Machine.Plug(a, b)
		time.Sleep(time.Minute)
		play(h)
	})
}

func (h gpuHost) describe(uuids ...string) {
	if err := enginetest.WriteSpecification(h.dir, uuids...); err != nil {
		h.w.Fatal(err)
	}
}

func (h gpuHost) remove(file string) {
	if err := os.Remove(filepath.Join(h.dir, file)); err != nil {
		h.w.Fatal(err)
	}
}

// create makes a container with one GPU, which goes to n1 if it can.
func (h gpuHost) create(name string) string { return h.Create(name, asksGPUs(oneGPU, likesN1)) }

// starts sends a start or a restart, and checks that the container runs on the node with exactly its GPU.
func (h gpuHost) starts(name, verb, node string) {
	h.w.Helper()
	h.w.Hosts[1].Want(http.StatusNoContent, "", wire.Post, "/v1.41/containers/"+name+"/"+verb, "")
	p := h.w.Placement(name)
	on := h.w.Hosts[slices.IndexFunc(h.w.Hosts, func(x *apitest.Host) bool { return x.ID == p.Node })]
	if got := on.Twin.Visible()[p.Container]; p.Node != "id-"+node || !slices.Equal(got, p.Grant.GPUs) {
		h.w.Fatalf("%s runs on %s with %q, want on %s with %q", name, p.Node, got, node, p.Grant.GPUs)
	}
}

// reasons returns why GPUs of n1 are withheld.
func (h gpuHost) reasons() (all []string) {
	for _, g := range h.GPUs() {
		if g.State != protocol.GPUFree && g.Reason != "" && strings.HasPrefix(g.UUID, "GPU-n1") {
			all = append(all, g.Reason)
		}
	}
	return all
}

// specFaults are the ways in which a specification goes bad.
func specFaults() map[string]func(gpuHost) {
	return map[string]func(gpuHost){
		"swapped cards":  func(h gpuHost) { h.describe("GPU-n1b", "GPU-n1") },
		"a missing file": func(h gpuHost) { h.remove("socket") },
		"unreadable": func(h gpuHost) {
			if err := os.WriteFile(filepath.Join(h.dir, "nvidia.yaml"), []byte("{"), 0o600); err != nil {
				h.w.Fatal(err)
			}
		},
	}
}

func TestABadSpecificationIsAvoidedWhereThereIsAHook(t *testing.T) {
	for name, spoil := range specFaults() {
		for _, first := range []bool{false, true} {
			t.Run(fmt.Sprint(name, " ", first), func(t *testing.T) {
				withToolkit(t, enginetest.Hook, first, func(h gpuHost) {
					h.create("before")
					spoil(h)
					h.create("after")
					h.starts("before", "start", "n1")
					h.starts("after", "start", "n1")
					h.starts("before", "restart", "n1")
				})
			})
		}
	}
}

// After an upgrade of the engine, the requests of existing containers go by the specification.
func TestAContainerThatReadsABadSpecificationIsRecreated(t *testing.T) {
	for name, spoil := range specFaults() {
		t.Run(name, func(t *testing.T) {
			withToolkit(t, enginetest.Hook, false, func(h gpuHost) {
				h.create("stopped")
				id := h.create("runs")
				h.Twin.UseCDI(h.dir, true)
				time.Sleep(time.Minute)
				if h.starts("runs", "start", "n1"); h.w.Placement("runs").Container != id {
					t.Error("it was recreated without a need")
				}
				spoil(h)
				h.starts("stopped", "start", "n1")
				h.starts("runs", "restart", "n1")
			})
		})
	}
}

func TestWithoutAHookABadSpecificationClosesTheGPUsUntilItIsRepaired(t *testing.T) {
	for name, spoil := range specFaults() {
		for _, kit := range []enginetest.Toolkit{enginetest.CDI, enginetest.ModeCDI} {
			t.Run(fmt.Sprint(name, " ", kit), func(t *testing.T) {
				withToolkit(t, kit, true, func(h gpuHost) {
					h.create("runs")
					h.starts("runs", "start", "n1")
					spoil(h)
					h.create("next")
					h.starts("next", "start", "n2")
					remedy := "nvidia-ctk cdi generate --output=" + h.dir + "/nvidia.yaml"
					h.Want(http.StatusConflict, remedy, wire.Post, "/v1.41/containers/runs/restart", "")
					if len(h.Twin.Visible()) != 1 {
						t.Error("the refused restart has stopped the container")
					}
					h.Want(http.StatusServiceUnavailable, remedy, wire.Post, "/v1.41/containers/create?name=third", asksGPUs(oneGPU, ""))
					h.describe("GPU-n1", "GPU-n1b")
					time.Sleep(15 * time.Second)
					h.create("last")
					h.starts("last", "start", "n1")
				})
			})
		}
	}
}

// The toolkit's service may write the first specification of a boot after the agent has started.
func TestGPUsOpenWhenAMissingSpecificationIsWritten(t *testing.T) {
	withToolkit(t, enginetest.CDI, true, func(h gpuHost) {
		h.remove("nvidia.yaml")
		h.Twin.Restart()
		time.Sleep(time.Minute)
		if got := h.reasons(); len(got) != 2 {
			t.Errorf("the reasons are %q", got)
		}
		h.describe("GPU-n1", "GPU-n1b")
		time.Sleep(30 * time.Second)
		if got := h.reasons(); len(got) > 0 {
			t.Errorf("the GPUs stay unavailable: %q", got)
		}
	})
}

func TestARestartIsRefusedWhenTheOnlySpecificationIsGone(t *testing.T) {
	withToolkit(t, enginetest.CDI, true, func(h gpuHost) {
		h.create("runs")
		h.starts("runs", "start", "n1")
		time.Sleep(time.Minute)
		h.remove("nvidia.yaml")
		h.Want(http.StatusConflict, "cannot get its GPUs on host n1", wire.Post, "/v1.41/containers/runs/restart", "")
		if len(h.Twin.Visible()) != 1 {
			t.Error("the refused restart has stopped the container")
		}
	})
}

// A start that fails would remove the container.
func TestARestartKeepsAContainerWithAutoRemoveWhoseSpecificationIsGone(t *testing.T) {
	withToolkit(t, enginetest.CDI, true, func(h gpuHost) {
		h.Create("runs", `{"Image":"busybox","HostConfig":{"AutoRemove":true,"DeviceRequests":[{"Count":1,"Capabilities":[["gpu"]]}]}`+toN1+`}`)
		h.starts("runs", "start", "n1")
		h.Twin.SetToolkit(enginetest.Hook)
		h.remove("nvidia.yaml")
		h.Want(http.StatusConflict, "specification is gone", wire.Post, "/v1.41/containers/runs/restart", "")
		if len(h.Twin.Visible()) != 1 {
			t.Error("the refused restart has stopped the container")
		}
	})
}

func TestOnlyTheGPUThatCannotBeGivenIsUnavailable(t *testing.T) {
	for kit, spoil := range map[enginetest.Toolkit]func(gpuHost){
		enginetest.CDI:  func(h gpuHost) { h.describe("GPU-gone", "GPU-n1b") },
		enginetest.Hook: func(h gpuHost) { h.remove("nvidia.yaml"); h.Twin.SetGPUs("GPU-gone", "GPU-n1b") },
	} {
		withToolkit(t, kit, false, func(h gpuHost) {
			spoil(h)
			h.Create("job", asksGPUs(oneGPU, toN1))
			h.starts("job", "start", "n1")
			if got := h.reasons(); len(got) != 1 || !strings.Contains(got[0], "GPU-n1") {
				t.Errorf("with %s the reasons are %q", kit, got)
			}
		})
	}
}

func TestWhereTheHookRefusesTheNextWayIsTaken(t *testing.T) {
	for _, kit := range []enginetest.Toolkit{enginetest.ModeCDI, enginetest.ModeCSV} {
		withToolkit(t, kit, false, func(h gpuHost) {
			h.create("job")
			h.starts("job", "start", "n1")
		})
	}
}

func TestAJobLeavesAHostThatGivesNoGPUsWhateverItsWords(t *testing.T) {
	const words = "hook #0: exit status 2\nsomething new"
	for name, play := range map[string]func(h gpuHost){
		"before the create": func(h gpuHost) { h.Twin.BreakHook(words); h.create("job") },
		"just after it":     func(h gpuHost) { h.create("job"); h.Twin.BreakHook(words) },
		"long after it":     func(h gpuHost) { h.create("job"); time.Sleep(time.Minute); h.Twin.BreakHook(words) },
		"while it rests": func(h gpuHost) {
			h.create("job")
			time.Sleep(runner.StartWithin + time.Minute)
			h.Twin.BreakHook(words)
		},
		"when the cards are closed": func(h gpuHost) {
			h.create("job")
			time.Sleep(runner.StartWithin + time.Minute)
			h.Twin.BreakHook(words)
			h.Twin.Restart()
			time.Sleep(time.Minute)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withToolkit(t, enginetest.Hook, false, func(h gpuHost) {
				h.remove("nvidia.yaml")
				play(h)
				h.starts("job", "start", "n2")
				time.Sleep(3 * time.Minute)
				if got := h.reasons(); len(got) != 2 || !strings.HasSuffix(got[0], "exit status 2 something new") {
					t.Errorf("the reasons are %q", got)
				}
				h.Twin.BreakHook("")
				time.Sleep(40 * time.Second)
				h.create("next")
				h.starts("next", "start", "n1")
			})
		})
	}
}

func TestAContainerThatIsTiedStaysOnAHostThatGivesNoGPUs(t *testing.T) {
	withToolkit(t, enginetest.Hook, false, func(h gpuHost) {
		h.remove("nvidia.yaml")
		h.Create("tied", asksGPUs(oneGPU, toN1))
		h.create("used")
		h.starts("used", "start", "n1")
		h.Want(http.StatusNoContent, "", wire.Post, "/v1.41/containers/used/stop", "")
		h.Twin.UpgradeDriver(false)
		h.Want(http.StatusInternalServerError, "driver/library version mismatch", wire.Post, "/v1.41/containers/tied/start", "")
		for _, name := range []string{"tied", "used"} {
			h.Want(http.StatusConflict, "cannot get its GPUs on host n1", wire.Post, "/v1.41/containers/"+name+"/start", "")
		}
		h.Twin.UpgradeDriver(true)
		time.Sleep(40 * time.Second)
		h.starts("tied", "start", "n1")
		h.starts("used", "start", "n1")
	})
}

func TestAGPUThatNeedsAResetStartsNothing(t *testing.T) {
	withToolkit(t, enginetest.Hook, false, func(h gpuHost) {
		h.create("runs")
		h.starts("runs", "start", "n1")
		h.create("job")
		a, b := apitest.GPU("GPU-n1", "0", "TITAN Xp", 12), apitest.GPU("GPU-n1b", "1", "TITAN Xp", 12)
		a.Unavailable, a.Fault, b.Unavailable, b.Fault = "Xid 48", gpu.FaultNeedsReset, "Xid 48", gpu.FaultNeedsReset
		h.Machine.Plug(a, b)
		h.starts("job", "start", "n2")
		h.Want(http.StatusConflict, "is withheld: Xid 48", wire.Post, "/v1.41/containers/runs/restart", "")
	})
}

func TestALostGPUStartsNothing(t *testing.T) {
	withToolkit(t, enginetest.Hook, false, func(h gpuHost) {
		h.create("runs")
		h.starts("runs", "start", "n1")
		h.Machine.Plug(apitest.GPU("GPU-n1b", "1", "TITAN Xp", 12))
		time.Sleep(time.Minute)
		h.Want(http.StatusConflict, "its GPU GPU-n1 is lost", wire.Post, "/v1.41/containers/runs/restart", "")
	})
}

func TestAFailedStartAloneRecreatesNoContainerOfAnOlderEngine(t *testing.T) {
	withToolkit(t, enginetest.Hook, false, func(h gpuHost) {
		h.remove("nvidia.yaml")
		id := h.Create("job", asksGPUs(oneGPU, toN1))
		h.Twin.BreakHook("an accident")
		h.Want(http.StatusInternalServerError, "an accident", wire.Post, "/v1.41/containers/job/start", "")
		h.Twin.BreakHook("")
		h.describe("GPU-n1", "GPU-n1b")
		h.Twin.UseCDI(h.dir, true)
		time.Sleep(time.Minute)
		if h.starts("job", "start", "n1"); h.w.Placement("job").Container != id {
			t.Error("it was recreated")
		}
	})
}
