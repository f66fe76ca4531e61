package web

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"ddocker/protocol"
)

// serverWith returns a server whose agent has these answers by path and query.
func serverWith(t *testing.T, answers map[string]string) *Server {
	s := echoServer(t)
	s.Send = func(_ context.Context, _, path string, query url.Values) (*http.Response, error) {
		text, ok := answers[path+"?"+query.Encode()]
		if !ok {
			return nil, errors.New("no such job")
		}
		return &http.Response{Body: io.NopCloser(strings.NewReader(text))}, nil
	}
	return s
}

func wantAnswer(t *testing.T, s *Server, path string, parts ...string) string {
	t.Helper()
	got := ask(s, "GET", here+"/api"+path, s.key, "", "").Body.String()
	for _, part := range parts {
		if !strings.Contains(got, part) {
			t.Errorf("%s lacks %s: %s", path, part, got)
		}
	}
	return got
}

func TestResultsHaveValuesAndMetricsInTheirOrder(t *testing.T) {
	answers := map[string]string{"/ddocker/jobs/lr?results=1": `{"Members":[
		{"Name":"lr-1","Values":"tag=\"a b=c\" lr=1e-3","Metrics":[{"Name":"loss","Value":"NaN"},{"Name":"acc","Value":"0.50"}]},
		{"Name":"lr-2","IsUnread":true}]}`}
	s := serverWith(t, answers)
	wantAnswer(t, s, "/results/lr", `"Values":[{"Name":"tag","Value":"a b=c"},{"Name":"lr","Value":"1e-3"}]`,
		`"Metrics":[{"Name":"loss","Value":"NaN"},{"Name":"acc","Value":"0.50"}]`, `"IsUnread":true`)
	wantAnswer(t, s, "/results/gone", "no such job")
}

func TestRecordsAreShownAsFarAsTheyAreKnown(t *testing.T) {
	s := serverWith(t, map[string]string{"/ddocker/jobs/lr?runs=1": `{"Members":[{"Name":"lr-1"},{"Name":"lr-2"}]}`})
	s.Records = func(_ context.Context, job *protocol.Job) (known []protocol.Record, err error) {
		for _, m := range job.Members {
			known = append(known, protocol.Record{Name: m.Name})
			if m.Name == "lr-2" {
				err = errors.New("host h2 is down")
			}
		}
		return known, err
	}
	wantAnswer(t, s, "/records/lr", `"lr-1"`, `"lr-2"`, `"Problem":"host h2 is down"`)
	if got := wantAnswer(t, s, "/records/lr?member=lr-1", `"lr-1"`, `"Problem":""`); strings.Contains(got, "lr-2") {
		t.Errorf("one member's record comes with others: %s", got)
	}
	wantAnswer(t, s, "/records/gone", "no such job")
}

func TestDetailsNameDatasetsInPlaceOfTheirHostPaths(t *testing.T) {
	s := serverWith(t, map[string]string{"/containers/nb/json?": `{"Config":{"Labels":{"ddocker.data":"mnist@3:/data,pets@1:/pets:scratch"}},
		"Mounts":[{"Source":"/var/0f3a","Destination":"/data"},{"Name":"work","Destination":"/work"},{"Source":"/var/0f3a","Destination":"/pets"}]}`})
	got := wantAnswer(t, s, "/details/nb", `"Name":"work"`,
		`"Datasets":[{"Dataset":"mnist@3","Target":"/data","Scratch":false},{"Dataset":"pets@1","Target":"/pets","Scratch":true}]`)
	if strings.Contains(got, "0f3a") {
		t.Errorf("it shows a host's path: %s", got)
	}
}
