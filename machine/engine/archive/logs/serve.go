package logs

import (
	"bufio"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
)

// Log is the log of a container that does not run.
type Log struct {
	// Dir has the files "log", "log.1", "log.2.gz" and so on. Without the directory, the log is empty.
	Dir    string
	Driver string
	HasTTY bool
	// IsRemoved reports whether the container's removal has begun, so that files may be missing. It may be nil.
	IsRemoved func() bool
}

// Reads reports whether this package knows the files of a log driver.
func Reads(driver string) bool { return formatOf(driver) != nil }

// Serve answers a request in a version of Docker's API, such as "1.51". The empty version is the newest.
// A file that cannot be read ends the stream with an error message, as in the engine. Only a multiplexed stream marks that as a
// failure, so for any other Serve returns the error, and the caller must abort the answer.
func (l Log) Serve(w http.ResponseWriter, r *http.Request, apiVersion string) error {
	q, err := parseQuery(r, apiVersion)
	if err != nil {
		refuse(w, http.StatusBadRequest, err.Error())
		return nil
	}
	if !Reads(l.Driver) {
		refuse(w, http.StatusNotImplemented, "configured logging driver does not support reading")
		return nil
	}

	write, contentType := l.writeText, "application/vnd.docker.raw-stream"
	if q.jsonType != "" {
		write, contentType = writeJSON, q.jsonType
	} else if !l.HasTTY && isAtLeast(apiVersion, "1.42") {
		contentType = "application/vnd.docker.multiplexed-stream"
	}
	w.Header().Set("Content-Type", contentType)
	w.WriteHeader(http.StatusOK)
	out := bufio.NewWriterSize(w, blockSize)
	defer func() { _ = out.Flush() }() // an error means that the client has gone

	// The clock may have been set back, so only the first entry in the period begins it, and the first one after it ends it.
	hasBegun := q.since.IsZero()
	err = l.read(r.Context(), q.tail, func(e entry) error {
		hasBegun = hasBegun || !e.Timestamp.Before(q.since)
		switch {
		case hasBegun && !q.until.IsZero() && e.Timestamp.After(q.until):
			return io.EOF
		case hasBegun && q.streams[e.Source]:
			return write(out, q, e)
		}
		return nil
	})
	if err == nil || err == io.EOF {
		return nil
	}

	_ = write(out, q, entry{Error: err.Error()}) // an error means that the client has gone
	if l.HasTTY || q.jsonType != "" {
		return err
	}
	return nil
}

// The numbers of the streams in a multiplexed answer.
const (
	streamStdout byte = 1 + iota
	streamStderr
	streamFailure
)

func (l Log) writeText(out *bufio.Writer, q query, e entry) error {
	stream, text := streamStdout, e.Line
	if e.Source == "stderr" {
		stream = streamStderr
	}
	if q.details {
		var pairs []string
		for _, a := range e.Attrs {
			pairs = append(pairs, url.QueryEscape(a.Key)+"="+url.QueryEscape(a.Value))
		}
		text = strings.Join(pairs, ",") + " " + text
	}
	if q.timestamps {
		text = e.Timestamp.Format("2006-01-02T15:04:05.000000000Z07:00 ") + text
	}
	if e.Error != "" {
		stream, text = streamFailure, fmt.Sprintf("Error grabbing logs: %s\n", e.Error)
	}

	if !l.HasTTY {
		out.Write(binary.BigEndian.AppendUint32([]byte{stream, 0, 0, 0}, uint32(len(text)))) // the next write repeats an error
	}
	_, err := out.WriteString(text)
	return err
}

func writeJSON(out *bufio.Writer, q query, e entry) error {
	if !q.details {
		e.Attrs = nil
	}
	if q.jsonType == typeSequence {
		out.WriteByte('\x1e') // the record separator of RFC 7464
	}
	return json.NewEncoder(out).Encode(e)
}

func refuse(w http.ResponseWriter, status int, message string) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(map[string]string{"message": message}) // an error means that the client has gone
}
