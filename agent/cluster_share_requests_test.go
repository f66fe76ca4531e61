package agent

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"

	"ddocker/protocol"
)

func TestAShareStaysAShareUntilItsUserAsksForSomethingElse(t *testing.T) {
	inCluster(t, 2, func(t *testing.T, w *world) {
		h := w.hosts[0]
		for _, o := range w.hosts {
			o.plug("GPU-" + o.name)
		}
		time.Sleep(3 * time.Minute) // until the hosts have said that they take shares
		wantShare := func(name string, bytes int64) {
			t.Helper()
			w.eventually(name+" runs with its size", func() bool {
				p := h.placement(name)
				in, err := h.docker().ContainerInspect(w.soon(), name)
				return err == nil && in.State.Running && p != nil && !p.IsMigrating() && len(p.Grant.GPUs) == 1 && p.Grant.Share.Bytes == bytes
			})
		}
		run := func(name string, config *container.Config, host *container.HostConfig) {
			t.Helper()
			w.must(h.docker().ContainerCreate(w.soon(), config, host, nil, nil, name))
			w.must(nil, h.docker().ContainerStart(w.soon(), name, container.StartOptions{}))
		}
		move := func(body string, bytes int64) {
			t.Helper()
			w.must(nil, h.send(w.soon(), "", http.MethodPost, protocol.FillPath(protocol.PathMove, "nb"), strings.NewReader(body), nil))
			wantShare("nb", bytes)
		}
		config, asks := &container.Config{Image: busybox, Labels: map[string]string{}}, &container.HostConfig{}
		askForGPUs(config, asks, 1, 2)
		run("nb", config, asks)
		move(`{}`, 2<<30)
		move(`{"gpus":[{"count":1}]}`, 0)
		move(`{"gpus":[{"count":1,"options":{"share":"4g"}}]}`, 4<<30)
		move(`{"memory":67108864}`, 4<<30)

		in, err := h.docker().ContainerInspect(w.soon(), "nb")
		w.must(nil, err)
		run("again", in.Config, in.HostConfig)
		wantShare("again", 4<<30)
		if a, b := h.placement("nb").Grant.GPUs, h.placement("again").Grant.GPUs; !slices.Equal(a, b) {
			t.Fatalf("the shares are on %v and %v", a, b)
		}

		saved := h.save()
		for _, o := range w.hosts {
			o.loseData()
		}
		w.found()
		h.restore(saved)
		wantShare("nb", 4<<30)
		wantShare("again", 4<<30)

		w.must(nil, h.docker().ContainerStop(w.soon(), "nb", container.StopOptions{}))
		w.must(nil, h.send(w.soon(), "", http.MethodPost, protocol.FillPath(protocol.PathDebug, "nb")+"?name=copy", strings.NewReader(`{}`), nil))
		w.eventually("the copy has the share", func() bool { return h.placement("copy").Place().Share.Bytes == 4<<30 })
	})
}
