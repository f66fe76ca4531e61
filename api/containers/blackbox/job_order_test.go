package blackbox

import (
	"fmt"
	"net/http"
	"sync"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/protocol"
)

func TestMembersGetTheirPlacesInTheirOrder(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		create := func(index int) {
			labels := fmt.Sprintf(`,"ddocker.job.index":"%d","ddocker.job.parallel":"2","ddocker.submit":"1"`, index)
			w.Hosts[0].Create(protocol.MemberName("lr", index), member("lr", labels, ""))
		}
		var creating sync.WaitGroup
		for _, index := range []int{4, 3, 2, 1} {
			creating.Go(func() { create(index) })
			time.Sleep(100 * time.Millisecond)
		}
		creating.Wait()
		for index := 1; index <= 4; index++ {
			if waits := w.Placement(protocol.MemberName("lr", index)).Waits(); waits != (index > 2) {
				t.Errorf("member %d waits: %t", index, waits)
			}
		}
		create(6) // the create of the fifth has failed
	})
}

func TestACheckRefusesWhatTheCreateWould(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h := w.Hosts[0]
		h.Create("taken", member("taken", "", ""))
		for _, c := range []struct {
			name, body string
			status     int
			reason     string
		}{
			{"taken", member("other", "", ""), http.StatusConflict, "already in use"},
			{"new", member("taken", "", ""), http.StatusConflict, "the name of job taken is in use"},
			{"new", member("new", `,"ddocker.job.after":"none"`, ""), http.StatusBadRequest, "cannot run after none"},
			{"new", member("new", `,"ddocker.time":"soon"`, ""), http.StatusBadRequest, "soon"},
			{"new", member("new", "", `,"HostConfig":{"Memory":1000000000000000}`), http.StatusServiceUnavailable, "has only 16 GiB"},
		} {
			h.Want(c.status, c.reason, wire.Post, protocol.PathWhyNew+"?check=1&name="+c.name, c.body)
			h.Want(c.status, c.reason, wire.Post, "/containers/create?name="+c.name, c.body)
		}
		for range 2 {
			h.Want(http.StatusOK, "", wire.Post, protocol.PathWhyNew+"?check=1&name=new", member("new", `,"ddocker.job.after":"taken"`, ""))
		}
		h.Create("new", member("new", "", ""))
	})
}
