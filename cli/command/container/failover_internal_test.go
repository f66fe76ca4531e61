package container

import (
	"strings"
	"testing"
	"time"

	"ddocker/protocol"
)

func TestListsMentionFailoverOnlyIfThereIsNews(t *testing.T) {
	now := time.Date(2026, 1, 2, 12, 0, 0, 0, time.Local)
	last := func(age time.Duration) *protocol.FailedOver {
		return &protocol.FailedOver{From: "h2", At: now.Add(-age)}
	}
	for want, is := range map[string]protocol.Failover{
		"":                             {State: protocol.FailoverProtected, Last: last(25 * time.Hour)},
		"failed over from h2 at 11:00": {State: protocol.FailoverProtected, Last: last(time.Hour)},
		"fails over to h3 in 7s":       {State: protocol.FailoverProtected, Standby: "h3", Due: now.Add(7 * time.Second)},
		"failover is due":              {State: protocol.FailoverProtected, Due: now},
		"failing over to h3":           {State: protocol.FailoverUnderWay, Standby: "h3"},
		"failover not ready yet":       {State: protocol.FailoverPreparing},
		"cannot fail over":             {State: protocol.FailoverUnprotected},
	} {
		if got := strings.Join(noteFailover(&is, now), ", "); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
