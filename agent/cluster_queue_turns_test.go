package agent

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"ddocker/protocol"
)

func TestATrialDoesNotWaitBehindItsOwnersSweep(t *testing.T) {
	inCluster(t, 1, func(t *testing.T, w *world) {
		h := w.hosts[0]
		for i := range 3 {
			h.submit("lr", i+1)
		}
		h.submit("try", 0)
		h.wantJob(time.Minute, "try", "waits")

		if err := h.post("/containers/lr-1/stop?t=1", nil); err != nil {
			t.Fatal(err)
		}
		h.wantJob(time.Minute, "try", "runs")
		h.wantJob(0, "lr", "stopped", "waits", "waits")

		// The trial fails on a typo, and is retried while the sweep has the GPU again.
		w.exit("try", 1)
		h.wantJob(time.Minute, "lr", "stopped", "runs", "waits")
		if err := h.post("/ddocker/queue/try/join", nil); err != nil {
			t.Fatal(err)
		}
		w.exit("lr-2", 0)
		h.wantJob(time.Minute, "try", "runs")
		h.wantJob(0, "lr", "stopped", "done", "waits")

		for _, wrong := range w.violations() {
			t.Error(wrong)
		}
	})
}

func TestWhySaysHowToKeepGPUsFromOnesOwnSweep(t *testing.T) {
	inCluster(t, 2, func(t *testing.T, w *world) {
		h := w.hosts[0]
		for i := range 3 {
			h.submit("lr", i+1)
		}
		h.submit("try", 0)
		h.wantJob(time.Minute, "lr", "runs", "runs", "waits")

		for name, want := range map[string]string{
			"try":  `It is next in the queue. Its owner's sweep lr runs 2 members on GPUs. To keep room for other work when a member ends, use "ddocker jobs update --parallel 1 lr".`,
			"lr-3": "It is 2nd in the queue, after try, which belongs to a job with fewer running members.",
		} {
			var why protocol.Explanation
			if err := h.ask(http.MethodGet, "/ddocker/why/"+name, &why); err != nil {
				t.Fatal(err)
			}
			if !strings.HasSuffix(why.Says, want) {
				t.Errorf("why %s says: %s", name, why.Says)
			}
		}
	})
}
