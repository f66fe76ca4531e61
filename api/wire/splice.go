package wire

import (
	"bytes"
	"encoding/json"
	"iter"
)

// A list of many hosts is long, and decoding each row into a map would cost more than all other
// work. So the rows stay as the engines wrote them, and the cluster inserts its own fields into the
// text.

// Elements returns the values of a JSON array; null has none. ok is false for anything else.
func Elements(array []byte) (values []json.RawMessage, ok bool) {
	if !json.Valid(array) {
		return nil, false
	}
	array = bytes.TrimSpace(array)
	if array[0] != '[' {
		return nil, string(array) == "null"
	}
	for at := SkipSpace(array, 1); array[at] != ']'; {
		end := past(array, at)
		values = append(values, array[at:end:end])
		at = after(array, end)
	}
	return values, true
}

// Members yields the keys of an object, in quotes, with their values. The text must be valid JSON
// without leading space. Anything but an object has no members.
func Members(object []byte) iter.Seq2[json.RawMessage, json.RawMessage] {
	return func(yield func(key, value json.RawMessage) bool) {
		if len(object) == 0 || object[0] != '{' {
			return
		}
		for at := SkipSpace(object, 1); object[at] != '}'; {
			end := past(object, at)
			key := object[at:end:end]
			at = SkipSpace(object, SkipSpace(object, end)+1) // over the colon
			end = past(object, at)
			if !yield(key, object[at:end:end]) {
				return
			}
			at = after(object, end)
		}
	}
}

// SkipSpace returns the position of the next byte, from at on, that is not white space.
func SkipSpace(text []byte, at int) int {
	for text[at] == ' ' || text[at] == '\n' || text[at] == '\t' || text[at] == '\r' {
		at++
	}
	return at
}

// after returns where the next value starts, or where the closing bracket is.
func after(text []byte, end int) int {
	at := SkipSpace(text, end)
	if text[at] == ',' {
		return SkipSpace(text, at+1)
	}
	return at
}

// past returns where the value that starts at at ends.
func past(text []byte, at int) int {
	for depth := 0; ; at++ {
		switch text[at] {
		case '"':
			for at++; text[at] != '"'; at++ {
				if text[at] == '\\' {
					at++
				}
			}
		case '{', '[':
			depth++
			continue
		case '}', ']':
			depth--
		default:
			if depth > 0 {
				continue
			}
			for ; at < len(text) && !bytes.ContainsRune([]byte(",:]} \n\t\r"), rune(text[at])); at++ {
			}
			return at
		}
		if depth == 0 {
			return at + 1
		}
	}
}

// Joined writes an object or an array piece by piece. The caller writes the brackets.
type Joined struct{ bytes.Buffer }

// Add writes one member, which may consist of several parts, and the comma before it.
func (j *Joined) Add(parts ...[]byte) {
	if j.Len() > 1 {
		j.WriteByte(',')
	}
	for _, p := range parts {
		j.Write(p)
	}
}
