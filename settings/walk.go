package settings

import (
	"slices"
	"strconv"
	"strings"

	"github.com/tailscale/hujson"
)

// field is a known member of an object, with the function that reads it.
type field struct {
	name string
	read func(cursor)
}

// fields reads an object. An unknown member is a mistake, because its author would rely on a setting that has no effect.
func (c cursor) fields(known ...field) {
	names := namesOf(known)
	if _, ok := c.value.Value.(*hujson.Object); !ok {
		c.mismatch("an object")
		return
	}
	c.named(fieldName, func(name string, at place, v cursor) {
		if i := slices.Index(names, name); i >= 0 {
			known[i].read(v)
			return
		}
		meant := similar(name, names)
		switch {
		case isComment(name):
		case c.path == "" && slices.Contains(retiredFields, name):
			c.reader.warn(at, "this setting is gone, and is ignored: delete it")
		case strings.HasPrefix(fieldName(c.path), "/limits/") && adviseOnDefaults(name) != "":
			c.reader.fail(at, "%s", adviseOnDefaults(name))
		case meant != "":
			c.reader.fail(at, "unknown field (did you mean %s?)", meant)
		default:
			c.reader.fail(at, "unknown field: delete it, or make it a comment (known fields are %s)", strings.Join(names, ", "))
		}
	})
}

// retiredFields are in the files that setup has stored on the hosts before release 2.0.
var retiredFields = []string{"admin_prune", "options_for_run"}

// isComment reports whether a member's name has a form in which people write comments into plain JSON.
func isComment(name string) bool {
	return name == "" || name == "comment" || strings.ContainsAny(name[:1], "_/#$")
}

// fieldName normalizes the name of a field: neither case nor surrounding spaces matter.
func fieldName(name string) string { return strings.ToLower(strings.TrimSpace(name)) }

// members reads an object with arbitrary names.
func (c cursor) members(read func(name string, c cursor)) {
	c.named(func(name string) string { return name }, func(name string, _ place, v cursor) { read(name, v) })
}

// named visits the members of an object in the order of the file. call normalizes their names. A name that appears
// twice is a mistake, because one of its values would be lost. The parameter at of visit is the place of the name.
func (c cursor) named(call func(name string) string, visit func(name string, at place, v cursor)) {
	object, ok := c.value.Value.(*hujson.Object)
	if !ok {
		c.mismatch("an object")
		return
	}

	seen := make(map[string]place, len(object.Members))
	for _, m := range object.Members {
		written := m.Name.Value.(hujson.Literal).String()
		name, path := call(written), c.path+"/"+escape(written)
		at := c.reader.placeOf(m.Name.StartOffset, path)
		if first, isTwice := seen[name]; isTwice && !isComment(name) {
			c.reader.fail(at, "is also in line %d: keep one of the two, or merge them", first.line)
			continue
		}

		seen[name] = at
		visit(name, at, c.reader.cursor(m.Value, path))
	}
}

// elements visits the elements of a list in order.
func (c cursor) elements(visit func(i int, c cursor)) {
	list, ok := c.value.Value.(*hujson.Array)
	if !ok {
		c.mismatch("a list")
		return
	}
	for i, v := range list.Elements {
		visit(i, c.reader.cursor(v, c.path+"/"+strconv.Itoa(i)))
	}
}

// tuple returns the elements of a list that must have exactly n of them. Otherwise it reports a
// mistake with the expected shape, and returns nil.
func (c cursor) tuple(shape string, n int) []cursor {
	list, ok := c.value.Value.(*hujson.Array)
	if !ok || len(list.Elements) != n {
		c.fail("must be %s", shape)
		return nil
	}
	parts := make([]cursor, 0, n)
	c.elements(func(_ int, e cursor) { parts = append(parts, e) })
	return parts
}

// escape escapes a name for a JSON pointer (RFC 6901).
func escape(name string) string {
	if len(name) > maxKey { // each value below it gets a copy
		name = strings.ToValidUTF8(name[:maxKey], "") + "…"
	}
	return strings.ReplaceAll(strings.ReplaceAll(name, "~", "~0"), "/", "~1")
}

// similar returns the known name that was probably meant, or "".
func similar(name string, known []string) string {
	for _, k := range known {
		related := name != "" && (strings.HasPrefix(k, name) || strings.HasPrefix(name, k))
		if related || distance(strings.ToLower(name), k) <= 2 {
			return k
		}
	}
	return ""
}

// suggest returns the name that was probably meant, or the list of all names, as text for an error.
func suggest(name string, known []string) string {
	if meant := similar(name, known); meant != "" {
		return "did you mean " + meant + "?"
	}
	return "known are " + strings.Join(known, ", ")
}

// distance returns the Levenshtein distance: the number of letters to add, remove or change. Names
// that are too different in length get the result 3, which is too far for a typo.
func distance(a, b string) int {
	const far = 3
	if max(len(a)-len(b), len(b)-len(a)) >= far {
		return far
	}
	row := make([]int, 0, 32) // on the stack: known names are shorter
	for j := range len(b) + 1 {
		row = append(row, j)
	}
	for i := range len(a) {
		diagonal := row[0]
		row[0] = i + 1
		for j := range len(b) {
			cost := diagonal
			if a[i] != b[j] {
				cost++
			}
			diagonal = row[j+1]
			row[j+1] = min(cost, row[j]+1, row[j+1]+1)
		}
	}
	return row[len(b)]
}
