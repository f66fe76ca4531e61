package blackbox

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/images"
	"ddocker/api/local"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine/enginetest"
)

// stall hangs the host's engine for twenty seconds. It returns when the host is unschedulable and all others have found it late.
func stall(w *apitest.World, h *apitest.Host) {
	h.Twin.Hang()
	time.AfterFunc(20*time.Second, h.Twin.Unhang)
	h.Node.Kick()
	time.Sleep(3 * time.Second)
	for _, other := range w.Hosts {
		other.API.Hosts.NoteSilent(h.ID)
	}
	if !h.API.Unschedulable(h.ID) {
		w.Fatalf("%s is not closed", h.ID)
	}
}

// postSlowly starts a request whose body ends when finish is called. Finish returns the answer.
func postSlowly(w *apitest.World, h *apitest.Host, path, body string) (finish func() string) {
	in, out := io.Pipe()
	answer, done := httptest.NewRecorder(), make(chan struct{})
	req := httptest.NewRequestWithContext(w.Context(), wire.Post, "/v1.41"+path, in)
	req.Header.Set("Content-Type", wire.TypeTar)
	go func() {
		defer close(done)
		h.API.ServeHTTP(answer, req)
	}()
	io.WriteString(out, body)
	time.Sleep(time.Second)
	return func() string {
		out.Close()
		<-done
		return fmt.Sprint(answer.Code, " ", answer.Body)
	}
}

func wantSuccess(t *testing.T, said string) {
	t.Helper()
	if !strings.HasPrefix(said, "20") || strings.Contains(said, "error") {
		t.Errorf("said %s", said)
	}
}

func TestAStallFailsNoWorkOnImages(t *testing.T) {
	for _, c := range []struct{ method, path, body string }{
		{wire.Post, "/images/create?fromImage=mine&tag=1", ""},
		{wire.Post, "/images/create?fromImage=public&tag=1", ""},
		{wire.Post, "/images/create?fromSrc=-&repo=imported", apitest.BuildContext("a file")},
		{wire.Post, "/build?t=built", apitest.BuildContext("FROM mine:1")},
		{wire.Post, "/commit?container=web&repo=committed", ""},
		{wire.Post, "/images/mine:1/tag?repo=tagged", ""},
		{wire.Post, "/images/mine/push?tag=1", ""},
		{wire.Get, "/images/mine:1/json", ""},
		{wire.Post, "/containers/create", `{"Image":"mine:1"}`},
	} {
		for _, hosts := range []int{1, 2} { // the engine of the asked host stalls, or another's
			t.Run(fmt.Sprint(c.path, " of ", hosts), func(t *testing.T) {
				apitest.InWorld(t, hosts, func(w *apitest.World) {
					slow := w.Hosts[hosts-1]
					slow.Twin.AddImage("mine:1")
					slow.Create("web", apitest.BodyOn(fmt.Sprint("n", hosts)))
					w.Registry.Publish("public:1")
					w.Settle()
					stall(w, slow)
					answer := httptest.NewRecorder()
					req := httptest.NewRequestWithContext(w.Context(), c.method, "/v1.41"+c.path, strings.NewReader(c.body))
					req.Header.Set("Content-Type", "application/json")
					req.Header.Set("X-Registry-Auth", "e30=")
					w.Hosts[0].API.ServeHTTP(answer, req)
					wantSuccess(t, fmt.Sprint(answer.Code, " ", answer.Body))
				})
			})
		}
	}
}

func TestAWaitingPullOutlastsAStallButNotADeadEngine(t *testing.T) {
	for _, dead := range []bool{false, true} {
		apitest.InWorld(t, 2, func(w *apitest.World) {
			maker := w.Hosts[1]
			finish := postSlowly(w, maker, "/images/create?fromSrc=-&repo=slow", apitest.BuildContext("a file"))
			pulled := make(chan string, 1)
			go func() {
				pulled <- fmt.Sprint(w.Hosts[0].Ask(wire.Post, "/images/create?fromImage=slow&tag=latest", ""))
			}()
			time.Sleep(time.Second)
			if !dead {
				stall(w, maker)
				wantSuccess(t, finish())
				w.WantWords(<-pulled, "Waiting for host n2", "Downloaded newer image")
				return
			}
			maker.Twin.Hang()
			began := time.Now()
			said := <-pulled
			w.WantWords(said, "was being made on host n2, which does not answer")
			if took := time.Since(began); took < images.StallLimit || took > 2*images.StallLimit || strings.Contains(said, "rmi") {
				t.Errorf("after %v it said %s", took, said)
			}
			maker.Twin.Unhang()
			wantSuccess(t, finish())
		})
	}
}

