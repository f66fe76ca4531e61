package apiclient

import (
	"net/http"
	"testing"

	"github.com/docker/docker/client"
)

// patient records whether a request has a deadline.
type patient struct{ limited bool }

func (p *patient) RoundTrip(r *http.Request) (*http.Response, error) {
	_, p.limited = r.Context().Deadline()
	return &http.Response{StatusCode: http.StatusNoContent, Body: http.NoBody, Request: r}, nil
}

func TestAContainerHasAllTheTimeToStopThatItWasGiven(t *testing.T) {
	for _, grace := range []int{-1, 3600} {
		way := &patient{limited: true}
		docker, err := client.NewClientWithOpts(client.WithHTTPClient(&http.Client{Transport: way}), client.WithVersion("1.41"))
		if err != nil {
			t.Fatal(err)
		}
		for _, given := range []*int{nil, &grace} { // nil: the container's own timeout counts
			if err := (&Connection{Docker: docker}).Stop(t.Context(), "web", given); err != nil || way.limited {
				t.Errorf("-t %d: %v; the request has a deadline: %t", grace, err, way.limited)
			}
		}
	}
}
