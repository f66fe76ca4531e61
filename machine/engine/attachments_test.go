package engine_test

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"ddocker/machine/engine"
)

func TestAttachmentsThatWereReadOutlastATimeout(t *testing.T) {
	const count, networks = 100, `"NetworkSettings":{"Networks":{"a":{},"b":{}}}`
	var list []string
	for i := range count {
		list = append(list, fmt.Sprintf(`{"Id":"c%d",%s}`, i, networks))
	}
	var inspected atomic.Int32
	scripted(t, func(w http.ResponseWriter, r *http.Request) {
		switch path := r.URL.Path; {
		case strings.HasSuffix(path, "/containers/json"):
			fmt.Fprintf(w, "[%s]", strings.Join(list, ","))
		case strings.HasSuffix(path, "/networks"):
			fmt.Fprint(w, "[]")
		case strings.HasSuffix(path, "/c0/json"):
			<-r.Context().Done()
		default:
			select {
			case <-time.After(300 * time.Millisecond):
				inspected.Add(1)
				fmt.Fprintf(w, `{"Name":"/c","Config":{},%s}`, networks)
			case <-r.Context().Done():
			}
		}
	}, func(t *testing.T, e *engine.Engine) {
		known := map[string]engine.Attachments{"c0": {Stamp: "earlier"}}
		for range 4 {
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
			var err error
			if known, err = e.ListAttachments(ctx, known); err == nil {
				t.Error("an inspection that hangs gives no error")
			}
			cancel()
		}
		if len(known) != count || known["c0"].Stamp != "earlier" || len(known["c99"].Networks) != 2 || inspected.Load() != count-1 {
			t.Errorf("%d containers are known after %d inspections; c0 has %+v, c99 %+v", len(known), inspected.Load(), known["c0"], known["c99"])
		}
	})
}
