package why_test

import (
	"net/http"
	"testing"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/settings"
)

func TestWhyAndTheQueueNameTheRuleThatExcludesAFreeHost(t *testing.T) {
	apitest.InWorld(t, 3, func(w *apitest.World) {
		const port = `"PortBindings":{"80/tcp":[{"HostPort":"8080"}]}`
		w.SetLimits(settings.Limit{})
		w.RunAs("carol", "runs", apitest.BodyWithGPUs(2, "", ""))
		// Only n2 has a free GPU, and it forwards the port to n3.
		w.Hosts[1].Create("web", `{"Image":"busybox","Labels":{"ddocker.node":"n3"},"HostConfig":{`+port+`}}`)

		const reason = "has no free port 8080/tcp: it forwards that port"
		const body = `{"Image":"busybox","Labels":{"` + protocol.LabelWait + `":"true"},` +
			`"HostConfig":{` + port + `,"DeviceRequests":[{"Count":1,"Capabilities":[["gpu"]]}]}}`
		h := w.Hosts[0]
		w.As("bob", ledger.Member)
		h.Want(http.StatusOK, "it "+reason, wire.Post, "/ddocker/why", body)
		h.Create("train", body)
		h.Want(http.StatusOK, "it "+reason, wire.Get, "/ddocker/why/train", "")
		h.Want(http.StatusOK, "n2 "+reason, wire.Get, protocol.PathQueue, "")
	})
}

func TestWhyNamesTheConstraintOfAQueuedContainer(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.SetLimits(settings.Limit{})
		w.RunAs("carol", "runs", apitest.BodyWithGPUs(2, "", ""))
		w.Hosts[0].Create("next", `{"Image":"busybox","Env":["constraint:node!=n2"],"Labels":{"`+protocol.LabelWait+`":"true"},`+
			`"HostConfig":{"DeviceRequests":[{"Count":1,"Capabilities":[["gpu"]]}]}}`)
		w.Hosts[0].Want(http.StatusOK, `"Reason":"does not meet constraint:node!=n2"`, wire.Get, "/ddocker/why/next", "")
	})
}
