package protocol_test

import (
	"testing"
	"time"

	"ddocker/protocol"
)

func TestDurationsHaveWeeksAndYears(t *testing.T) {
	const day, refused = 24 * time.Hour, -1
	for text, want := range map[string]time.Duration{
		"2w": 14 * day, "1W 2d 3h": 9*day + 3*time.Hour, "1y": 365 * day, "0.5w": 84 * time.Hour, "500ms": time.Second / 2,
		"2d1w": refused, "w": refused, "-1w": refused, "1mo": refused, "7": refused, "1:30": refused, "300y": refused, "infy": refused, "273y2000000h": refused,
	} {
		if got, isDuration := protocol.ParseDuration(text); isDuration != (want != refused) || isDuration && got != want {
			t.Errorf("%q: got %s, %t; want %s", text, got, isDuration, want)
		}
	}
}
