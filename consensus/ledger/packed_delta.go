package ledger

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
)

// A delta describes a text by a similar one, its model. Snapshots have deltas, and replicas must write equal snapshots, which
// no compression library promises across its releases.
//
// A delta is a sequence of steps. Each begins with a uvarint that has the kind in its two lowest bits, and a length above them.
const (
	stepLiteral = iota // so many bytes follow
	stepHex            // so many bytes follow, of which each stands for two hex digits
	stepCopy           // a uvarint follows: where the model has so many bytes
)

const (
	minStep  = 6        // bytes of text, below which a literal is shorter
	maxModel = 8 << 10  // bytes of a model that are searched
	maxText  = 16 << 20 // bounds what a damaged delta can expand to
)

func makeDelta(model, text []byte) []byte {
	model = model[:min(len(model), maxModel)]
	var delta, literal []byte
	flush := func() {
		if len(literal) > 0 {
			delta = append(appendStep(delta, stepLiteral, len(literal)), literal...)
			literal = literal[:0]
		}
	}

	for len(text) > 0 {
		offset, length := findLongestMatch(model, text)
		pairs := (len(text) - len(bytes.TrimLeft(text, hexDigits))) / 2
		switch {
		case length > 0:
			flush()
			delta = binary.AppendUvarint(appendStep(delta, stepCopy, length), uint64(offset))
		case 2*pairs >= minStep:
			flush()
			length = 2 * pairs
			delta, _ = hex.AppendDecode(appendStep(delta, stepHex, pairs), text[:length]) // these are hex digits
		default:
			literal, length = append(literal, text[0]), 1
		}
		text = text[length:]
	}

	flush()
	return delta
}

const hexDigits = "0123456789abcdef"

func appendStep(delta []byte, kind, length int) []byte {
	return binary.AppendUvarint(delta, uint64(length<<2|kind))
}

// findLongestMatch returns where the model has the longest prefix of the text. The length is 0 if that is not worth a step.
func findLongestMatch(model, text []byte) (offset, length int) {
	for wanted := minStep; wanted <= len(text); wanted = length + 1 {
		at := bytes.Index(model[offset:], text[:wanted])
		if at < 0 {
			break
		}

		offset, length = offset+at, wanted
		for length < len(text) && offset+length < len(model) && model[offset+length] == text[length] {
			length++
		}
	}
	return offset, length
}

// expandDelta returns the text of a delta, or nil if the delta is damaged.
func expandDelta(model []byte, stored string) []byte {
	delta := []byte(stored)
	text := make([]byte, 0, len(model)+len(delta))
	for len(delta) > 0 {
		step, size := binary.Uvarint(delta)
		if size <= 0 || len(text) > maxText {
			return nil
		}
		delta = delta[size:]

		switch kind, length := step&3, step>>2; {
		case kind == stepCopy:
			offset, size := binary.Uvarint(delta)
			if size <= 0 || offset > maxModel || offset+length > uint64(len(model)) {
				return nil
			}
			text, delta = append(text, model[offset:offset+length]...), delta[size:]
		case kind > stepCopy, length > uint64(len(delta)):
			return nil
		case kind == stepHex:
			text, delta = hex.AppendEncode(text, delta[:length]), delta[length:]
		default:
			text, delta = append(text, delta[:length]...), delta[length:]
		}
	}
	return text
}
