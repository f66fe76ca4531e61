package moves_test

import (
	"archive/tar"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/docker/docker/api/types/container"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/internal/crash"
	"ddocker/node/runner"
	"ddocker/protocol"
	"ddocker/settings"
)

const mountsWork = `"Binds":["work:/data"],"NanoCpus":1000000000`

// withLeftBehind plays with the stopped containers nb and "other" on n1. Their volume has the file "mine", and has moved to n2.
func withLeftBehind(t *testing.T, play func(w *apitest.World, h *apitest.Host)) {
	withMoves(t, func(w *apitest.World, h *apitest.Host) {
		s := settings.Default()
		s.Stopped = settings.StoppedRests
		w.Configure(s)
		for _, name := range []string{"nb", "other"} {
			h.Create(name, onN1(mountsWork))
			h.Want(http.StatusNoContent, "", wire.Post, "/containers/"+name+"/start", "")
			h.Want(http.StatusNoContent, "", wire.Post, "/containers/"+name+"/stop?t=0", "")
		}
		w.CopyFile("nb", "/data")
		h.Want(http.StatusOK, "", wire.Post, protocol.FillPath(protocol.PathVolumeMove, "work"), `{"host":"n2"}`)
		wantFilesOn(w, 1, "mine")
		play(w, h)
	})
}

// wantFilesOn checks that only one host has a real volume, and that the files are in it.
func wantFilesOn(w *apitest.World, host int, names ...string) {
	w.Helper()
	w.Settle()
	for i, h := range w.Hosts {
		dir := h.Twin.VolumeDirs()["work"]
		if is, err := os.Lstat(dir); (err == nil && is.IsDir()) != (i == host) {
			w.Fatalf("host %d has the volume as %v (%v), and host %d should have its files", i, is, err, host)
		}
		for _, name := range names {
			if _, err := os.Stat(dir + "/" + name); i == host && err != nil {
				w.Error(err)
			}
		}
	}
}

func wantRunning(h *apitest.Host, name, is string) {
	h.Want(http.StatusOK, `"Running":`+is, wire.Get, "/containers/"+name+"/json", "")
}

func runReaderOnN2(h *apitest.Host) {
	h.Create("reader", `{"Image":"busybox","Labels":{"ddocker.node":"n2"},"HostConfig":{"Binds":["work:/data"]}}`)
	h.Want(http.StatusNoContent, "", wire.Post, "/containers/reader/start", "")
}

func TestAStartKeepsItsPlaceWhileItWaitsForItsVolume(t *testing.T) {
	withLeftBehind(t, func(w *apitest.World, h *apitest.Host) {
		resume := w.Hosts[0].PauseAt(crash.TransferCopied)
		first, again := askLater(h, wire.Post, "/containers/nb/start"), askLater(h, wire.Post, "/containers/nb/start")
		time.Sleep(runner.StartWithin + time.Minute)
		if got, ended := first(); ended || w.Placement("nb").Rests() {
			t.Fatalf("%+v, %v", got, w.Placement("nb").State())
		}
		resume()
		wantFilesOn(w, 0, "mine")
		for _, start := range []func() (apitest.Answer, bool){first, again} {
			if got, _ := start(); got.Status != http.StatusNoContent {
				t.Errorf("%+v", got)
			}
		}
		wantRunning(h, "nb", "true")
	})
}

func TestAWaitingStartEndsAndGivesItsPlaceBack(t *testing.T) {
	for _, c := range []struct{ method, path, words string }{
		{wire.Post, "/containers/nb/stop", "was stopped"},
		{wire.Del, "/containers/nb?force=1", "was removed"},
		{wire.Del, protocol.FillPath(protocol.PathVolumeMove, "work"), "volume work has not moved from host n2 to host n1: "},
	} {
		withLeftBehind(t, func(w *apitest.World, h *apitest.Host) {
			w.Hosts[0].PauseAt(crash.TransferCopied)
			start := askLater(h, wire.Post, "/containers/nb/start")
			w.Settle()
			h.Want(http.StatusNoContent, "", c.method, c.path, "")
			w.Settle()
			got, _ := start()
			if w.WantWords(got.Body, c.words); w.Placement("nb").State() == ledger.StateHolding {
				t.Errorf("after %s it has kept its place", c.path)
			}
		})
	}
}

