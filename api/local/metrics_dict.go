package local

import (
	"cmp"
	"regexp"
	"strings"

	"ddocker/protocol"
)

var (
	// printedDict matches a dict, also one of the module collections, and has what is between its braces in one of two groups.
	printedDict = regexp.MustCompile(`^\{(.*)\}$|^(?:OrderedDict|Counter|defaultdict)\((?:<[^{]*>, |None, )?\{(.*)\}\)$`)
	// printedScalar matches a single value of NumPy, PyTorch, JAX, decimal or TensorFlow, and has it in one of two groups.
	printedScalar = regexp.MustCompile(`^(?:np\.\w+|(?:meta)?tensor|(?:Device)?[aA]rray|Decimal)\(\[*([^,\[\]]+)\]*(?:, \w+=.*)?\)$` +
		`|^<tf\.Tensor: shape=\(\), dtype=\w+, numpy=(.*)>$`)
	printedString = regexp.MustCompile(`^(?:'(?:[^'\\]|\\.)*'|"(?:[^"\\]|\\.)*")$`)
	// printedNumber has the whole part, the fraction and the exponent. Arrays print 10.0 as "10.".
	printedNumber = regexp.MustCompile(`^(-?(?:0|[1-9]\d*))(\.\d*)?([eE][-+]?\d+)?$`)

	unescape = strings.NewReplacer(`\\`, `\`, `\'`, `'`, `\"`, `"`)
)

// appendDictMetrics adds the numbers of a dict as Python prints it. It adds nothing unless the text is one.
func appendDictMetrics(metrics []protocol.Metric, prefix, text string) (_ []protocol.Metric, isDict bool) {
	items, isDict := splitDict(text)
	for _, item := range items {
		key, isString := readScalar(item.key)
		if !isString && !printedNumber.MatchString(key) { // such as a tuple
			continue
		}
		name := prefix + protocol.PlainLine(key)
		if name == "" || len(name) > maxMetricName { // this also bounds the depth
			continue
		}

		if number := readNumber(item.value); number != "" {
			metrics = addMetric(metrics, name, number)
		} else {
			metrics, _ = appendDictMetrics(metrics, name+".", item.value)
		}
	}
	return metrics, isDict
}

// dictItem is a key and its value, both as they were printed.
type dictItem struct{ key, value string }

// splitDict returns the items of a dict. Any object can be a value, so only its quotes and brackets must be in order.
func splitDict(text string) (items []dictItem, isDict bool) {
	groups := printedDict.FindStringSubmatch(text)
	if groups == nil {
		return nil, false
	}
	body := groups[1] + groups[2]
	if body == "" {
		return nil, true
	}

	const opening, closing = `'"([{<`, `'")]}>`
	var awaited []byte // the ends of what is open, the innermost last
	start, key := 0, ""
	body += ","
	for at := 0; at < len(body); at++ {
		var innermost byte
		if len(awaited) > 0 {
			innermost = awaited[len(awaited)-1]
		}

		switch c := body[at]; {
		case len(awaited) > 0 && c == innermost:
			awaited = awaited[:len(awaited)-1]
		case innermost == '\'' || innermost == '"':
			if c == '\\' {
				at++
			}
		case strings.IndexByte(opening, c) >= 0:
			awaited = append(awaited, closing[strings.IndexByte(opening, c)])
		case strings.IndexByte(closing, c) >= 0:
			return nil, false
		case len(awaited) > 0:
		case c == ':' && key == "":
			key, start = strings.TrimSpace(body[start:at]), at+1
		case c == ',':
			value := strings.TrimSpace(body[start:at])
			if isWord := !strings.ContainsAny(key, opening+"0123456789"); isWord || value == "" {
				return nil, false
			}
			items, key, start = append(items, dictItem{key, value}), "", at+1
		}
	}

	if len(awaited) > 0 {
		return nil, false
	}
	return items, true
}

// readScalar returns a printed value without its type and its quotes.
func readScalar(text string) (_ string, isString bool) {
	if groups := printedScalar.FindStringSubmatch(text); groups != nil {
		text = strings.TrimSpace(cmp.Or(groups[1], groups[2]))
	}
	if printedString.MatchString(text) {
		return unescape.Replace(text[1 : len(text)-1]), true
	}
	return text, false
}

// readNumber returns a printed value as [protocol.Metric] spells it, or "" if it is no number. A string counts, because the
// Trainer of transformers formats its numbers before it prints them.
func readNumber(text string) string {
	text, _ = readScalar(text)
	switch text {
	case "nan", "NaN":
		return "NaN"
	case "inf", "Infinity":
		return "Infinity"
	case "-inf", "-Infinity":
		return "-Infinity"
	}

	parts := printedNumber.FindStringSubmatch(text)
	if parts == nil {
		return ""
	}
	if parts[2] == "." {
		return parts[1] + ".0" + parts[3]
	}
	return text
}
