package ledger

import (
	"fmt"
	"strings"
	"testing"
)

func TestNamesBeyondAFullReportOfVolumesCountAsTaken(t *testing.T) {
	l := newBackedUpCluster(t)
	var names []string
	for i := range MaxReportedVolumes {
		names = append(names, fmt.Sprintf("1m%04d", i))
	}
	l.do(Command{ReportVolumes: &ReportVolumes{Node: "a", Names: names}})
	l.do(Command{ReportVolumes: &ReportVolumes{Node: "b", Names: names[1:]}})

	for name, want := range map[string]bool{
		"0data": false, "1m0007": true, "1m0007-old": false, "work": true,
		PrivateVolume("work", "kim", 2): false, strings.Repeat("f", 64): false,
	} {
		if got := l.HasReportedVolume("a", name); got != want {
			t.Errorf("%s counts as taken: %t", name, got)
		}
	}
	if l.HasReportedVolume("b", "work") {
		t.Error("a name counts as taken although the report has room for it")
	}
}
