// Package rpc passes gRPC calls on, and lets its user read and change single fields of their messages. It needs no generated
// types, so fields that it does not know arrive as they were sent.
package rpc

import (
	"errors"
	"maps"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
)

// Field is the number of a field in its message.
type Field = protowire.Number

// Message is a message of Protocol Buffers in its wire format. Reading ends at the first damaged field. Its receiver would
// refuse such a message whole.
type Message []byte

// field is one occurrence of a field.
type field struct {
	number Field
	whole  []byte // with its tag
	text   []byte // the value, if it has a length
	count  uint64 // the value, if it is a varint
}

var errDamaged = errors.New("a message of gRPC is damaged")

func (m Message) split() (fields []field, err error) {
	for len(m) > 0 {
		number, kind, size := protowire.ConsumeField(m)
		if size < 0 || kind == protowire.StartGroupType {
			return fields, errDamaged
		}

		f := field{number: number, whole: m[:size]}
		_, _, tag := protowire.ConsumeTag(m)
		switch kind {
		case protowire.BytesType:
			f.text, _ = protowire.ConsumeBytes(m[tag:])
		case protowire.VarintType:
			f.count, _ = protowire.ConsumeVarint(m[tag:])
		}
		fields, m = append(fields, f), m[size:]
	}
	return fields, nil
}

func (m Message) find(number Field) []field {
	fields, _ := m.split()
	return slices.DeleteFunc(fields, func(f field) bool { return f.number != number })
}

// List returns the values of a repeated field of messages or strings.
func (m Message) List(number Field) (values []Message) {
	for _, f := range m.find(number) {
		values = append(values, f.text)
	}
	return values
}

// Part returns the message in a field. Receivers merge several occurrences, and so does joining them.
func (m Message) Part(number Field) Message { return slices.Concat(m.List(number)...) }

// Text returns the string in a field. The last occurrence counts.
func (m Message) Text(number Field) (text string) {
	for _, value := range m.List(number) {
		text = string(value)
	}
	return text
}

// Count returns the number, the boolean or the constant in a field.
func (m Message) Count(number Field) (count uint64) {
	for _, f := range m.find(number) {
		count = f.count
	}
	return count
}

// The fields of a map's entry.
const (
	Key   Field = 1
	Value Field = 2
)

// Map returns a map of strings.
func (m Message) Map(number Field) map[string]string {
	all := map[string]string{}
	for _, entry := range m.List(number) {
		all[entry.Text(Key)] = entry.Text(Value)
	}
	return all
}

// Without returns a copy without any occurrence of a field, and without a damaged end.
func (m Message) Without(number Field) (rest Message) {
	fields, _ := m.split()
	for _, f := range fields {
		if f.number != number {
			rest = append(rest, f.whole...)
		}
	}
	return rest
}

// WithList returns a copy in which a field has these messages or strings.
func (m Message) WithList(number Field, values ...Message) Message {
	m = m.Without(number)
	for _, value := range values {
		m = protowire.AppendBytes(protowire.AppendTag(m, number, protowire.BytesType), value)
	}
	return m
}

// WithText returns a copy in which a field has this string.
func (m Message) WithText(number Field, text string) Message {
	return m.WithList(number, Message(text))
}

// WithCount returns a copy in which a field has this number.
func (m Message) WithCount(number Field, count uint64) Message {
	return protowire.AppendVarint(protowire.AppendTag(m.Without(number), number, protowire.VarintType), count)
}

// WithMap returns a copy in which a field has this map.
func (m Message) WithMap(number Field, all map[string]string) Message {
	var entries []Message
	for _, key := range slices.Sorted(maps.Keys(all)) {
		entries = append(entries, Message{}.WithText(Key, key).WithText(Value, all[key]))
	}
	return m.WithList(number, entries...)
}
