package batch

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"ddocker/protocol"
	"ddocker/protocol/textfile"
)

// MaxRunsFile is the size of the largest file of runs, in bytes.
const MaxRunsFile = 4 << 20

// maxColumns is how many values fit into a run.
const maxColumns = protocol.MaxValues / len("a=1 ")

// row is a run as its file has it, or the names of the columns.
type row struct {
	line  int
	cells []string
}

var (
	// workbook matches the start of the files that spreadsheets save for themselves.
	workbook = [][]byte{[]byte("PK\x03\x04"), []byte("\xd0\xcf\x11\xe0")}
	// wordMarks removes what may stand between the words of a name.
	wordMarks = strings.NewReplacer(" ", "", "_", "", "-", "")
	// jsonStart matches a file with JSON objects, also after comments, so that these are refused by their name.
	jsonStart = regexp.MustCompile(`^(\s*(#|//).*\n)*[\s\[]*\{\s*["'}]`)
)

// ReadRuns returns a point for each row of a CSV file, or for each object of a file with JSON lines. Wanted has the
// names that the command uses. A column gets such a name if only its case, spaces or punctuation differ.
func ReadRuns(file []byte, wanted []string) (runs []Point, warnings []string, err error) {
	if len(file) > MaxRunsFile {
		return nil, nil, fmt.Errorf("the file is larger than %d MB, which is more than %d runs can have", MaxRunsFile>>20, protocol.MaxMembers)
	}
	if slices.ContainsFunc(workbook, func(start []byte) bool { return bytes.HasPrefix(file, start) }) {
		return nil, nil, errors.New(`the file is a workbook: save its sheet as "CSV UTF-8"`)
	}
	text, err := textfile.Decode(file)
	if err != nil {
		return nil, nil, err
	}
	// In a table with one column, the end of a code block would be a run.
	if at := strings.Index("\n"+text, "\n```"); at >= 0 {
		return nil, nil, fmt.Errorf("line %d begins with ```, as in Markdown: remove such lines", 1+strings.Count(text[:at], "\n"))
	}

	var rows []row
	isJSON := jsonStart.MatchString(text)
	if isJSON {
		rows, err = readObjects(text)
	} else {
		rows, warnings, err = readTable(text, wanted)
	}
	switch {
	case err != nil:
		return nil, nil, err
	case len(rows) < 2:
		return nil, nil, errors.New("the file has no runs: write a line with names, such as lr,seed, and then a line for each run")
	case len(rows)-1 > protocol.MaxMembers:
		return nil, nil, errTooMany
	}
	names, err := nameColumns(rows[0], wanted)
	if err != nil {
		return nil, nil, err
	}
	for _, r := range rows[1:] {
		if at := slices.IndexFunc(r.cells, hasNUL); at >= 0 {
			return nil, nil, fmt.Errorf("line %d: the value of %s has a NUL character, which no argument or variable can have: remove it", r.line, names[at])
		}
		if at := slices.IndexFunc(r.cells, hasControl); at >= 0 && !isJSON { // in a table, it mostly comes from a stray quote
			return nil, nil, fmt.Errorf("line %d: the value of %s has a line break, a tab or another control character: remove it, or list the runs as JSON lines", r.line, names[at])
		}
		runs = append(runs, Point{len(runs) + 1, names, r.cells})
	}
	if at := slices.IndexFunc(runs[0].Values, isNested); at >= 0 && len(runs) == 1 { // as pandas writes JSON by default, or a grid
		warnings = append(warnings, fmt.Sprintf("the file has a single run, with %.60s as one value of %s: for several runs, write a line for each", runs[0].Values[at], names[at]))
	}
	return runs, warnings, nil
}

func isNested(value string) bool {
	return strings.HasPrefix(value, "[") || strings.HasPrefix(value, "{")
}

func hasNUL(value string) bool { return strings.ContainsRune(value, 0) }

func hasControl(value string) bool { return strings.ContainsFunc(value, unicode.IsControl) }

// nameColumns returns the names by which the command knows the columns.
func nameColumns(header row, wanted []string) (names []string, err error) {
	for _, title := range header.cells {
		name := cmp.Or(findWanted(title, wanted), strings.Join(strings.Fields(title), "_"))
		if !valueName.MatchString(name) {
			return nil, fmt.Errorf("line %d: %.60q is not a name for a column: begin the file with names of letters, digits and _.-, such as lr,seed", header.line, title)
		}
		if slices.Contains(names, name) {
			return nil, fmt.Errorf("line %d: two columns are named %s: rename one of them", header.line, name)
		}
		names = append(names, name)
	}
	return names, nil
}

// findWanted returns the wanted name that a column's title means, or "".
func findWanted(title string, wanted []string) string {
	if slices.Contains(wanted, title) {
		return title
	}
	if title == "" || len(title) > protocol.MaxValues {
		return ""
	}
	title = wordMarks.Replace(title)
	for _, name := range wanted {
		if strings.EqualFold(wordMarks.Replace(name), title) {
			return name
		}
	}
	return ""
}
