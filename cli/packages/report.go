package packages

import (
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

const (
	// maxVersions bounds the list of versions, in bytes, so that it fits into a job's record. That is about a thousand packages.
	maxVersions = 20 << 10
	// maxReads bounds [Facts.Reads], so that the facts fit into a variable.
	maxReads = 1000
	// maxUpdates bounds the layers that updates add to an environment.
	maxUpdates = 16
)

// installed matches a line with a version that [Spec.Command] prints.
var installed = regexp.MustCompile(`(?m)^([\w.-]+)==([\w.+!@-]+)$`)

// ListVersions turns the output of [Spec.Command] into the value of [protocol.VariablePackages]. Of two versions of a package the
// first counts, which Python imports.
func ListVersions(output string) (list string, isComplete bool) {
	versions := map[string]string{}
	for _, found := range slices.Backward(installed.FindAllStringSubmatch(output, -1)) {
		versions[normalize(found[1])] = found[2]
	}

	var text strings.Builder
	for _, name := range slices.Sorted(maps.Keys(versions)) {
		entry := name + "==" + versions[name] + " "
		if text.Len()+len(entry) > maxVersions {
			return strings.TrimSpace(text.String()), false
		}
		text.WriteString(entry)
	}
	return strings.TrimSpace(text.String()), true
}

// Facts are what only the installation can tell of an environment.
type Facts struct {
	// Reads are the variables that the build files of its source packages name. If they are too many, it is "*".
	Reads []string `json:",omitempty"`
	// CPUBuilds are the packages of which conda would have chosen another build with a newer driver.
	CPUBuilds []string `json:",omitempty"`
	// Sizes has the bytes of the installation, and then of each update. It is empty for an environment without Python.
	Sizes []int64 `json:",omitempty"`
}

// After returns the facts after [Spec.Command] has printed the output in an environment with these facts.
func (f Facts) After(output string) Facts {
	next := Facts{Reads: slices.Concat(f.Reads, listReported(output, "reads")), CPUBuilds: listReported(output, "cpu"), Sizes: slices.Clone(f.Sizes)}
	if next.Reads = slices.Compact(slices.Sorted(slices.Values(next.Reads))); len(next.Reads) > maxReads {
		next.Reads = []string{"*"}
	}
	for _, text := range listReported(output, "size") {
		size, _ := strconv.ParseInt(text, 10, 64) // the script prints a number
		next.Sizes = append(next.Sizes, size)
	}
	return next
}

// TakesUpdate reports whether the chain of layers may grow. What an update replaces stays on the disks, below it.
func (f Facts) TakesUpdate() bool {
	if len(f.Sizes) == 0 || len(f.Sizes) > maxUpdates {
		return false
	}

	var added int64
	for _, size := range f.Sizes[1:] {
		added += size
	}
	return added < f.Sizes[0]
}

// FindDifference returns why an update has given up, if it has because a new installation might give something else.
func FindDifference(output string) string { return strings.Join(listReported(output, "differs"), "; ") }

// listReported returns the rest of the lines that begin with a word.
func listReported(output, word string) (found []string) {
	for line := range strings.Lines(output) {
		if rest, isMeant := strings.CutPrefix(line, word+" "); isMeant {
			found = append(found, strings.TrimSpace(rest))
		}
	}
	return found
}
