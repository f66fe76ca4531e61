package logs

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"io"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
)

// maxRecord is the size above which a record counts as damage. Engines split lines at 16 KiB.
const maxRecord = 1 << 20

var errTorn = errors.New("the file has an incomplete record")

// entry is a line, or a part of a long line. Its JSON is that of Docker's API.
type entry struct {
	Line      string `json:",omitempty"`
	Source    string `json:",omitempty"`
	Timestamp time.Time
	Attrs     []attribute `json:",omitempty"`
	MetaData  *partial    `json:",omitempty"`
	Error     string      `json:",omitempty"`
}

type attribute struct{ Key, Value string }

type partial struct {
	Last    bool
	ID      string
	Ordinal int
}

// format is how a log driver stores each entry as a record.
type format interface {
	// split is a [bufio.SplitFunc] for records.
	split(data []byte, atEOF bool) (advance int, record []byte, err error)
	decode(record []byte) (e entry, ok bool)
	// findTail reads backward to the beginning of the last n records, or of as many as there are. It may return errTorn.
	findTail(file io.ReaderAt, size int64, n int) (offset int64, found int, err error)
}

func formatOf(driver string) format {
	switch driver {
	case "json-file":
		return jsonFormat{}
	case "local":
		return localFormat{}
	}
	return nil
}

// jsonFormat has a line of JSON for each entry.
type jsonFormat struct{}

func (jsonFormat) split(data []byte, atEOF bool) (int, []byte, error) {
	return bufio.ScanLines(data, atEOF || len(data) > maxRecord)
}

func (jsonFormat) decode(record []byte) (entry, bool) {
	var stored struct {
		Log    string            `json:"log"`
		Stream string            `json:"stream"`
		Time   time.Time         `json:"time"`
		Attrs  map[string]string `json:"attrs"`
	}
	err := json.Unmarshal(record, &stored)
	e := entry{Line: stored.Log, Source: stored.Stream, Timestamp: stored.Time}
	for key, value := range stored.Attrs {
		e.Attrs = append(e.Attrs, attribute{key, value})
	}
	return e, err == nil
}

func (jsonFormat) findTail(file io.ReaderAt, size int64, n int) (offset int64, found int, err error) {
	buffer := make([]byte, blockSize)
	for offset = size; offset > 0; {
		block := buffer[:min(offset, blockSize)]
		offset -= int64(len(block))
		if _, err := file.ReadAt(block, offset); err != nil {
			return 0, 0, err
		}
		for end := bytes.LastIndexByte(block, '\n'); end >= 0; end = bytes.LastIndexByte(block[:end], '\n') {
			if found == n {
				return offset + int64(end) + 1, found, nil
			}
			found++
		}
	}
	return 0, found, nil
}

// localFormat has a protocol buffer for each entry, with its length before and after it.
type localFormat struct{}

const lengthSize = 4

func (localFormat) split(data []byte, _ bool) (int, []byte, error) {
	if len(data) < lengthSize {
		return 0, nil, nil
	}
	length := binary.BigEndian.Uint32(data)
	if length > maxRecord {
		return 0, nil, bufio.ErrFinalToken // nothing says where the next record begins
	}
	total := int(length) + 2*lengthSize
	if len(data) < total {
		return 0, nil, nil
	}
	return total, data[lengthSize:][:length], nil
}

// decode reads the message LogEntry of Docker's entry.proto.
func (localFormat) decode(record []byte) (entry, bool) {
	m, ok := parseMessage(record)
	e := entry{Source: string(m[1].bytes()), Timestamp: time.Unix(0, int64(m[2].number)).UTC(), Line: string(m[3].bytes())}
	if isPartial := m[4].number != 0; isPartial {
		part, _ := parseMessage(m[5].bytes())
		e.MetaData = &partial{Last: part[1].number != 0, ID: string(part[2].bytes()), Ordinal: int(part[3].number)}
	}
	for _, value := range m[6].values {
		pair, _ := parseMessage(value)
		e.Attrs = append(e.Attrs, attribute{string(pair[1].bytes()), string(pair[2].bytes())})
	}

	if e.MetaData == nil || e.MetaData.Last {
		e.Line += "\n"
	}
	return e, ok
}

func (localFormat) findTail(file io.ReaderAt, size int64, n int) (offset int64, found int, err error) {
	var before, after [lengthSize]byte
	for offset = size; offset > 0 && found < n; found++ {
		// A wrong length can lead outside the file. If the disk has failed instead, reading forward reports that.
		if _, err := file.ReadAt(after[:], offset-lengthSize); err != nil {
			return 0, 0, errTorn
		}
		offset -= int64(binary.BigEndian.Uint32(after[:])) + 2*lengthSize
		if _, err := file.ReadAt(before[:], offset); err != nil || before != after {
			return 0, 0, errTorn
		}
	}
	return offset, found, nil
}

// field is a field of a protocol buffer: an integer, or any number of strings or messages.
type field struct {
	number uint64
	values [][]byte
}

func (f field) bytes() []byte { return bytes.Join(f.values, nil) }

// parseMessage returns the first fields of a protocol buffer by their numbers.
func parseMessage(data []byte) (fields [7]field, ok bool) {
	for len(data) > 0 {
		i, kind, size := protowire.ConsumeField(data)
		if size < 0 {
			return fields, false
		}
		encoded := data[protowire.SizeTag(i):size]
		data = data[size:]

		switch {
		case int(i) >= len(fields): // of a later engine
		case kind == protowire.VarintType:
			fields[i].number, _ = protowire.ConsumeVarint(encoded)
		case kind == protowire.BytesType:
			value, _ := protowire.ConsumeBytes(encoded)
			fields[i].values = append(fields[i].values, value)
		}
	}
	return fields, true
}
