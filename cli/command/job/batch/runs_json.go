package batch

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"ddocker/protocol"
)

// betweenObjects has what may stand around the objects of a file: spaces, and the marks of one array.
const betweenObjects = " \t\n,[]"

// readObjects returns the keys of the first JSON object as a row, and then the values of each object in that order.
func readObjects(text string) (rows []row, err error) {
	line := 1
	skip := func(length int) {
		line += strings.Count(text[:length], "\n")
		text = text[length:]
	}
	for len(rows) <= 1+protocol.MaxMembers {
		skip(len(text) - len(strings.TrimLeft(text, betweenObjects)))
		if text == "" {
			break
		}
		if text[0] == '#' || text[0] == '/' {
			return nil, fmt.Errorf("line %d has a comment, which JSON does not allow: remove it", line)
		}

		in := json.NewDecoder(strings.NewReader(text))
		keys, values, err := readObject(in)
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", line, err)
		}
		if rows == nil {
			rows = []row{{line, keys}}
		}
		r := row{line: line}
		for _, key := range rows[0].cells {
			if value, has := values[key]; has {
				r.cells = append(r.cells, value)
			}
		}
		if len(r.cells) != len(keys) || len(keys) != len(rows[0].cells) {
			return nil, fmt.Errorf(`line %d has the keys %.200s, and line %d has %.200s: give all runs the same keys, with "" for an empty value`,
				line, strings.Join(keys, ", "), rows[0].line, strings.Join(rows[0].cells, ", "))
		}
		rows = append(rows, r)
		skip(int(in.InputOffset()))
	}
	return rows, nil
}

// readObject returns the keys of the next object in their order, and its values as a command gets them. A number stays as
// it is written, and a list or an object becomes JSON without spaces.
func readObject(in *json.Decoder) (keys []string, values map[string]string, err error) {
	var whole json.RawMessage
	if err := in.Decode(&whole); err != nil {
		return nil, nil, fmt.Errorf("invalid JSON: %w", err)
	}
	in, values = json.NewDecoder(bytes.NewReader(whole)), map[string]string{}
	if start, _ := in.Token(); start != json.Delim('{') || !in.More() { // from here on the text is known to be valid
		return nil, nil, errors.New(`a run must be a JSON object with values, such as {"lr": 0.001, "seed": 1}`)
	}
	for in.More() {
		if len(keys) == maxColumns {
			return nil, nil, fmt.Errorf("the run has more than %d keys, and its values can have %d bytes: put them into files", maxColumns, protocol.MaxValues)
		}
		token, _ := in.Token()
		key := fmt.Sprint(token)
		var raw json.RawMessage
		var compact bytes.Buffer
		if err := errors.Join(in.Decode(&raw), json.Compact(&compact, raw)); err != nil {
			return nil, nil, err
		}
		value := compact.String()
		if _, has := values[key]; has {
			return nil, nil, fmt.Errorf("the key %.60q is given twice", key)
		}
		if value == "null" {
			return nil, nil, fmt.Errorf(`%.60s is null: write "" for an empty value, or "null" for that word`, key)
		}
		if raw[0] == '"' {
			err = errors.Join(err, json.Unmarshal(raw, &value))
		}
		keys, values[key] = append(keys, key), value
	}
	return keys, values, err
}
