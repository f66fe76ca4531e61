package console

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
)

// PlainWord matches the words that a shell takes as they are.
var PlainWord = regexp.MustCompile(`^[\pL\pM\pN_.@+/:-]+$`)

// ShellWord returns a word as it must be typed in a shell.
func ShellWord(word string) string {
	if PlainWord.MatchString(word) {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}

// Ordinal returns "1st", "2nd" and so on.
func Ordinal(n int) string {
	end := "th"
	if n%100 < 11 || n%100 > 13 {
		end = cmp.Or(map[int]string{1: "st", 2: "nd", 3: "rd"}[n%10], "th")
	}
	return fmt.Sprint(n, end)
}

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
