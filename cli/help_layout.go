package cli

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"
)

const (
	// helpColumns is the width of help texts, in characters.
	helpColumns = 80
	// widestName is where the second column of a list begins at the latest. A longer name gets a line of its own.
	widestName = 34
)

var (
	// exampleCommand matches a command with its continuation lines.
	exampleCommand = regexp.MustCompile(`(?m)^(?:.*\\\n)*.+$`)
	// exampleWord matches what a line break must not split: a comment, or a word with its quotes.
	exampleWord = regexp.MustCompile(`#.*|(?:'[^']*'|"[^"]*"|\S)+`)
)

// helpRow is a command or a flag, and its description.
type helpRow struct{ name, text string }

// twoColumns lists rows like docker does, with the descriptions in a column of their own.
func twoColumns(rows []helpRow) string {
	const gap = 2
	width := 0
	for _, row := range rows {
		if len(row.name)+gap <= widestName {
			width = max(width, len(row.name)+gap)
		}
	}
	var lines []string
	for _, row := range rows {
		if len(row.name)+gap > width {
			lines, row.name = append(lines, row.name), ""
		}
		lines = append(lines, hang(fmt.Sprintf("%-*s", width, row.name), row.text))
	}
	return strings.Join(lines, "\n")
}

// fill wraps a paragraph again if one of its lines is too long. A paragraph with indented lines is a list, and keeps its
// line breaks.
func fill(text string) string {
	if fitsHelp(text) {
		return text
	}
	if !strings.Contains("\n"+text, "\n ") {
		return hang("", text)
	}
	lines := strings.Split(text, "\n")
	for i, line := range lines {
		if !fitsHelp(line) {
			lines[i] = hang(strings.TrimSuffix(line, strings.TrimLeft(line, " ")), line)
		}
	}
	return strings.Join(lines, "\n")
}

// foldCommands breaks the commands that are too long so that a shell still reads each as one.
func foldCommands(examples string) string {
	const continued = " \\\n      "
	return exampleCommand.ReplaceAllStringFunc(examples, func(command string) string {
		if fitsHelp(command) {
			return command
		}
		words := exampleWord.FindAllString(strings.ReplaceAll(command, "\\\n", " "), -1)
		return "  " + strings.Join(wrap(words, helpColumns-len(continued)+1), continued)
	})
}

// hang wraps text to the right of a lead.
func hang(lead, text string) string {
	return lead + strings.Join(wrap(strings.Fields(text), helpColumns-len(lead)), "\n"+strings.Repeat(" ", len(lead)))
}

// wrap joins words into lines of at most width characters.
func wrap(words []string, width int) (lines []string) {
	for _, word := range words {
		if last := len(lines) - 1; last >= 0 && utf8.RuneCountInString(lines[last]+" "+word) <= width {
			lines[last] += " " + word
		} else {
			lines = append(lines, word)
		}
	}
	return lines
}

func fitsHelp(text string) bool {
	return !slices.ContainsFunc(strings.Split(text, "\n"), func(line string) bool { return utf8.RuneCountInString(line) > helpColumns })
}
