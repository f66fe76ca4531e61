package protocol

import (
	"iter"
	"strconv"
	"strings"
)

// ParseValues returns the names and values of [LabelJobValues] in their order. A value may be quoted as in Go.
func ParseValues(text string) iter.Seq2[string, string] {
	return func(yield func(name, value string) bool) {
		for left := text; ; {
			name, rest, found := strings.Cut(strings.TrimLeft(left, " "), "=")
			value, after, _ := strings.Cut(rest, " ")
			if quoted, err := strconv.QuotedPrefix(rest); err == nil && rest[0] == '"' {
				value, _ = strconv.Unquote(quoted) // it is valid
				after = rest[len(quoted):]
			}
			if left = after; !found || !yield(name, value) {
				return
			}
		}
	}
}