func TestASlowEngineFailsNothingThatItHasFinished(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h := w.Hosts[0]
		w.Registry.Publish("public:1")
		archive := w.Archive(map[string]string{"loaded:1": "a layer"})
		for _, work := range []func(){
			func() { wantSuccess(t, h.Build("t=built:1&t=built:2&t=built:3", "FROM busybox:latest")) },
			func() { w.WantWords(h.Pull("public:1", ""), "Downloaded newer image") },
			func() { w.WantWords(h.Load(archive), "Loaded image: loaded:1") },
			func() {
				wantSuccess(t, postSlowly(w, h, "/images/create?fromSrc=-&repo=imported&tag=1", apitest.BuildContext("a file"))())
			},
		} {
			h.Twin.SetLatency(enginetest.Read, 11*time.Second)
			work()
			h.Twin.SetLatency(enginetest.Read, 0)
			time.Sleep(time.Minute) // until the host is open again
		}
		for _, name := range []string{"built:1", "built:2", "built:3", "public:1", "loaded:1", "imported:1"} {
			if i := w.ImageNamed(name); i.ID == "" || i.Owner != "alice" {
				t.Errorf("the cluster has %+v for %s", i, name)
			}
		}
	})
}

// A pull that waits for another one asks the registry only if the name is known to come from there.
func TestAPulledNameHasItsOriginFromTheStart(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h := w.Hosts[0]
		w.Registry.Publish("public:1")
		h.API.Cfg.Images = lateNaming{h.Node.Images, func() {
			w.Settle() // the node reconciles, and finds the tag
			if i := w.ImageNamed("public:1"); i.ID != "" {
				t.Errorf("before the pull has ended, the cluster has %+v", i)
			}
		}}
		h.Pull("public:1", "")
		if i := w.ImageNamed("public:1"); !i.Registry {
			t.Errorf("the cluster has %+v", i)
		}
	})
}

// lateNaming is a node that calls first before it names an image.
type lateNaming struct {
	local.Images
	first func()
}

func (l lateNaming) NameImage(ctx context.Context, claim string, i ledger.Image) error {
	l.first()
	return l.Images.NameImage(ctx, claim, i)
}

func TestImagesAreListedOnlyAFewTimes(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h := w.Hosts[0]
		w.Registry.Publish("public:1")
		var lists atomic.Int32
		h.Twin.RefuseIf(func(r *http.Request) string {
			if strings.HasSuffix(r.URL.Path, "/images/json") {
				lists.Add(1)
			}
			return ""
		})
		wantLists := func(what string, most int32) {
			t.Helper()
			w.Settle()
			if n := lists.Swap(0); n == 0 || n > most {
				t.Errorf("%s: %d lists, want 1 to %d", what, n, most)
			}
		}
		for _, steps := range []int{2, 15} {
			finish := postSlowly(w, h, "/build?t=a:1&t=a:2&t=a:3", apitest.BuildContext(fmt.Sprint("FROM busybox:latest\nLABEL steps=", steps)))
			for step := range steps { // the classic builder makes a container for each
				h.CreateOutside(fmt.Sprint("step", steps, "-", step))
				time.Sleep(2 * time.Second)
			}
			wantSuccess(t, finish())
			wantLists(fmt.Sprint("a build of ", steps, " steps"), 10)
		}
		h.Pull("public:1", "")
		wantLists("a pull", 7)
		h.Want(http.StatusCreated, "", wire.Post, "/images/public:1/tag?repo=other", "")
		wantLists("a tag", 5)
	})
}
