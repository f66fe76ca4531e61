package user

import (
	"fmt"
	"testing"
	"time"

	"ddocker/protocol"
)

func TestManyNoticesAreCounted(t *testing.T) {
	now := time.Now()
	list := []protocol.Notice{{ID: "w", Event: protocol.NoticePreempting, User: "bob", At: now.Add(-100 * time.Hour), Due: now, Text: "warning"}}
	for i := range 7 {
		list = append(list, protocol.Notice{ID: fmt.Sprint(i), User: "bob", At: now.Add(time.Duration(i-6) * 24 * time.Hour), Text: fmt.Sprint("n", i)})
	}
	lines, told := formatNotices(list, now, 80)
	want := "! 3 more notices: see \"ddocker notices\"\n! 3 days ago: n3\n! 2 days ago: n4\n! 24 hours ago: n5\n! n6\n! warning\n"
	if lines != want || len(told) != len(list) {
		t.Errorf("%s%q", lines, told)
	}
}

func TestNoticesBreakBetweenWords(t *testing.T) {
	lines, _ := formatNotices([]protocol.Notice{{Text: `nb was preempted: run "ddocker start nb"`}}, time.Now(), 34)
	if lines != "! nb was preempted: run\n  \"ddocker start nb\"\n" {
		t.Error(lines)
	}
}
