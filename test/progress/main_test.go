package main

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
)

func TestOnlyTheOutputOfWhatFailedOrWasSkippedIsShown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		follow(strings.NewReader(`no JSON
{"Action":"build-output","Output":"a.go:1: wrong\n"}
{"Action":"output","Package":"a","Test":"Good","Output":"chatter\n"}
{"Action":"pass","Package":"a","Test":"Good"}
{"Action":"output","Package":"a","Test":"Bad","Output":"got 1\n"}
{"Action":"fail","Package":"a","Test":"Bad"}
{"Action":"output","Package":"a","Test":"Hung","Output":"panic\n"}
{"Action":"output","Package":"b","Test":"Left","Output":"no engine\n"}
{"Action":"skip","Package":"b","Test":"Left"}
{"Action":"pass","Package":"b","Test":"Long","Elapsed":12}
{"Action":"pass","Package":"b","Elapsed":2}
{"Action":"fail","Package":"unbuilt"}
{"Action":"fail","Package":"a","Elapsed":9}`), &out, "3")
		want := `no JSON
a.go:1: wrong
got 1
no engine
    0s   1/3  PASS b (2 s)
    0s   2/3  FAIL unbuilt (0 s)
panic
    0s   3/3  FAIL a (9 s)
slow: b Long (12 s)
failed: a Bad
failed:   got 1
failed: unbuilt
2 passed, 2 failed, 1 skipped
`
		if out.String() != want {
			t.Errorf("got\n%swant\n%s", &out, want)
		}
	})
}

func TestTotalsRepeatTheLineAtWhichAScriptHasFailed(t *testing.T) {
	failure := []string{"    > on h1 ddocker ps\n", "    FAIL: testdata/ps.txtar:3: unexpected command failure\n"}
	chatter := slices.Repeat([]string{"chatter\n"}, 50)
	if got := shortenOutput(slices.Concat(chatter, failure, chatter)); len(got) != 2*repeatedLines || !slices.Equal(got[len(got)-2:], failure) {
		t.Errorf("got %q", got)
	}
}
