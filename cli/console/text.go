package console

import (
	"fmt"
	"regexp"
	"strings"
)

// PlainWord matches the words that a shell takes as they are.
var PlainWord = regexp.MustCompile(`^[\pL\pM\pN_.@+/:-]+$`)

// Count returns "1 noun" or "n nouns".
func Count(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// DrawBar returns a progress bar. Done must not be negative.
func DrawBar(done, all int64) string {
	const barWidth = 30
	filled := 0
	if all > 0 {
		filled = int(float64(done) / float64(all) * barWidth)
	}
	return "[" + (strings.Repeat("=", filled) + ">" + strings.Repeat(" ", barWidth))[:barWidth] + "]"
}

// JoinFew lists the first names between commas, and counts the others.
func JoinFew(shown int, names []string) string {
	if more := len(names) - shown; more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:shown], ", "), more)
	}
	return strings.Join(names, ", ")
}
