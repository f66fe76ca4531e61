package container

import (
	"maps"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"
)

func TestTheFileOfSecretsIsReadAsPeopleSaveIt(t *testing.T) {
	const text = "# tokens\n\nA=plain\nexport B=\"two words # and \\\"more\\\"\" # why\n  C = 'it is $5' \nD=a#b=c # why\n" +
		"set E=é\n$env:F = \"x\"\nG=\"one\ntwo\"\nH= # none\nA=again"
	want := map[string]string{"A": "again", "B": `two words # and "more"`, "C": "it is $5", "D": "a#b=c", "E": "é", "F": "x", "G": "one\ntwo", "H": ""}
	windows := strings.ReplaceAll(text, "\n", "\r\n")
	files := []string{text, text + "\n", windows, "\ufeff" + windows + "\x1a", strings.ReplaceAll(text, "\n", "\r")}
	for _, order := range []unicode.Endianness{unicode.LittleEndian, unicode.BigEndian} {
		wide, err := unicode.UTF16(order, unicode.UseBOM).NewEncoder().String(windows)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, wide)
	}
	for _, file := range files {
		if got, err := parseEnvFile([]byte(file)); err != nil || !maps.Equal(got, want) {
			t.Errorf("%q: %q, %v", file, got, err)
		}
	}
	for line, words := range map[string]string{
		"hf_value": "is not NAME=VALUE", `B="hf_value`: "not closed", `B="a"hf_value`: "after the closing quote", "B=“hf_value”": "typographic",
		"B=hf_value\xe9": "another encoding", "B\x00=\x00hf_value": "another encoding",
	} {
		_, err := parseEnvFile([]byte("A=1\n" + line + "\n"))
		if err == nil || !strings.HasPrefix(err.Error(), "line 2 ") || !strings.Contains(err.Error(), words) || strings.Contains(err.Error(), "hf_value") {
			t.Errorf("%q: %v", line, err)
		}
	}
}
