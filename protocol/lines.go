package protocol

import (
	"regexp"
	"slices"
	"strings"
)

// terminalCode matches an escape sequence, or a character that controls a terminal and is no space.
var terminalCode = regexp.MustCompile(`\x1b(\[[0-?]*[ -/]*[@-~]|\][^\a\x1b]*(\a|\x1b\\)|[ -/]*[0-~])|[\x00-\x08\x0e-\x1f\x7f-\x9f\p{Cf}]`)

// PlainLine returns the text of a line of a log, without escape codes and with single spaces. Of a progress bar, which
// draws itself again after each carriage return, it returns the last state that has text.
func PlainLine(line string) string {
	for _, state := range slices.Backward(strings.Split(line, "\r")) {
		if words := strings.Fields(terminalCode.ReplaceAllString(strings.ToValidUTF8(state, "?"), "")); len(words) > 0 {
			return strings.Join(words, " ")
		}
	}
	return ""
}