func TestAContainerJoinsAVolumeThatIsInUse(t *testing.T) {
	withLeftBehind(t, func(w *apitest.World, h *apitest.Host) {
		runReaderOnN2(h)
		refusal := h.Want(http.StatusConflict, "volume work is in use on host n2", wire.Post, "/containers/nb/start", "")
		w.WantWords(refusal.Body, "ddocker start --move nb", "ddocker volume move work n1", "ddocker start --wait nb")
		h.Want(http.StatusConflict, "in use on host n2", wire.Put, "/containers/nb/archive?path=/data", string(apitest.TarOf(t, "late", "x")))
		wantRefusal(w, protocol.KindTied, `{"start":true,"host":"n3"}`, "can start only on host n2")
		askMove(w, `{"start":true}`)
		if m := finishMove(w); m.Host != "n2" || !m.Runs {
			t.Errorf("%+v", m)
		}
		askLater(h, wire.Post, "/containers/other/start?ddocker.wait=")
		if wantFilesOn(w, 1, "mine"); !w.Placement("other").Waits() {
			t.Error("with --wait it is not queued")
		}
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/other/stop", "")
		w.Settle()
	})
}

func TestADispatchedContainerIsQueuedAgainIfItsVolumeDoesNotCome(t *testing.T) {
	withLeftBehind(t, func(w *apitest.World, h *apitest.Host) {
		resume := w.Hosts[0].PauseAt(crash.TransferCopied)
		h.Want(http.StatusNoContent, "", wire.Post, protocol.FillPath(protocol.PathQueueJoin, "nb"), "")
		call := func() {
			synctest.Wait() // the host's own round of this second must not fall between the two commands
			id := w.Placement("nb").ID
			w.Propose(ledger.Command{AllowFollow: &ledger.AllowFollow{Placements: []string{id}}})
			w.Propose(ledger.Command{Dispatch: &ledger.Dispatch{Placement: id, Candidates: []string{"id-n1"}}})
			w.Settle()
		}
		call()
		h.Want(http.StatusNoContent, "", wire.Del, protocol.FillPath(protocol.PathVolumeMove, "work"), "")
		resume()
		if wantFilesOn(w, 1, "mine"); !w.Placement("nb").Waits() {
			t.Fatalf("it is %v", w.Placement("nb").State())
		}
		time.Sleep(11 * time.Minute) // the host is tried again
		if w.Placement("nb").Waits() {
			call()
		}
		wantFilesOn(w, 0, "mine")
		wantRunning(h, "nb", "true")
	})
}

func TestWhatRunsOnALentPlaceholderIsStopped(t *testing.T) {
	withLeftBehind(t, func(w *apitest.World, h *apitest.Host) {
		done, err := w.Hosts[0].API.Cfg.Node.LendVolumes(w.Context(), []string{"work"}, nil)
		if err == nil {
			err = w.Hosts[0].Docker.Start(w.Context(), w.Placement("nb").Container)
			done()
		}
		if err != nil {
			t.Fatal(err)
		}
		wantFilesOn(w, 1, "mine")
		wantRunning(h, "nb", "false")
	})
}

