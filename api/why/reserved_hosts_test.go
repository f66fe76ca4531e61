package why_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/settings"
)

func queuedBody(gpus int) string {
	return apitest.BodyWithGPUs(gpus, `,"`+protocol.LabelWait+`":"true"`, "")
}

func TestWhyAndTheQueueSayThatAHostIsReserved(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.SetLimits(settings.Limit{GPUs: new(2.0)})
		h := w.Hosts[0]
		w.RunAs("carol", "runs", apitest.BodyWithGPUs(1, "", ""))
		h.Create("more", queuedBody(2))
		w.As("bob", ledger.Member)
		h.Create("big", queuedBody(2))
		w.Propose(ledger.Command{Arrange: &ledger.Arrange{Placement: w.Placement("big").ID, Host: h.ID, Soft: true}})
		h.Want(http.StatusOK, "Host n1 is reserved for it.", wire.Get, "/ddocker/why/big", "")
		w.As("carol", ledger.Member)
		h.Want(http.StatusOK, "reserved for big, which is queued", wire.Post, "/ddocker/why", queuedBody(1))
		h.Create("small", queuedBody(1))
		w.As("dave", ledger.Member)
		h.Want(http.StatusOK, "reserved for big, which is queued", wire.Post, "/ddocker/why", queuedBody(1))
		for _, row := range apitest.Read[[]protocol.Waiting](w, h.Ask(wire.Get, protocol.PathQueue, "")) {
			want := map[string]string{"big": "host n1 is reserved for it; ", "small": "n1 is reserved for another queued container"}[row.Name]
			if !strings.Contains(row.Why, want) {
				t.Errorf("%s waits because %s", row.Name, row.Why)
			}
		}
	})
}

func TestWhyPromisesAHostThatIsReservedForARequestOverQuota(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.SetLimits(settings.Limit{GPUs: new(2.0)})
		h := w.Hosts[0]
		w.RunAs("bob", "runs", apitest.BodyWithGPUs(1, "", ""))
		h.Create("big", queuedBody(2))
		w.Propose(ledger.Command{Arrange: &ledger.Arrange{Placement: w.Placement("big").ID, Host: h.ID, Until: time.Now().Add(time.Hour)}})
		h.Want(http.StatusOK, "host n1 is reserved for it only against spare and over-quota containers", wire.Get, protocol.PathQueue, "")
		w.As("carol", ledger.Member)
		h.Want(http.StatusOK, "It would run now, on host n1.", wire.Post, "/ddocker/why", apitest.BodyWithGPUs(1, "", ""))
		w.RunAs("carol", "now", apitest.BodyWithGPUs(1, "", ""))
	})
}
