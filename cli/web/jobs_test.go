package web

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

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

func TestThePageGetsTheTableWithItsOrders(t *testing.T) {
	s := serverWith(t, map[string]string{"/ddocker/jobs/lr?results=1&runs=1": `{"Name":"lr","Members":[
		{"Name":"lr-1","State":"done","Values":"tag=\"a b=c\" seed=1","Metrics":[{"Name":"loss","Value":"0.123456789"}]},
		{"Name":"lr-2","State":"done","Values":"tag=\"a b=c\" seed=2","IsUnread":true},
		{"Name":"lr-3","State":"failed","Values":"tag=x seed=1","Metrics":[{"Name":"loss","Value":"2"}]}]}`})
	s.ExpandJobs = func(_ context.Context, names []string) ([]string, error) { return names, nil }
	s.Records = func(_ context.Context, job *protocol.Job) ([]protocol.Record, error) {
		return slices.Repeat([]protocol.Record{{Command: []string{"train"}}}, len(job.Members)), nil
	}

	wantAnswer(t, s, "/results?job=lr", `"Cells":["a b=c","a b=c","x"]`, `"Rounded":["0.12346","","2"],"Ascending":[0,2,1],"Descending":[0,2,1]`,
		`"Members":["lr-2"],"IsDone":true,"IsUnread":true`, `"Members":["lr-3"],"IsDone":false`, "the results of lr-2 are missing")
	wantAnswer(t, s, "/results?job=lr&mean=seed", `"Cells":["1 done, 1 unread","failed"]`, `"Members":["lr-1","lr-2"],"IsDone":false`)
	wantAnswer(t, s, "/results?job=lr&job=gone", "no such job")
	wantAnswer(t, s, "/results?job=lr/share", "not the name of a job")
}

func TestALogHasAMarkAfterEachAttemptThatItShows(t *testing.T) {
	var attempts []protocol.Attempt
	for _, end := range []int64{5, 20, 30} {
		attempts = append(attempts, protocol.Attempt{Host: "h1", EndedTime: time.Unix(end, 0), ExitCode: new(int(end))})
	}

	var log strings.Builder
	take := markAttempts(&log, attempts)
	for _, entry := range []string{"10Z a\n", "20.01Z 50%", "21Z b\n", "31Z c\n"} {
		if _, err := take.Write([]byte("1970-01-01T00:00:" + entry)); err != nil {
			t.Fatal(err)
		}
	}
	const mark = "----- An attempt on h1 has ended with exit code %d. The next begins here. -----\n"
	if want := fmt.Sprintf("a\n50%%\n"+mark+"b\n"+mark+"c\n", 20, 30); log.String() != want {
		t.Errorf("got\n%s", &log)
	}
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
