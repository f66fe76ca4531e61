package agent

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"ddocker/protocol"
)

func TestAMembersWorkOutlivesItsArchivingAndItsMove(t *testing.T) {
	withTraining(t, 2, func(w *world, h *member, id string) {
		h.twin.UseCPU("train", 2)
		h.machine.gpus.SetUtilization(h.placement("train").Grant.GPUs[0], 37)
		want := func(when, span string) {
			w.t.Helper()
			var x protocol.Explanation
			w.must(nil, h.ask(http.MethodGet, protocol.FillPath(protocol.PathWhy, "train"), &x))
			m := h.readDetails("train").Members[0]
			worked, _ := m.GPUWorkedRatio.Mean() // the first seconds were idle
			if worked < 0.3 || worked > 0.37 || m.CPUSeconds < 230 || m.CPUSeconds > 240 || !strings.HasSuffix(x.Says, "% of "+span+".") {
				w.t.Errorf("%s, its GPU has worked %v and its CPU %v s. %s", when, worked, m.CPUSeconds, x.Says)
			}
		}

		time.Sleep(2 * time.Minute)
		want("while it runs", "the last 2m")
		w.exit("train", 3)
		h.wantArchived(id)
		want("in the archive", "its run")

		w.must(nil, h.send(w.soon(), "", http.MethodPost, protocol.FillPath(protocol.PathMove, "train"), strings.NewReader("{}"), nil))
		h.wantEmptyArchive()
		w.holderOf("train").wantArchived(h.placement("train").Container)
		want("after a move", "its run")
	})
}
