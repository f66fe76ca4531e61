package usage

import (
	"slices"
	"testing"
	"time"
	_ "time/tzdata"
)

func TestTimesAreThoseOfTheCallersZone(t *testing.T) {
	berlin, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	now := time.Date(2026, 12, 1, 9, 7, 0, 0, berlin)
	for typed, want := range map[string]string{
		"168h": "168h", "30d": "720h", "2w": "336h", "1y": "8760h", "1790000000": "1790000000",
		"2026": "2026-01-01T00:00:00+01:00", "2026-07": "2026-07-01T00:00:00+02:00", "2026-7-4 09:30": "2026-07-04T09:30:00+02:00",
		"7": "", "-1h": "", "2026-02-30": "", "20260704": "", "9999y": "",
	} {
		query, err := (&request{Since: typed}).Query(nil, now)
		if query.Get("since") != want || (err != nil) != (want == "") {
			t.Errorf("%s: %v, %v", typed, query, err)
		}
	}
	// The clocks change at 01:00 UTC on 29 March and on 25 October.
	query, _ := new(request).Query([]string{"Day"}, now)
	if zone := query["zone"]; len(zone) != 7 || !slices.Equal(zone[5:], []string{"1774746000:7200", "1792890000:3600"}) {
		t.Errorf("zone %q", zone)
	}
}
