package local

import (
	"bytes"
	"encoding/json"
	"regexp"
	"slices"
	"strings"

	"ddocker/protocol"
)

// Limits of the metrics of one line. What exceeds them is left out.
const (
	maxMetrics     = 100
	maxMetricName  = 128 // bytes
	maxMetricValue = 64
)

// nonFiniteMark begins the string that stands for a number which JSON lacks.
const nonFiniteMark = `"\u0000`

var (
	// stringOrNonFinite matches what Python writes for such a number. It also matches whole strings, to pass over their words.
	stringOrNonFinite = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|NaN|-?Infinity`)
	// metricValue matches a value of JSON that is a number, and has its spelling in one of two groups.
	metricValue = regexp.MustCompile(`^(?:([-0-9].*)|` + regexp.QuoteMeta(nonFiniteMark) + `(NaN|-?Infinity)")$`)
)

// parseMetrics returns the numbers of a line that is a JSON object or a dict as Python prints it, in their order. Those of
// inner objects have names with dots. Lists are left out.
func parseMetrics(line string) (metrics []protocol.Metric, isObject bool) {
	if !strings.HasPrefix(line, "{") {
		return appendDictMetrics(nil, "", line)
	}

	object := []byte(stringOrNonFinite.ReplaceAllStringFunc(line, func(word string) string {
		if word[0] == '"' {
			return word
		}
		return nonFiniteMark + word + `"`
	}))
	if !json.Valid(object) {
		return appendDictMetrics(nil, "", line)
	}
	return appendMetrics(nil, "", object), true
}

// appendMetrics adds the numbers of a valid object.
func appendMetrics(metrics []protocol.Metric, prefix string, object []byte) []protocol.Metric {
	in := json.NewDecoder(bytes.NewReader(object))
	_, _ = in.Token() // the brace
	for in.More() {
		token, _ := in.Token()
		key, _ := token.(string)
		var value json.RawMessage
		if in.Decode(&value) != nil {
			break
		}

		name := prefix + protocol.PlainLine(key)
		if name == "" || len(name) > maxMetricName { // this also bounds the depth
			continue
		}
		if value[0] == '{' {
			metrics = appendMetrics(metrics, name+".", value)
			continue
		}
		if number := metricValue.FindStringSubmatch(string(value)); number != nil {
			metrics = addMetric(metrics, name, number[1]+number[2])
		}
	}
	return metrics
}

// addMetric adds a number, if the limits allow it. Of two with one name the later counts, as in Python.
func addMetric(metrics []protocol.Metric, name, value string) []protocol.Metric {
	if len(value) > maxMetricValue {
		return metrics
	}

	metric := protocol.Metric{Name: name, Value: value}
	if at := slices.IndexFunc(metrics, func(m protocol.Metric) bool { return m.Name == name }); at >= 0 {
		metrics[at] = metric
	} else if len(metrics) < maxMetrics {
		metrics = append(metrics, metric)
	}
	return metrics
}
