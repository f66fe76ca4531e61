// Package textfile reads files that people write. Clients and agents use it, so that both accept the same files.
package textfile

import (
	"fmt"
	"strings"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Decode returns the text of a file in UTF-8, or in UTF-16 with a byte-order mark. The text has no such mark, and \n at
// the ends of its lines. An error names the line, and shows no part of the file, which may have secrets.
func Decode(file []byte) (string, error) {
	// After an error, this is the text up to the first invalid byte.
	decoded, _, err := transform.Bytes(transform.Chain(unicode.BOMOverride(transform.Nop), encoding.UTF8Validator), file)
	text := strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(decoded))

	// Most UTF-16 without a mark is valid UTF-8, with a NUL beside each letter.
	before, _, hasNUL := strings.Cut(text, "\x00")
	line := 1 + strings.Count(before, "\n")
	switch {
	case hasNUL:
		return "", fmt.Errorf("line %d has a NUL byte, so the file is in another encoding, such as UTF-16 without a byte-order mark: save it as UTF-8", line)
	case err != nil:
		return "", fmt.Errorf("line %d is in another encoding, such as Windows-1252 or cp949: save the file as UTF-8", line)
	}

	// The copy command of Windows ends a file with Ctrl-Z.
	return strings.TrimSuffix(text, "\x1a"), nil
}
