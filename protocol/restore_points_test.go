package protocol

import (
	"testing"
	"time"
)

func TestAtReadsTimesAsPeopleTypeThem(t *testing.T) {
	now := time.Date(2026, 3, 4, 12, 0, 0, 0, time.FixedZone("", 3600)) // a Wednesday
	for want, texts := range map[string][]string{
		"17":                                  {"17", " 17 "},
		"latest":                              {"Latest"},
		"2026-03-04T09:00:00+01:00":           {"3h", "3 hours ago", "3 hours old", "180 min", "2h60m"},
		"2026-03-04T11:00:00+01:00":           {"About an hour"},
		"2026-03-02T12:00:00+01:00":           {"2d", "2 days"},
		"2026-03-03T23:59:59.999999999+01:00": {"yesterday", "Tuesday", "2026-03-03", "3 Mar", "march 3"},
		"2026-03-03T14:05:59.999999999+01:00": {"14:05", "yesterday 14:05", "Tue 14:05", "3 Mar 14:05", "2026-03-03T14:05"},
		"2026-03-04T09:08:09.999999999+01:00": {"9:08:09", "today 09:08:09", "2026-03-04 09:08:09"},
		"2026-02-28T08:00:59.999999999+01:00": {"Sat 08:00"},
		"2025-12-31T23:59:59.999999999+01:00": {"31 Dec"},
		"2026-03-03T14:05:59.999999999Z":      {"2026-03-03 14:05 UTC"},
	} {
		for _, text := range append(texts, want) {
			if at, err := ParseAt(text, now); err != nil || at.String() != want {
				t.Errorf("%q is %s, %v; want %s", text, at, err, want)
			}
		}
	}
	for _, text := range []string{"", "0", "-3h", "25:00", "tomorrow", "today 13:00", "2026-03-05", "30 Feb", "3/4", "0001-01-01T00:00:00Z"} {
		if at, err := ParseAt(text, now); err == nil {
			t.Errorf("%q is %s", text, at)
		}
	}
}
