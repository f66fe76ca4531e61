package protocol_test

import (
	"strings"
	"testing"

	"ddocker/protocol"
)

func TestMatchPath(t *testing.T) {
	for _, c := range []struct{ pattern, matching, others string }{
		{"*.json", "a.json .json d.json/x", "d/a.json a.jsonl"},
		{"**/best*", "best a/b/best.pt a/best/w", "a/abest"},
		{"*/m?", "a/m1", "m1 a/b/m1 a/m"},
		{"e[!12]/**", "e3/w e3", "e1/w"},
		{"[a]/[*", "[a]/[* a/[*", "b/[*"},
		{strings.Repeat("**/", 50) + "x", "x", strings.Repeat("a/", 50) + "y"},
	} {
		for want, paths := range map[bool]string{true: c.matching, false: c.others} {
			for path := range strings.FieldsSeq(paths) {
				if protocol.MatchPath(c.pattern, path) != want {
					t.Errorf("%s matches %s: %t", c.pattern, path, !want)
				}
			}
		}
	}
}
