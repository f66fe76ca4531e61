package dashboard

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
)

// The form's Command is split as a shell splits it, but no shell runs it: an image may have none, or an entrypoint that takes the
// words as its arguments. So whatever a shell would not pass on as it stands is refused.

var (
	// piece matches the next part of a line: spaces, a quoted text, an escaped character, or a plain one.
	piece        = regexp.MustCompile(`(?s)^(?:\s+|'[^']*'|"(?:[^"\\]|\\.)*"|\\.|[^'"\\])`)
	escape       = regexp.MustCompile("\\\\([$`\"\\\\])") // between double quotes
	substitution = regexp.MustCompile("\\$[\\w{(@*#?$!-]|`")
	assignment   = regexp.MustCompile(`^\s*[A-Za-z_]\w*=`)
	// ownShell matches a line that calls a shell itself, which then expands the variables in its double quotes.
	ownShell = regexp.MustCompile(`^\s*(\S*/)?(ba|da|a|z)?sh\s+(-\w+\s+)*-\w*c\s`)
)

// splitCommand returns the words of a line.
func splitCommand(line string) (words []string, err error) {
	if set := assignment.FindString(line); set != "" {
		return nil, needsShell(strings.TrimSpace(set))
	}

	isInWord := false
	for rest := line; rest != ""; {
		part := piece.FindString(rest)
		if part == "" {
			return nil, errors.New("the command has a quote that is not closed, or ends with a backslash")
		}
		if strings.Trim(part, " \t\r\n\f") == "" {
			isInWord, rest = false, rest[len(part):]
			continue
		}
		if !isInWord {
			words = append(words, "")
		}
		word := &words[len(words)-1]

		text, sign := part, ""
		switch part[0] {
		case '\\':
			text = part[1:]
		case '\'':
			text = part[1 : len(part)-1]
		case '"':
			text = escape.ReplaceAllString(part[1:len(part)-1], "$1")
			if !ownShell.MatchString(line) {
				sign = substitution.FindString(escape.ReplaceAllString(part, " "))
			}
		case '&', '|', ';', '<', '>', '(', ')', '$', '`':
			sign = part
		case '#', '~':
			if !isInWord {
				sign = part
			}
		case '*':
			if !strings.HasPrefix(*word, "-") { // no file matches --ip=*
				sign = part
			}
		}
		if sign != "" {
			return nil, needsShell(sign[:1])
		}
		*word += text
		isInWord, rest = true, rest[len(part):]
	}
	return words, nil
}

func needsShell(sign string) error {
	return fmt.Errorf("no shell runs the command, so its %s would not work: write sh -c 'THE WHOLE LINE', or put it in single quotes if it is plain text", sign)
}
