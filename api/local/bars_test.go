package local

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestABarIsTheLastStateOfAnUnfinishedLine(t *testing.T) {
	for want, writes := range map[string][]string{
		"":        {"\r 1%", "\r100%", "\n", "Loading"},
		"2%":      {"up\r\n\r 1%", "\r\x1b[31m 2%\x1b[0m"},
		"step 8":  {"step 7\r", "step 8\r"},
		"9/9 [#]": {strings.Repeat("\r1/9 [.]", 1000), "\r", "9/9", " [#]"},
	} {
		var b barWatches
		w := &barWatch{asked: time.Now(), noteSeen: func() {}}
		for _, write := range writes {
			if err := b.take(w, 0)([]byte(write)); err != nil {
				t.Fatal(err)
			}
		}
		if got := describeBar(w.lines[0]); got != want || len(w.lines[0]) > maxBar {
			t.Errorf("got %q of %d bytes, want %q", got, len(w.lines[0]), want)
		}
	}
}

func TestAnAttachEndsWhenNobodyAsks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &barWatch{asked: time.Now()}
		time.Sleep(barStays + time.Second)
		if new(barWatches).take(w, 0)([]byte("more\n")) == nil {
			t.Error("the attach goes on")
		}
	})
}
