package wire

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"ddocker/sched"
)

// Filters are the filters of a request to Docker: the wanted values, by key.
type Filters map[string][]string

// ParseFilters reads filters in both forms that Docker's clients send: lists of values, and objects
// with the values as keys.
func ParseFilters(text string) (Filters, error) {
	f := Filters{}
	if text == "" {
		return f, nil
	}
	var fields map[string]json.RawMessage
	if err := json.Unmarshal([]byte(text), &fields); err != nil {
		return nil, err
	}
	for key, value := range fields {
		var set map[string]bool
		if json.Unmarshal(value, &set) == nil {
			f[key] = slices.Sorted(maps.Keys(set))
			continue
		}
		var list []string
		if err := json.Unmarshal(value, &list); err != nil {
			return nil, err
		}
		f[key] = list
	}
	return f, nil
}

// String returns the form that engines of every version understand.
func (f Filters) String() string {
	sets := map[string]map[string]bool{}
	for key, values := range f {
		sets[key] = map[string]bool{}
		for _, v := range values {
			sets[key][v] = true
		}
	}
	return string(Raw(sets))
}

// TakeLabel removes the filters for a label that engines do not know, and returns their values.
func (f Filters) TakeLabel(name string) (values []string) {
	f["label"] = slices.DeleteFunc(f["label"], func(l string) bool {
		key, value, _ := strings.Cut(l, "=")
		if key == name {
			values = append(values, value)
		}
		return key == name
	})
	if len(f["label"]) == 0 {
		delete(f, "label")
	}
	return values
}

// TakeHosts removes the filter "node" and its synonym "host", and returns the names of their hosts.
func (f Filters) TakeHosts() []string {
	names := slices.Concat(f["node"], f["host"])
	delete(f, "node")
	delete(f, "host")
	return names
}

// TakeHostFilter is [Filters.TakeHosts] for the filters of a query.
func TakeHostFilter(query url.Values) []string {
	f, _ := ParseFilters(query.Get("filters")) // what cannot be read stays, and is refused later
	names := f.TakeHosts()
	if len(names) > 0 {
		query.Set("filters", f.String())
	}
	return names
}

// Facts are what the cluster knows about a container, a network or a volume whose host does not
// answer.
type Facts struct {
	ID, Name, ImageID, Driver string
	Labels                    map[string]string
	Networks, Volumes         []string // those that a container uses
	Ports                     []sched.Binding
	Used                      bool // containers use it
}

// MayMatch reports whether the filters could match the object. They could if the cluster does not
// know, for example whether a container is running. A label that the cluster does not know counts
// as missing.
func (f Filters) MayMatch(is *Facts) bool {
	for key, values := range f {
		means := func(v string) bool { return is.may(key, v) }
		if all := key == "label"; all && slices.ContainsFunc(values, func(v string) bool { return !means(v) }) ||
			!all && len(values) > 0 && !slices.ContainsFunc(values, means) {
			return false
		}
	}
	return true
}

// may reports whether the object could match the filter KEY=WANTED.
func (is *Facts) may(key, wanted string) bool {
	switch key {
	case "name":
		pattern, err := regexp.Compile(wanted)
		return err == nil && (pattern.MatchString(is.Name) || pattern.MatchString("/"+is.Name))
	case "id":
		return strings.HasPrefix(is.ID, wanted)
	case "ancestor":
		return wanted == is.ImageID && wanted != ""
	case "label":
		return hasLabel(is.Labels, wanted)
	case "network":
		return slices.Contains(is.Networks, wanted) || len(is.Networks) == 0 && slices.Contains(Predefined, wanted)
	case "volume":
		return slices.Contains(is.Volumes, wanted) || strings.HasPrefix(wanted, "/")
	case "publish":
		number, proto, err := SplitPort(wanted)
		return err != nil || slices.ContainsFunc(is.Ports, func(b sched.Binding) bool { return b.Host == number && b.Proto == proto })
	case "dangling":
		return ParseBool(wanted) != is.Used
	case "driver":
		return wanted == is.Driver
	case "is-task":
		return !ParseBool(wanted)
	}
	return true
}

// hasLabel reports whether one of the labels matches a filter, which is KEY or KEY=VALUE.
func hasLabel(labels map[string]string, wanted string) bool {
	key, value, exact := strings.Cut(wanted, "=")
	is, ok := labels[key]
	return ok && (!exact || is == value)
}

// ParseBool reports whether a flag in a query is true to an engine.
func ParseBool(flag string) bool {
	return !slices.Contains([]string{"", "0", "no", "false", "none"}, strings.ToLower(strings.TrimSpace(flag))) // docker-py sends "False"
}

// Prunes reports whether an engine's prune with these filters removes an object with these labels.
// The object must have all labels of the filter "label", and must not have all of "label!".
func (f Filters) Prunes(labels map[string]string) bool {
	has := func(wanted []string) bool {
		return !slices.ContainsFunc(wanted, func(w string) bool { return !hasLabel(labels, w) })
	}
	return has(f["label"]) && (len(f["label!"]) == 0 || !has(f["label!"]))
}

// SplitPort reads a port such as "53/udp". Without a protocol it is a TCP port.
func SplitPort(key string) (number uint16, proto string, err error) {
	text, proto, ok := strings.Cut(key, "/")
	if !ok || proto == "" {
		proto = "tcp"
	}
	n, err := strconv.ParseUint(text, 10, 16)
	if err != nil || n == 0 {
		return 0, "", BadPort(key)
	}
	return uint16(n), strings.ToLower(proto), nil
}

// BadPort returns the error with which engines refuse an invalid port.
func BadPort(text string) error { return fmt.Errorf("invalid port specification: %q", text) }
