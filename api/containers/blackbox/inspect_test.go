package blackbox

import (
	"encoding/json"
	"net/http"
	"testing"

	"github.com/docker/docker/api/types/container"

	"ddocker/api/apitest"
	"ddocker/api/wire"
)

// The cores that other containers leave to a container are not its own limit. They must not become
// the limit of the next container that is made from its inspection.
func TestAContainerToldOfIsRecreatedAsItWas(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h := w.Hosts[0]
		h.Create("pinned", `{"Image":"busybox","HostConfig":{"NanoCpus":1000000000}}`)
		h.Create("web", `{"Image":"busybox"}`)
		for _, name := range []string{"pinned", "web"} {
			before := w.Placement(name).Grant
			body := h.Want(http.StatusOK, "", wire.Get, "/containers/"+name+"/json", "").Body
			var in struct {
				Config     map[string]any
				HostConfig container.HostConfig
			}
			if err := json.Unmarshal([]byte(body), &in); err != nil {
				t.Fatal(err)
			}
			in.Config["HostConfig"] = in.HostConfig
			h.Want(http.StatusNoContent, "", wire.Del, "/containers/"+name+"?force=1", "")
			h.Create(name, string(wire.Raw(in.Config)))
			if after := w.Placement(name).Grant; !after.Cores.Equal(before.Cores) || after.MilliCPU != before.MilliCPU {
				t.Errorf("%s had %+v, and has %+v", name, before, after)
			}
		}
	})
}
