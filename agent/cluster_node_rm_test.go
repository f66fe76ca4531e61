package agent

import (
	"net/http"
	"testing"

	"ddocker/protocol"
)

func TestARemovalPromisesNoBackupOnAHostThatGoesToo(t *testing.T) {
	for query, want := range map[string]int{"?force=1": 1, "?force=1&with=n1&with=n2": 0} {
		t.Run(query, func(t *testing.T) {
			withVolumeBackup(t, func(t *testing.T, s *saved) {
				s.split(s.far)
				var d protocol.Departure
				s.must(s.entry.send(s.soon(), "", http.MethodDelete, protocol.FillPath(protocol.PathNode, s.far.name)+query, nil, &d))
				if len(d.Volumes) != 1 || len(d.CopiedVolumes) != want {
					t.Errorf("%s: %+v", query, d)
				}
			})
		})
	}
}
