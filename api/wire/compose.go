package wire

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
)

// Compose takes every container with its labels for a part of its project, and removes those that are too many. So clients
// do not see these labels on a container whose successor has them too.

func isOfCompose(label string) bool { return strings.HasPrefix(label, "com.docker.compose.") }

// NamesCompose reports whether the filters select by one of compose's labels.
func (f Filters) NamesCompose() bool { return slices.ContainsFunc(f["label"], isOfCompose) }

// WithoutCompose returns labels, a JSON object, without those of compose.
func WithoutCompose(labels []byte) []byte {
	var all map[string]string
	json.Unmarshal(labels, &all) // none, if it fails
	maps.DeleteFunc(all, func(label, _ string) bool { return isOfCompose(label) })
	return Raw(all)
}
