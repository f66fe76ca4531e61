package logs

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/fvbommel/sortorder"
)

// The content types of answers in JSON.
const (
	typeLines    = "application/jsonl"
	typeNDJSON   = "application/x-ndjson"
	typeSequence = "application/json-seq"
)

// query is what a client has asked for. There is nothing to follow in the log of a stopped container.
type query struct {
	streams             map[string]bool
	since, until        time.Time // zero without a limit
	tail                int       // negative for all; it counts entries before the other fields select among them
	timestamps, details bool
	jsonType            string // empty for text
}

// parseQuery returns errors in the engine's words.
func parseQuery(r *http.Request, apiVersion string) (q query, err error) {
	values := r.URL.Query()
	isSet := func(name string) bool {
		return !slices.Contains([]string{"", "0", "no", "false", "none"}, strings.ToLower(strings.TrimSpace(values.Get(name))))
	}
	if !isSet("stdout") && !isSet("stderr") {
		return q, errors.New("must specify at least one of 'stdout' or 'stderr'")
	}
	q.streams = map[string]bool{"stdout": isSet("stdout"), "stderr": isSet("stderr")}
	q.timestamps, q.details = isSet("timestamps"), isSet("details")

	if q.tail, err = strconv.Atoi(values.Get("tail")); err != nil {
		q.tail = -1
	}
	const invalidTime = "invalid value for %q: invalid timestamp %q: %w"
	if q.since, err = parseTime(values.Get("since")); err != nil {
		return q, fmt.Errorf(invalidTime, "since", values.Get("since"), err)
	}
	if q.until, err = parseTime(values.Get("until")); err != nil {
		return q, fmt.Errorf(invalidTime, "until", values.Get("until"), err)
	}

	if isAtLeast(apiVersion, "1.54") {
		q.jsonType, err = chooseJSON(values.Get("format"), r.Header.Get("Accept"))
	}
	return q, err
}

// parseTime reads seconds since 1970, with an optional fraction.
func parseTime(text string) (time.Time, error) {
	if text == "" || text == "0" {
		return time.Time{}, nil
	}
	whole, fraction, _ := strings.Cut(text, ".")
	seconds, err := strconv.ParseInt(whole, 10, 64)
	if err != nil {
		return time.Time{}, fmt.Errorf("invalid seconds %q: %w", whole, errors.Unwrap(err))
	}
	if rest := strings.TrimLeft(fraction, "0123456789"); rest != "" {
		return time.Time{}, fmt.Errorf("invalid nanoseconds: invalid character %q at position %d", rest[0], len(fraction)-len(rest))
	}
	nanoseconds, err := strconv.ParseInt((fraction + "000000000")[:9], 10, 64)
	return time.Unix(seconds, nanoseconds), err
}

// chooseJSON returns the content type for a client that wants JSON, or "".
func chooseJSON(format, accept string) (contentType string, err error) {
	for _, offer := range []string{typeLines, typeNDJSON, typeSequence} {
		if strings.Contains(accept, offer) {
			contentType = cmp.Or(contentType, offer)
		}
	}
	switch format {
	case "":
		return contentType, nil
	case "json":
		return cmp.Or(contentType, typeNDJSON), nil
	}
	return "", errors.New("unsupported log format")
}

func isAtLeast(apiVersion, least string) bool {
	return apiVersion == "" || !sortorder.NaturalLess(apiVersion, least)
}
