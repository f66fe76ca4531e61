package blackbox

import (
	"fmt"
	"testing"

	"ddocker/api/apitest"
)

func TestCreatesShareOneInspectionOfTheirImage(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		const asksImage = `{"Image":"busybox","HostConfig":{"PublishAllPorts":true}}`
		h := w.Hosts[0]
		count := func(name string) int {
			h.Twin.TakeTally()
			h.Create(name, asksImage)
			return h.Twin.TakeTally()["GET /images/{ref...}"].Calls
		}
		first := count("first")
		for i := range 3 {
			if got := count(fmt.Sprint("next", i)); got >= first {
				t.Errorf("the first create makes %d requests about images, and a later one %d", first, got)
			}
		}
	})
}
