package why_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

func TestAnUnusedGPUIsToldOnceAndOnlyToReaders(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		w.PlugGPUs()
		for _, host := range w.Hosts {
			for _, g := range host.Machine.GPUs().GPUs {
				host.Machine.SetUtilization(g.UUID, 0)
			}
		}
		start := func(job string, index int, on *apitest.Host) {
			name, labels := protocol.MemberName(job, index), fmt.Sprintf(`,"ddocker.job.index":"%d","ddocker.node":%q`, index, on.ID)
			h.Create(name, member(job, labels, `,"HostConfig":{"DeviceRequests":[{"Count":1,"Capabilities":[["gpu"]]}]}`))
			time.Sleep(15 * time.Second)
			on.Twin.UseCPU(name, 1)
		}
		w.Led.Store(true)
		start("lr", 1, w.Hosts[1])
		start("lr", 2, h)
		start("good", 1, h)
		h.Machine.SetUtilization(w.Placement("good-1").Grant.GPUs[0], 3)
		time.Sleep(ledger.UnusedAfter + time.Minute)

		var told []string
		for _, n := range apitest.Read[[]protocol.Notice](w, h.Want(http.StatusOK, "", wire.Get, protocol.PathNotices, "")) {
			if n.Event == protocol.NoticeGPUUnused {
				told = append(told, n.Job)
			}
		}
		apitest.WantList(t, "the jobs with a notice", told, "lr")

		h.Twin.Exit("lr-2", 0)
		w.Settle()
		for user, isReader := range map[string]bool{"alice": true, "bob": false} {
			w.As(user, ledger.Member)
			for _, m := range askMembers(w, protocol.QueryDetails) {
				says := h.Want(http.StatusOK, "Its GPU has worked 0% of", wire.Get, protocol.FillPath(protocol.PathWhy, m.Name), "").Body
				if (m.Limit == protocol.LimitUnused) != isReader || strings.Contains(says, "No process has used") != isReader || m.GPUWorkedRatio.Percent() != "0%" {
					t.Errorf("%s gets %+v and %s", user, m, says)
				}
			}
		}
	})
}