func TestACopyReadsAVolumeWhereItIsAndFetchesItForAWrite(t *testing.T) {
	withLeftBehind(t, func(w *apitest.World, h *apitest.Host) {
		if err := os.Symlink("/data", w.Hosts[1].Twin.VolumeDirs()["work"]+"/self"); err != nil {
			t.Fatal(err)
		}
		w.CopyFile("nb", "/bin") // outside the mount
		for path, want := range map[string]string{"/data": "data/ data/mine data/self", "/data/self/.": "./ ./mine ./self", "/data/self/mine": "mine", "/": "/data/mine"} {
			var names []string
			members := tar.NewReader(strings.NewReader(h.Want(http.StatusOK, "", wire.Get, "/containers/nb/archive?path="+path, "").Body))
			for m, err := members.Next(); err != io.EOF; m, err = members.Next() {
				if err != nil {
					t.Fatal(err)
				}
				names = append(names, m.Name)
			}
			slices.Sort(names)
			w.WantWords(strings.Join(names, " "), want)
		}
		h.Want(http.StatusNotFound, "Could not find the file", wire.Get, "/containers/nb/archive?path=/data/none", "")
		wantFilesOn(w, 1, "mine")
		h.Want(http.StatusOK, "", wire.Put, "/containers/nb/archive?path=/data", string(apitest.TarOf(t, "late", "x")))
		wantFilesOn(w, 0, "mine", "late")
	})
}

func TestAnUploadAboveAMountFetchesTheVolume(t *testing.T) {
	withLeftBehind(t, func(w *apitest.World, h *apitest.Host) {
		h.Want(http.StatusOK, "", wire.Put, "/containers/nb/archive?path=/", string(apitest.TarOf(t, "big", strings.Repeat("x", 2<<20), "data/late", "x")))
		wantFilesOn(w, 0, "mine", "late")
	})
}

