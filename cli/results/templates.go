package results

import (
	"slices"
	"strings"
)

// A record has a member's settings with its swept values filled in. These functions find where the values went, so that
// "--out runs/{seed}" neither gets a column nor keeps seeds from being folded.

// joinValue reports whether a setting is the swept value of the same name, as with "--lr {lr}". The rows of jobs that do not sweep
// it then get their setting as that value.
func joinValue(rows []*Row, k Key, values []Key) bool {
	plain := func(name string) string { return strings.ToLower(strings.ReplaceAll(name, "-", "_")) }
	at := slices.IndexFunc(values, func(value Key) bool { return plain(value.Name) == plain(k.Name) })
	if at < 0 || k.Kind == Setup {
		return false
	}

	contradicts := func(r *Row) bool {
		value, has := r.cells[values[at]]
		return has && value != r.cells[k]
	}
	if slices.ContainsFunc(rows, contradicts) {
		return false
	}

	for _, r := range rows {
		if cell, has := r.cells[k]; has {
			r.cells[values[at]] = cell
		}
	}
	return true
}

// repeatsValues reports whether one template gives the setting of all rows.
func repeatsValues(rows []*Row, k Key, values []Key) bool {
	cells := listRaw(rows, k)
	if _, exists := findTemplate(cells, rows, values); exists || k.Kind != Input {
		return exists
	}

	// A swept name of a dataset has got its version from the cluster, which says nothing more if each name has only one.
	names := slices.Clone(cells)
	for i, cell := range cells {
		names[i], _, _ = strings.Cut(cell, "@")
	}
	_, exists := findTemplate(names, rows, values)
	return exists && len(listDistinct(names)) == len(listDistinct(cells))
}

// setTemplates gives each row the template of its job's setting, if there is one.
func setTemplates(rows []*Row, k Key, values []Key) {
	byJob := map[string][]*Row{}
	for _, r := range rows {
		byJob[r.Job.Name] = append(byJob[r.Job.Name], r)
	}

	for _, ofJob := range byJob {
		if template, exists := findTemplate(listRaw(ofJob, k), ofJob, values); exists {
			for _, r := range ofJob {
				r.templates[k] = template
			}
		}
	}
}

func listRaw(rows []*Row, k Key) (cells []string) {
	for _, r := range rows {
		cells = append(cells, r.cells[k])
	}
	return cells
}

// findTemplate returns a text that becomes each row's own when its values take the place of {name}. A value that is the same in
// all rows cannot be told from other text.
func findTemplate(texts []string, rows []*Row, values []Key) (template string, exists bool) {
	left := slices.Clone(texts)
	values = slices.DeleteFunc(slices.Clone(values), func(k Key) bool { return !varies(rows, k) })

	// measure returns how many bytes a value explains at the start of all texts.
	measure := func(k Key) (bytes int) {
		for i, r := range rows {
			if !strings.HasPrefix(left[i], r.cells[k]) {
				return 0
			}
			bytes += len(r.cells[k])
		}
		return bytes
	}

	var found strings.Builder
	for slices.ContainsFunc(left, func(text string) bool { return text != left[0] }) {
		longest, most := Key{}, 0
		for _, k := range values {
			if bytes := measure(k); bytes > most {
				longest, most = k, bytes
			}
		}
		if most > 0 {
			found.WriteString("{" + longest.Name + "}")
			for i, r := range rows {
				left[i] = left[i][len(r.cells[longest]):]
			}
			continue
		}

		if slices.ContainsFunc(left, func(text string) bool { return text == "" || text[0] != left[0][0] }) {
			return "", false
		}
		found.WriteByte(left[0][0])
		for i := range left {
			left[i] = left[i][1:]
		}
	}
	return found.String() + left[0], true
}
