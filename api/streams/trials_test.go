package streams_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"

	"ddocker/api/apitest"
	"ddocker/api/local"
	"ddocker/api/wire"
)

func TestTheNetworkAndImageEventsOfATrialAreHiddenWithoutItsOtherEvents(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h := w.Hosts[0]
		var trial, image string
		ctx, leave := context.WithCancel(w.Context())
		defer leave()
		go h.API.Local.Watch(ctx, "", nil, func(line local.EventLine) error {
			if line.Event != nil && string(wire.Field(line.Event, "Action")) == `"start"` {
				trial, image = string(wire.Field(line.Event, "Actor/ID")), string(wire.Field(line.Event, "Actor/Attributes/image"))
			}
			return nil
		})
		synctest.Wait()
		if fault, err := h.Docker.TryStart(ctx); fault != "" || err != nil {
			t.Fatal(fault, err)
		}
		synctest.Wait()
		const event = `{"Type":"network","Action":"disconnect","Actor":{"Attributes":{"container":%s,"name":"bridge"}}}`
		other := fmt.Sprintf(event, `"other"`)
		hidden := fmt.Sprintf(event+"\n"+`{"Type":"image","Action":"delete","Actor":{"ID":%s}}`, trial, image)
		h.API.Local.Engine = apitest.OnePath{Path: "/events", Body: hidden + "\n" + other, Rest: h.API.Local.Engine}
		var got []string
		h.API.Local.Watch(ctx, "", nil, func(line local.EventLine) error {
			if line.Event != nil {
				got = append(got, string(line.Event))
			}
			return nil
		})
		apitest.WantList(t, "events", got, other)
	})
}
