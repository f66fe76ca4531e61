package engine

import (
	"strings"
	"unicode"
)

// SecretNames returns the names in the value of types.LabelSecrets.
func SecretNames(label string) []string {
	return strings.FieldsFunc(label, func(r rune) bool { return r == ',' || unicode.IsSpace(r) })
}

// MaxSecrets is the most names in types.LabelSecrets.
const MaxSecrets = 256
