package wire

import (
	"encoding/json"
	"errors"
	"io"
	"net/http"

	"ddocker/protocol"
)

// Content types of bodies. An engine reads neither of them as a form.
const (
	TypeJSON = "application/json"
	TypeTar  = "application/x-tar"
)

// Limits of what is read into memory at once, in bytes.
const (
	MaxBody   = 4 << 20  // the body of a request
	MaxAnswer = 64 << 20 // the body of an answer
	MaxLine   = 1 << 20  // one message of a stream
)

// ReadAnswer reads a host's answer to the request for a path, and fails if that is too large.
func ReadAnswer(path string, body io.Reader) ([]byte, error) {
	limit := MaxAnswer
	if _, route := SplitVersion(path); route == PathContainers || route == "/system/df" { // a row for each member of every job
		limit = protocol.MaxListSize
	}

	text, err := io.ReadAll(io.LimitReader(body, int64(limit)+1))
	if len(text) > limit {
		return nil, Refusef(http.StatusInternalServerError, `the answer of a host is larger than %d MiB: see "ddocker doctor"`, limit>>20)
	}
	return text, err
}

// Raw returns v as JSON. v must consist of types that encoding/json can encode.
func Raw(v any) json.RawMessage {
	data, err := json.Marshal(v)
	if err != nil {
		return json.RawMessage("null") // cannot happen with strings, numbers, and maps and lists of them
	}
	return data
}

// StringField returns a string field of a body, or "" if the body does not have the field.
func StringField(body map[string]json.RawMessage, key string) (s string, err error) {
	if body[key] == nil {
		return "", nil
	}
	if err := json.Unmarshal(body[key], &s); err != nil {
		return "", Invalid("read the request: %s is not a string", key)
	}
	return s, nil
}

// Row is one object of a list. Its fields are decoded only where the cluster looks at them.
type Row map[string]json.RawMessage

// Object reads the fields of a JSON object.
func Object(text []byte) (Row, error) {
	fields := Row{}
	if err := json.Unmarshal(text, &fields); err != nil || fields == nil {
		return Row{}, errors.Join(err, errNoObject)
	}
	return fields, nil
}

var errNoObject = errors.New("not an object")

// Label returns the value of the label with the name, or "" if there is none. labels is a JSON
// object.
func Label(labels []byte, name string) (value string) {
	for key, text := range Members(labels) {
		if string(key) == `"`+name+`"` {
			json.Unmarshal(text, &value)
		}
	}
	return value
}
