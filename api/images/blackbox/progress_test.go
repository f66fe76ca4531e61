package blackbox

import (
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/docker/docker/pkg/jsonmessage"
	"github.com/docker/docker/pkg/streamformatter"

	"ddocker/api/apitest"
	"ddocker/api/images"
	"ddocker/api/local"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/image"
)

func TestProgressIsWhatDockerPullPrints(t *testing.T) {
	w := httptest.NewRecorder()
	out := &wire.Messages{W: w}
	out.Status("1", "Pulling from %s", "library/x")
	bars := streamformatter.NewJSONProgressOutput(out, false)
	layer := "sha256:0123456789abcdef"
	wire.WriteLayers(bars, []image.Progress{{Layer: layer, Status: "Already exists"}, {}})
	wire.WriteLayers(bars, []image.Progress{
		{Layer: layer, Status: "Pulling fs layer"},
		{Layer: layer, Status: "Downloading", Current: 1e6, Total: 2e6},
		{Layer: layer, Status: "Download complete"}, {Layer: layer, Status: "Pull complete"},
	})
	if !w.Flushed {
		t.Error("the messages were not flushed")
	}
	out.Fail(errors.New("no more"))
	want := []string{
		`{"status":"Pulling from library/x","id":"1"}`,
		`{"status":"Already exists","progressDetail":{},"id":"0123456789ab"}`,
		`{"status":"Pulling fs layer","progressDetail":{},"id":"0123456789ab"}`,
		`{"status":"Downloading","progressDetail":{"current":1000000,"total":2000000},"progress":"[=========================\u003e                         ]      1MB/2MB","id":"0123456789ab"}`,
		`{"status":"Download complete","progressDetail":{},"id":"0123456789ab"}`,
		`{"status":"Pull complete","progressDetail":{},"id":"0123456789ab"}`,
		`{"errorDetail":{"message":"no more"},"error":"no more"}`, "",
	}
	apitest.WantList(t, "messages", strings.Split(w.Body.String(), "\r\n"), want...)
	if err := jsonmessage.DisplayJSONMessagesStream(w.Body, &strings.Builder{}, 0, false, nil); err == nil || err.Error() != "no more" {
		t.Errorf("docker reads %v", err)
	}
}

func TestErrorBeforeTheFirstMessageIsAStatus(t *testing.T) {
	w := httptest.NewRecorder()
	(&wire.Messages{W: w}).Fail(ledger.NoImage("x"))
	if w.Code != http.StatusNotFound || !strings.Contains(w.Body.String(), `{"message":"No such image: x:latest"}`) {
		t.Errorf("got %d %s", w.Code, w.Body)
	}
}

// A transfer never waits for the client that watches it. The client gets the newest progress ten
// times a second.
func TestWatcherIsToldTheNewestTenTimesASecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		begun := time.Now()
		var told []image.Progress
		err := wire.Follow(func(report func(image.Progress)) error {
			for n := range int64(1000) {
				report(image.Progress{Layer: "a", Status: "Downloading", Current: n, Total: 1000})
				report(image.Progress{Layer: "b", Status: "Downloading", Current: n, Total: 1000})
				time.Sleep(time.Millisecond)
			}
			return errors.New("it broke off")
		}, func(list []image.Progress) {
			told = append(told, list...)
		})
		if took := time.Since(begun); took != time.Second || err == nil {
			t.Errorf("it took %v: %v", took, err)
		}
		if len(told) < 18 || len(told) > 22 {
			t.Errorf("progress was reported %d times", len(told))
		}
	})
}

func TestQuietBringOnAnotherNodeIsWaitedFor(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		slow := apitest.SlowImages{Images: w.Hosts[1].Node.Images, Ended: make(chan error)}
		w.Hosts[1].API.Local.Cfg.Images = slow
		done := make(chan error, 1)
		go func() { done <- w.Hosts[0].API.Images.CopyImage(w.Context(), "id-n2", "sha256:0", "") }()
		time.Sleep(5 * time.Minute) // as if the engine were unpacking a large layer
		synctest.Wait()
		select {
		case err := <-done:
			t.Fatalf("the transfer was given up: %v", err)
		case slow.Ended <- errors.New("the disk is full"):
		}
		if err := <-done; err == nil || err.Error() != "the disk is full" {
			t.Errorf("got %v", err)
		}
	})
}

func TestNodeThatFallsSilentIsGivenUp(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		a := w.Hosts[0].API
		a.Cfg.Peer = func(string) http.RoundTripper { return apitest.Deaf{} }
		begun := time.Now()
		err := a.Images.CopyImage(w.Context(), "id-n2", "sha256:0123456789abcdef", "")
		if took := time.Since(begun); took != images.BringSilence || err == nil || err.Error() != "host n2 stopped responding while it fetched image 0123456789ab" {
			t.Errorf("after %v: %v", took, err)
		}
	})
}

func TestLineOfABringCarriesItsProgress(t *testing.T) {
	var line local.BringLine
	data, err := json.Marshal(local.BringLine{Progress: image.Progress{Layer: "sha256:1", Status: "Downloading", Current: 1, Total: 2}})
	if err == nil {
		err = json.Unmarshal(data, &line)
	}
	if err != nil || line.Layer != "sha256:1" || line.Current != 1 || line.Done || line.Error != "" {
		t.Errorf("%s is %+v: %v", data, line, err)
	}
}