func TestAStartGoesOnWhenItsClientHasTimedOut(t *testing.T) {
	withLeftBehind(t, func(w *apitest.World, h *apitest.Host) {
		resume := w.Hosts[0].PauseAt(crash.TransferCopied)
		ctx, cancel := context.WithTimeout(w.Context(), time.Minute)
		defer cancel()
		if err := h.CLI("docker-sdk-python").ContainerStart(ctx, "nb", container.StartOptions{}); !errors.Is(err, context.DeadlineExceeded) {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		resume()
		wantFilesOn(w, 0, "mine")
		wantRunning(h, "nb", "true")
	})
}

func TestASharedVolumeFollowsAContainerThatMoves(t *testing.T) {
	withLeftBehind(t, func(w *apitest.World, h *apitest.Host) {
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/nb/start", "")
		plan := askMove(w, `{"host":"n3"}`)
		w.WantWords(strings.Join(plan.Warnings, "\n"), "volume work", "is on host n1")
		if wantFilesOn(w, 2, "mine"); len(plan.Volumes) > 0 || !finishMove(w).Runs {
			t.Fatalf("%+v, %+v", plan, finishMove(w))
		}
		h.Want(http.StatusNoContent, "", wire.Del, "/containers/other", "")
		if plan = askMove(w, `{"host":"n1"}`); len(plan.Volumes) != 1 || !finishMove(w).Runs { // now it is the only user
			t.Fatalf("%+v, %+v", plan, finishMove(w))
		}
		wantFilesOn(w, 0, "mine")
	})
}

func TestAStoppedContainerPrefersTheHostOfItsVolume(t *testing.T) {
	withLeftBehind(t, func(w *apitest.World, h *apitest.Host) {
		for i, host := range []string{"n3", "n2"} {
			h.Want(http.StatusOK, "", wire.Post, protocol.FillPath(protocol.PathVolumeMove, "work"), `{"host":"`+host+`"}`)
			w.Settle()
			if askMove(w, `{}`); finishMove(w).Host != host {
				t.Errorf("%+v, want host %s", finishMove(w), host)
			}
			wantFilesOn(w, 2-i, "mine")
		}
	})
}

func TestAVolumeLeavesAStoppedContainerThatWasMadeOutside(t *testing.T) {
	withMoves(t, func(w *apitest.World, h *apitest.Host) {
		runNotebook(h, mountsWork)
		w.CopyFile("nb", "/data")
		if status, reply, err := w.Hosts[0].Docker.Create(w.Context(), "side", "", []byte(apitest.BodyWithVolume("work"))); status != http.StatusCreated {
			t.Fatal(string(reply), err)
		}
		askMove(w, `{"host":"n2"}`)
		wantFilesOn(w, 1, "mine")
		wantRunning(h, "nb", "true")
	})
}

func TestAStartOnAFullHostNamesTheMoveToOtherClients(t *testing.T) {
	withLeftBehind(t, func(w *apitest.World, h *apitest.Host) {
		cores := ledger.See(h.Replica, func(l *ledger.Ledger) int { return l.Host(h.ID).Cores.Count() })
		h.Create("fill", onN1(fmt.Sprintf(`"NanoCpus":%d000000000`, cores)))
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/fill/start", "")
		for client, isAdvised := range map[string]bool{"compose/v2": true, protocol.UserAgent("1"): false} {
			err := h.CLI(client).ContainerStart(w.Context(), "nb", container.StartOptions{})
			if err == nil || strings.Contains(err.Error(), `"ddocker start --move nb"`) != isAdvised {
				t.Errorf("%s: %v", client, err)
			}
		}
		askMove(w, `{"start":true}`)
		wantFilesOn(w, 1, "mine")
		wantRunning(h, "nb", "true")
	})
}

func TestAVolumeOnASilentMachineIsInUseUntilItsContainersAreRemoved(t *testing.T) {
	withLeftBehind(t, func(w *apitest.World, h *apitest.Host) {
		w.Led.Store(true)
		w.Hosts[1].FailAndSettle()
		for _, name := range []string{"nb", "other"} {
			h.Want(http.StatusConflict, "volume is in use", wire.Del, "/volumes/work", "")
			h.Want(http.StatusNoContent, "", wire.Del, "/containers/"+name, "")
		}
		warning, _ := url.PathUnescape(h.Want(http.StatusNoContent, "", wire.Del, "/volumes/work", "").Header.Get(protocol.HeaderWarning))
		w.WantWords(warning, "the files of volume work are not deleted: they stay as volume work-on-n2")
	})
}

func TestAContainerOnAFullHostStartsBesideItsVolume(t *testing.T) {
	for _, move := range []string{`{"start":true}`, `{"start":true,"wait":true}`} {
		withLeftBehind(t, func(w *apitest.World, h *apitest.Host) {
			w.Led.Store(true)
			h.Want(http.StatusOK, "", wire.Post, protocol.FillPath(protocol.PathVolumeMove, "work"), `{"host":"n3"}`) // n2 would win a tie
			wantFilesOn(w, 2, "mine")
			w.Hosts[0].Disks.SetFull(true)

			for _, start := range []string{"start", "restart", "start?ddocker.wait="} {
				got := h.Want(http.StatusConflict, "host n1 cannot take volume work", wire.Post, "/containers/nb/"+start, "")
				w.WantWords(got.Body, "ddocker start --move nb")
				w.WantWords(got.Header.Get(protocol.HeaderRefusal), string(protocol.KindUnfit)) // on which --move acts
			}
			h.Want(http.StatusConflict, "ddocker start --move nb", wire.Put, "/containers/nb/archive?path=/data", string(apitest.TarOf(t, "late", "x")))

			why := apitest.Read[protocol.Explanation](w, h.Want(http.StatusOK, "ddocker start --move nb", wire.Get, protocol.FillPath(protocol.PathWhy, "nb"), ""))
			if why.Verdict == protocol.VerdictNow || slices.ContainsFunc(why.Hosts, func(r protocol.HostReason) bool { return r.Host == "n1" && r.Reason == "" }) {
				t.Errorf("why finds room on the full host: %+v", why)
			}

			askMove(w, move)
			time.Sleep(time.Minute)
			if m := finishMove(w); m.Host != "n3" || !m.Runs {
				t.Errorf("%s: %+v", move, m)
			}
			wantFilesOn(w, 2, "mine")
		})
	}
}
