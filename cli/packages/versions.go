package packages

import (
	"maps"
	"regexp"
	"slices"
	"strings"
)

// maxVersions bounds the list of versions, in bytes, so that it fits into a job's record. That is about a thousand packages.
const maxVersions = 20 << 10

// installed matches a line that [Spec.Command] prints.
var installed = regexp.MustCompile(`(?m)^([\w.-]+)==([\w.+!-]+)$`)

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
