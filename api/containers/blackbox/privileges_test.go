package blackbox

import (
	"errors"
	"net/http"
	"os"
	"slices"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/node/nodetest"
	"ddocker/protocol"
	"ddocker/settings"
)

const withPtrace = `{"Image":"busybox","HostConfig":{"CapAdd":["SYS_PTRACE"]}}`

func editSettings(w *apitest.World, edit func(*settings.Settings)) {
	s := ledger.See(w.Hosts[0].Replica, (*ledger.Ledger).Settings)
	edit(&s)
	w.Configure(s)
}

func TestAWithdrawnRightStopsNothingAndStartsNothing(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h := w.Hosts[0]
		w.Allow("cap-add=SYS_PTRACE")
		w.RunAs("bob", "trace", withPtrace)
		w.Allow()
		w.As("alice", ledger.Admin)
		h.Want(http.StatusConflict, "cap-add=SYS_PTRACE", wire.Post, "/containers/trace/restart", "")
		w.Settle()
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/trace/kill", "")
		h.Want(http.StatusConflict, "cap-add=SYS_PTRACE", wire.Post, "/containers/trace/start", "")
		h.Want(http.StatusConflict, "cap-add=SYS_PTRACE", wire.Post, protocol.FillPath(protocol.PathDebug, "trace"), "{}")
		h.Want(http.StatusForbidden, "the rules for bob", wire.Post, "/containers/create?name="+ledger.Short(w.Placement("trace").Container)+"_trace", withPtrace)
		w.Allow("cap-add=cap_sys_ptrace")
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/trace/start", "")
	})
}

func TestARestartPolicyDoesNotKeepAWithdrawnRight(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h := w.Hosts[0]
		restartByEngine := func() {
			if err := nodetest.Post(w.Context(), h.Docker, "/containers/trace/restart"); err != nil {
				t.Fatal(err)
			}
		}
		wantRunning := func(want string) {
			t.Helper()
			time.Sleep(6 * time.Minute) // a whole round of checks
			h.Want(http.StatusOK, `"Running":`+want, wire.Get, "/containers/trace/json", "")
		}
		w.Allow("cap-add=SYS_PTRACE")
		w.RunAs("bob", "trace", `{"Image":"busybox","HostConfig":{"CapAdd":["SYS_PTRACE"],"RestartPolicy":{"Name":"always"}}}`)
		restartByEngine()
		wantRunning("true")
		w.Allow()
		wantRunning("true")
		restartByEngine()
		wantRunning("false")
		h.Want(http.StatusOK, "refuses its next start", wire.Get, protocol.FillPath(protocol.PathWhy, "trace"), "")
	})
}

func TestWhatAnAdminHasGivenDoesNotCountAgainstTheOwner(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h := w.Hosts[0]
		editSettings(w, func(s *settings.Settings) { s.Options = []string{"--ipc=host"} })
		w.RunAs("bob", "notebook", `{"Image":"busybox","Labels":{"ddocker.ports":"0"}}`)
		h.Want(http.StatusOK, `"IpcMode":"host"`, wire.Get, "/containers/notebook/json", "")
		w.Allow()
		w.As("alice", ledger.Admin)
		h.Create("gift", withPtrace)
		h.Want(http.StatusOK, "", wire.Post, protocol.PathChown+"?to=bob&kind=container&names=gift", "")
		w.As("bob", ledger.Member)
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/notebook/restart", "")
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/gift/start", "")
	})
}

func TestAQueuedContainerWithAWithdrawnRightLeavesTheQueue(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		w.SetLimits(settings.Limit{GPUs: new(8.0)})
		w.Led.Store(true)
		editSettings(w, func(s *settings.Settings) { s.Allow = []string{settings.AllowHostIPC} })
		w.RunAs("bob", "fill", apitest.BodyWithGPUs(2, "", ""))
		h.Create("fit", apitest.BodyWithGPUs(1, `,"ddocker.job":"fit","ddocker.wait":""`, `,"IpcMode":"host"`))
		editSettings(w, func(s *settings.Settings) { s.Allow = nil })
		h.Twin.Exit("fill", 0)
		time.Sleep(time.Minute)
		if p := w.Placement("fit"); p.State() != ledger.StateResting || p.Run != 1 {
			t.Errorf("the member is %s in run %d", p.State(), p.Run)
		}
		w.WantWords(w.Placement("fit").Why, "host-ipc")
		h.Want(http.StatusConflict, "host-ipc", wire.Post, protocol.FillPath(protocol.PathQueueJoin, "fit"), "")
	})
}

func TestALinkOutOfTheOwnersRootsHoldsForAnAdmin(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h, top := w.Hosts[0], t.TempDir()
		dir, debug := top+"/bob/d", protocol.FillPath(protocol.PathDebug, "fit")
		if err := os.MkdirAll(dir, 0o755); err != nil {
			t.Fatal(err)
		}
		w.AllowBinds(top)
		w.As("alice", ledger.Admin)
		h.Create("namesake", apitest.BodyWithVolume("data"))
		w.As("bob", ledger.Member)
		h.Create("fit", `{"Image":"busybox","Labels":{"ddocker.job":"fit"},"HostConfig":{"Binds":["`+dir+`:/x","data:/data"]}}`)
		time.Sleep(5 * time.Second)
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/fit/start", "")
		h.Twin.Exit("fit", 1)
		w.Settle()
		failed := w.Placement("fit")
		w.As("alice", ledger.Admin)
		h.Want(http.StatusCreated, "", wire.Post, debug+"?name=early", "{}")
		if p := w.Placement("early"); p.CountsFor() != "alice" || !slices.Equal(p.Volumes, failed.Volumes) {
			t.Errorf("the copy counts for %s, and has the volumes %q instead of %q", p.CountsFor(), p.Volumes, failed.Volumes)
		}

		if err := errors.Join(os.Remove(dir), os.Symlink(top, dir)); err != nil {
			t.Fatal(err)
		}
		h.Want(http.StatusForbidden, "bind_roots", wire.Post, debug, "{}")
		h.Want(http.StatusForbidden, "bind_roots", wire.Post, "/containers/early/start", "")
		h.Want(http.StatusForbidden, "bind_roots", wire.Post, "/containers/create?name="+ledger.Short(failed.Container)+"_fit", `{"Image":"busybox","HostConfig":{"Binds":["`+dir+`:/x"]}}`)
		h.Want(http.StatusForbidden, "bind_roots", wire.Post, "/containers/fit/start", "")
		time.Sleep(time.Minute)
		if p := w.Placement("fit"); p.Container != failed.Container || p.Run != failed.Run || *p.End != *failed.End {
			t.Errorf("after the refused start, the member has run %d and the end %+v", p.Run, p.End)
		}
	})
}
