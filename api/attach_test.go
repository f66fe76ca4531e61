package api_test

import (
	"net/http"
	"testing"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/protocol"
)

// A client that is attached to the former container would wait for ever.
func TestAnAttachPrecedesNoRecreateForMovedDatasets(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h := w.Hosts[0]
		h.AddDataset("scans", "root", map[string]string{"f": "1"})
		w.ShareDataset("scans", "root")
		h.Create("fit", `{"Image":"busybox","Labels":{"`+protocol.LabelData+`":"scans:/data"}}`)
		former := w.Placement("fit").Container
		if err := h.Disks.MoveDataRoot(); err != nil {
			t.Fatal(err)
		}
		h.Node.Cfg.Disks.NoteRestart()

		_, conn, _ := sendRaw(w, "POST /containers/fit/attach?stream=1&stdout=1 HTTP/1.1\r\nHost: docker\r\n\r\n")
		defer conn.Close()
		attached := w.Placement("fit").Container
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/fit/start", "")

		if started := w.Placement("fit").Container; attached != started || started == former {
			t.Errorf("container %.12s was %.12s at the attach, and %.12s at the start", former, attached, started)
		}
	})
}
