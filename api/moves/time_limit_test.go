package moves_test

import (
	"net/http"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/wire"
)

func TestAMoveGivesAJobNoMoreTime(t *testing.T) {
	withMoves(t, func(w *apitest.World, h *apitest.Host) {
		h.Create("nb", `{"Image":"busybox","Labels":{"ddocker.node":"n1","ddocker.job":"nb","ddocker.job.time-limit":"10m"}}`)
		time.Sleep(6 * time.Minute)
		askMove(w, `{"host":"n2"}`)
		if m := finishMove(w); !m.Runs {
			t.Fatalf("%+v", m)
		}
		time.Sleep(3 * time.Minute)
		h.Want(http.StatusOK, `"State":"runs"`, wire.Get, "/ddocker/jobs/nb", "")
		time.Sleep(90 * time.Second)
		h.Want(http.StatusOK, "time limit of 10m reached", wire.Get, "/ddocker/jobs/nb", "")
	})
}
