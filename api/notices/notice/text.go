package notice

import (
	"fmt"
	"strings"
	"time"
	"unicode"

	"ddocker/protocol/advice"
)

// maxValue bounds a value in a text, in characters.
const maxValue = 300

// Text is a sentence that keeps its own words apart from its values, which others may have chosen.
type Text struct {
	format string
	args   []any
}

// say returns a Text. Among the arguments, a string is a value, and a Text is a part of the sentence.
func say(format string, args ...any) Text { return Text{format, args} }

// then returns the sentence with more at its end.
func (t Text) then(format string, args ...any) Text { return say("%s%s", t, say(format, args...)) }

// String returns the sentence as plain text.
func (t Text) String() string {
	return t.write(func(value string) string { return value }, func(line string) string { return `"` + line + `"` })
}

// Markup returns the sentence with each value as quote returns it.
func (t Text) Markup(quote func(value string) string) string { return t.write(quote, quote) }

func (t Text) write(quoteValue, quoteCommand func(string) string) string {
	args := make([]any, len(t.args))
	for i, arg := range t.args {
		switch arg := arg.(type) {
		case Text:
			args[i] = arg.write(quoteValue, quoteCommand)
		case string:
			args[i] = quoteValue(tidy(arg))
		case advice.Command:
			args[i] = quoteCommand(tidy(string(arg)))
		default:
			args[i] = arg
		}
	}
	return fmt.Sprintf(t.format, args...)
}

// tidy returns a value on one line, of limited length, and without characters that control a terminal.
func tidy(value string) string {
	letters := []rune(strings.Join(strings.Fields(value), " "))
	if len(letters) > maxValue {
		letters = append(letters[:maxValue-1], '…')
	}
	for i, r := range letters {
		if !unicode.IsPrint(r) {
			letters[i] = '?'
		}
	}
	return string(letters)
}

// sayLength returns a length of time, rounded down. It needs no time zone.
func sayLength(d time.Duration) Text {
	switch {
	case d < 2*time.Minute:
		return say("%d s", max(0, d/time.Second))
	case d < 2*time.Hour:
		return say("%d min", d/time.Minute)
	case d < 48*time.Hour:
		return say("%d h", d/time.Hour)
	}
	return say("%d days", d/(24*time.Hour))
}
