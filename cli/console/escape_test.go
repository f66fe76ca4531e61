package console

import (
	"strings"
	"testing"
)

func TestATerminalGetsNoSeparatorsOfTheUsersTemplate(t *testing.T) {
	for _, spelled := range []string{`{{"\x00"}}`, `{{"\037"}}`, "\x1f", `{{"\r"}}\n`, `{{"\\a"}}`} {
		format := `{{.Label "note"}}` + spelled
		if own := findOwnControls([]string{format}, true); len(own) > 0 {
			t.Errorf("%q reaches a terminal", own)
		}
	}
}

func TestTheSummaryOfACopyIsEscapedAndItsProgressIsNot(t *testing.T) {
	var out strings.Builder
	w := LineEscaper{Escaped: NewEscaper(&out, nil)}
	w.Write([]byte("\x1b[2K1kB"))
	w.Write([]byte(" to nb:/\x1b[2J\n"))
	if want := "\x1b[2K1kB to nb:/?[2J\n"; out.String() != want {
		t.Errorf("got %q, want %q", out.String(), want)
	}
}

func TestACharacterIsEscapedWhereverTheWritesEnd(t *testing.T) {
	var out strings.Builder
	e := NewEscaper(&out, nil)
	for _, b := range []byte("界\u202e\x9b\xe2\x1b\n") {
		e.Write([]byte{b})
	}
	if want := "界\\u202e???\n"; out.String() != want {
		t.Errorf("got %q, want %q", out.String(), want)
	}
}
