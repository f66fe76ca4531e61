package blackbox

import (
	"net/http"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/protocol"
	"ddocker/settings"
)

func TestAStopInTheQueueDoesNotSpoilTheNextStart(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.SetLimits(settings.Limit{GPUs: new(2.0)})
		h := w.Hosts[0]
		w.RunAs("bob", "fills", apitest.BodyWithGPUs(2, "", ""))
		h.Create("model", apitest.BodyWithGPUs(1, `,"`+protocol.LabelWait+`":"true"`, ""))
		answered := make(chan struct{})
		go func() {
			defer close(answered)
			h.Want(http.StatusConflict, "queue", wire.Post, protocol.FillPath(protocol.PathQueueAwait, "model"), "")
		}()
		time.Sleep(time.Second)
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/model/stop", "")
		<-answered
		h.Want(http.StatusOK, `"wouldQueue":true`, wire.Get, protocol.FillPath(protocol.PathMove, "model"), "")
		h.Want(http.StatusNoContent, "", http.MethodDelete, "/containers/fills?force=1", "")
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/model/start", "")
	})
}
