package command

import (
	"fmt"
	"strings"
	"testing"
)

func TestTheLastRouteComesFirstButDirectOnesGetAMoment(t *testing.T) {
	login := &SSHLogin{SSH: "ssh://a", Spares: []Spare{{Name: "b"}}}
	for last, want := range map[string]string{
		"": "/5s ssh://a/5s b/5s", "ssh://a": "/300ms ssh://a/5s b/5s /5s", "b": "/300ms b/5s ssh://a/5s /5s", "gone": "/300ms ssh://a/5s b/5s /5s",
	} {
		var got []string
		for _, try := range planAttempts(login, route{SSH: last}) {
			got = append(got, fmt.Sprint(try.ssh, "/", try.patience))
		}
		if strings.Join(got, " ") != want {
			t.Errorf("after %q: %q, want %s", last, got, want)
		}
	}
}
