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

	for name, want := range map[string]Reported{
		"0data": ReportedAbsent, "1m0007": ReportedPresent, "1m0007-old": ReportedAbsent,
		"work": ReportedUnknown, "work--2": ReportedUnknown, strings.Repeat("f", 64): ReportedAbsent,
	} {
		if got := l.FindReportedVolume("a", name); got != want {
			t.Errorf("the report of %s is %d, want %d", name, got, want)
		}
	}
	if l.FindReportedVolume("b", "work") != ReportedAbsent {
		t.Error("a name counts as taken although the report has room for it")
	}
}
