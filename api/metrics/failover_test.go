package metrics_test

import (
	"net/http"
	"testing"

	"ddocker/api/apitest"
	"ddocker/api/wire"
)

func TestMetricsCountTheContainersWithFailover(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		h.Create("web", `{"Image":"busybox","Labels":{"ddocker.failover":"true","ddocker.node":"=~n1"}}`)
		h.Want(http.StatusOK, `ddocker_failover_containers{host="n1",state="idle"} 1`, wire.Get, "/metrics", "")
		h.Want(http.StatusOK, `ddocker_failed_over_containers{host="n1"} 0`, wire.Get, "/metrics", "")
	})
}
