package container

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode/utf8"

	"ddocker/protocol/textfile"
)

var (
	// envLine matches a line up to its value. Shells of Unix and Windows put a word before the name.
	envLine = regexp.MustCompile(`^(?:export[ \t]+|(?i:set[ \t]+|\$env:))?([A-Za-z_][A-Za-z0-9_.-]*)[ \t]*=[ \t]*`)
	// envComment matches a comment after a value.
	envComment = regexp.MustCompile(`[ \t]+#.*`)
	// envEscapes undoes the escapes that a shell knows between double quotes.
	envEscapes = strings.NewReplacer(`\"`, `"`, `\\`, `\`, `\$`, `$`, "\\`", "`")
)

// parseEnvFile reads lines of NAME=VALUE. A value in quotes may have several lines; no variable in it is
// replaced. If a name comes twice, the last one counts. Errors show no part of the file.
func parseEnvFile(file []byte) (map[string]string, error) {
	text, err := textfile.Decode(file)
	if err != nil {
		return nil, err
	}
	values := map[string]string{}
	for rest := text; ; {
		if rest = strings.TrimLeft(rest, " \t\n\u00a0"); rest == "" {
			return values, nil
		}
		line, after, _ := strings.Cut(rest, "\n")
		if line[0] != '#' {
			var name, value string
			if name, value, after, err = cutAssignment(rest, line); err != nil {
				return nil, fmt.Errorf("line %d %w", 1+strings.Count(text[:len(text)-len(rest)], "\n"), err)
			}
			values[name] = value
		}
		rest = after
	}
}

// cutAssignment reads the NAME=VALUE with which the text begins. Line is the text's first line.
func cutAssignment(text, line string) (name, value, after string, err error) {
	head := envLine.FindStringSubmatch(line)
	if head == nil {
		return "", "", "", errors.New("is not NAME=VALUE")
	}
	name, text = head[1], text[len(head[0]):]
	if first, _ := utf8.DecodeRuneInString(text); strings.ContainsRune("“”‘’„", first) {
		return "", "", "", errors.New(`has typographic quotes: write " or '`)
	}
	if text == "" || text[0] != '"' && text[0] != '\'' {
		_, after, _ = strings.Cut(text, "\n")
		_, value, _ = strings.Cut(line, "=")
		return name, strings.TrimSpace(envComment.ReplaceAllString(value, "")), after, nil
	}
	quote, end := text[0], 1
	for ; end < len(text) && text[end] != quote; end++ {
		if quote == '"' && text[end] == '\\' {
			end++
		}
	}
	if end >= len(text) {
		return "", "", "", errors.New("has a quote that is not closed")
	}
	tail, after, _ := strings.Cut(text[end+1:], "\n")
	if tail = strings.TrimSpace(tail); tail != "" && tail[0] != '#' {
		return "", "", "", errors.New("has text after the closing quote")
	}
	if value = text[1:end]; quote == '"' {
		value = envEscapes.Replace(value)
	}
	return name, value, after, nil
}
