package agent

import (
	"testing"
	"time"
)

func TestAJobThatEndsWithRank0HasItsResult(t *testing.T) {
	inCluster(t, 2, func(t *testing.T, w *world) {
		h := w.hosts[0]
		w.runningGang("ray", "rank0=")
		w.exit("ray-0", 0)
		h.wantJob(time.Minute, "ray", "done", "done")

		w.runningGang("bad", "rank0=")
		w.exit("bad-0", 7)
		time.Sleep(time.Minute)
		w.wantSaid(h.get("/ddocker/jobs/bad"), `"FailedFirst":"bad-0"`, `"Runs":0`, `"Done":0`)
		w.judgeGangs()
	})
}
