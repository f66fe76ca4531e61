package syntax_test

import (
	"testing"
	"time"

	"ddocker/cli/syntax"
)

func TestDeadlinesAreReadAsPeopleTypeThem(t *testing.T) {
	berlin, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	now := time.Date(2026, 3, 28, 14, 30, 0, 0, berlin) // the clocks go forward in the next night
	for text, want := range map[string]string{
		"18:00": "2026-03-28T18:00:00+01:00", "6pm": "2026-03-28T18:00:00+01:00", "6:30 PM": "2026-03-28T18:30:00+01:00",
		"9:00": "2026-03-29T09:00:00+02:00", "14:30": "2026-03-29T14:30:00+02:00", "12am": "2026-03-29T00:00:00+01:00",
		"2h": "2026-03-28T16:30:00+01:00", "1h30m": "2026-03-28T16:00:00+01:00", "1d2h": "2026-03-29T17:30:00+02:00",
		"now": "2026-03-28T14:30:00+01:00", "Never": "0001-01-01T00:00:00Z",
		"2026-04-01 18:00": "2026-04-01T18:00:00+02:00", "2026-04-01T18:00:00Z": "2026-04-01T18:00:00Z",
		"": "", "18": "", "25:00": "", "-2h": "", "2h1d": "", "2026-04-01": "", "soon": "", "99999999999h": "",
	} {
		if got, err := syntax.ParseDeadline(text, now); (err != nil) != (want == "") || err == nil && got.Format(time.RFC3339) != want {
			t.Errorf("%q: got %s, %v; want %q", text, got, err, want)
		}
	}
}
