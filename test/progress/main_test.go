package main

import (
	"strings"
	"testing"
	"testing/synctest"
)

func TestOnlyTheOutputOfWhatFailedIsShown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		follow(strings.NewReader(`no JSON
{"Action":"build-output","Output":"a.go:1: wrong\n"}
{"Action":"output","Package":"a","Test":"Good","Output":"chatter\n"}
{"Action":"pass","Package":"a","Test":"Good"}
{"Action":"output","Package":"a","Test":"Bad","Output":"got 1\n"}
{"Action":"fail","Package":"a","Test":"Bad"}
{"Action":"output","Package":"a","Test":"Hung","Output":"panic\n"}
{"Action":"pass","Package":"b","Elapsed":2}
{"Action":"fail","Package":"a","Elapsed":9}`), &out, "2")
		if want := "no JSON\na.go:1: wrong\ngot 1\n    0s   1/2  PASS b (2 s)\npanic\n    0s   2/2  FAIL a (9 s)\n"; out.String() != want {
			t.Errorf("got\n%swant\n%s", &out, want)
		}
	})
}
