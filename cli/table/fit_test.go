package table

import (
	"strings"
	"testing"

	"github.com/mattn/go-runewidth"

	"ddocker/cli/console"
)

type fitRow struct{ Name, Image, Age, Port, Note string }

func fitted(t *testing.T, l Listing, width int, rows ...fitRow) string {
	t.Helper()
	out := &console.Frame{Width: width}
	err := Write(out, Layout{Columns: "{{.Name}}\t{{.Image}}", Titles: Titles{"Name": "NAME", "Image": "IMAGE"}, Screen: []Column{
		{Title: "NAME", Cell: "{{.Name}}"},
		{Title: "IMAGE", Cell: "{{.Image}}", Cut: 12, Drop: 1},
		{Title: "AGE", Cell: "{{.Age}}", Drop: 2},
		{Title: "PORT", Cell: "{{.Port}}", Optional: true},
		{Title: "NOTE", Cell: "{{.Note}}", Prose: true},
	}}, l, rows)
	if err != nil {
		t.Fatal(err)
	}
	return out.String()
}

func TestATableGivesUpWhatMattersLeast(t *testing.T) {
	const why = `no host has a free GPU: see "ddocker why lr-1"`
	rows := []fitRow{{"nb", "nvcr.io/pytorch:24.05", "2 hours", "-", "idle"}, {"lr-1", "busybox", "1 hour", "", why}, {"lr-2", "busybox", "1 hour", "", why}}
	for width, want := range map[int]string{
		90: `
NAME   IMAGE                   AGE       NOTE
nb     nvcr.io/pytorch:24.05   2 hours   idle
lr-1   busybox                 1 hour    no host has a free GPU: see "ddocker why lr-1"
lr-2   busybox                 1 hour    no host has a free GPU: see "ddocker why lr-1"
`, 40: `
NAME  IMAGE            AGE      NOTE
nb    nvcr.i…ch:24.05  2 hours  idle
lr-1  busybox          1 hour
    no host has a free GPU: see
    "ddocker why lr-1"
lr-2  busybox          1 hour   as above
`, 32: `
NAME  IMAGE             NOTE
nb    nvcr.io…ch:24.05  idle
lr-1  busybox
    no host has a free GPU: see
    "ddocker why lr-1"
lr-2  busybox           as above
`} {
		if got := fitted(t, Listing{}, width, rows...); got != want[1:] {
			t.Errorf("in %d columns:\n%s", width, got)
		}
	}
	piped := fitted(t, Listing{}, 0, rows...)
	for width, l := range map[int]Listing{0: {NoTrunc: true}, 20: {Format: "table"}} {
		if got := fitted(t, l, width, rows...); got != piped {
			t.Errorf("%+v in %d columns:\n%s", l, width, got)
		}
	}
	if got, whole := fitted(t, Listing{NoTrunc: true}, 20, rows...), fitted(t, Listing{}, 90, rows...); got != whole {
		t.Errorf("--no-trunc on a terminal:\n%s", got)
	}
}

func TestATableFitsEveryWidthWithWholeNames(t *testing.T) {
	long := strings.Repeat("name-", 6)
	rows := []fitRow{
		{long, strings.Repeat("画像", 30), "1 hour", "25000->8888", strings.Repeat("長", 70) + "\n\x1b[2J"},
		{"nb", "busybox", "一時間", strings.Repeat("1,", 14), strings.Repeat("word ", 40)},
	}
	for width := len(long); width < 200; width++ {
		got := fitted(t, Listing{}, width, rows...)
		if !strings.Contains(got, long) || strings.Count(got, "word") != 40 || strings.Contains(got, "\x1b") {
			t.Fatalf("in %d columns:\n%s", width, got)
		}
		for line := range strings.SplitSeq(got, "\n") {
			if runewidth.StringWidth(line) > width {
				t.Fatalf("wider than %d:\n%s", width, got)
			}
		}
	}
}

func TestAColumnWithoutCellsPushesNoOtherOut(t *testing.T) {
	const why = "a process of carol is using it"
	got := fitted(t, Listing{}, 30, fitRow{"nb", "busybox", "2 hours", "", ""}, fitRow{"lr-1", "busybox", "1 hour", "", why}, fitRow{"lr-2", "busybox", "1 hour", "", why})
	want := `NAME  IMAGE    AGE
nb    busybox  2 hours
lr-1  busybox  1 hour
    a process of carol is
    using it
lr-2  busybox  1 hour
    as above
`
	if got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}
