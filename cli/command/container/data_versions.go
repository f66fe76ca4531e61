package container

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"sync"

	"ddocker/cli/command"
	"ddocker/cli/console"
	"ddocker/protocol"
)

// maxVersionLines bounds the lines about versions for a sweep, whose members may all have their own datasets.
const maxVersionLines = protocol.MaxDataMounts

// VersionTeller says which versions of datasets the cluster has chosen, and warns of later ones. It prints each line once, and
// is safe for concurrent use.
type VersionTeller struct {
	// Quiet leaves out all but the warnings.
	Quiet bool

	mu           sync.Mutex
	used, warned []string
}

// Tell prints what is new in the headers of the answer to a create.
func (t *VersionTeller) Tell(a *command.App, h http.Header) {
	t.mu.Lock()
	defer t.mu.Unlock()

	if label, err := url.PathUnescape(h.Get(protocol.HeaderChosenData)); err == nil && !t.Quiet {
		t.tellMounts(a, label)
	}
	for _, warning := range listDataWarnings(h) {
		if line := takeLine(&t.warned, warning, `further datasets are not the latest: see "ddocker dataset ls"`); line != "" {
			a.Warn(console.OneLine(line))
		}
	}
}

// tellMounts prints the new mounts of a [protocol.LabelData].
func (t *VersionTeller) tellMounts(a *command.App, label string) {
	mounts, _ := protocol.ParseDataLabel(label) // the agent has written it
	for _, m := range mounts {
		line := fmt.Sprintf("Using dataset %s at %s.", m.Ref, m.Target)
		if m.Scratch {
			line = fmt.Sprintf("Using dataset %s at %s, with a scratch layer.", m.Ref, m.Target)
		}
		if line = takeLine(&t.used, line, `Using further datasets: "ddocker jobs NAME" lists them.`); line != "" {
			fmt.Fprintln(a.Stderr, console.OneLine(line))
		}
	}
}

// takeLine notes a line as said, and returns what to print for it, or "". Rest stands for all lines beyond maxVersionLines.
func takeLine(said *[]string, line, rest string) string {
	if len(*said) > maxVersionLines || slices.Contains(*said, line) {
		return ""
	}

	*said = append(*said, line)
	if len(*said) > maxVersionLines {
		return rest
	}
	return line
}

// listDataWarnings returns those warnings of a create that a [VersionTeller] prints.
func listDataWarnings(h http.Header) (warnings []string) {
	for _, escaped := range h.Values(protocol.HeaderDataWarning) {
		if warning, err := url.PathUnescape(escaped); err == nil {
			warnings = append(warnings, warning)
		}
	}
	return warnings
}

// withoutDataWarnings returns the other warnings of a create.
func withoutDataWarnings(warnings []string, h http.Header) []string {
	told := listDataWarnings(h)
	return slices.DeleteFunc(slices.Clone(warnings), func(warning string) bool { return slices.Contains(told, warning) })
}
