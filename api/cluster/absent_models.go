package cluster

import (
	"fmt"
	"slices"
	"strings"

	"ddocker/consensus/ledger"
	"ddocker/sched"
	"ddocker/settings"
)

// maxAbsent is how many absent models are named.
const maxAbsent = 10

// gpuModels returns the models of the GPUs of all hosts, sorted, each once.
func gpuModels(l *ledger.Ledger) (models []string) {
	for _, n := range l.Nodes() {
		for _, gpu := range n.Capacity.GPUs {
			models = append(models, gpu.Model)
		}
	}
	slices.Sort(models)
	return slices.Compact(models)
}

// absentModels returns a warning for each GPU model that a type asks for and that is none of present. That
// is no mistake: its host may join later.
func absentModels(types []settings.Type, present []string) (warnings []string) {
	instead := "the cluster has no GPUs"
	if len(present) > 0 {
		instead = "the cluster has " + strings.Join(present, ", ")
	}
	seen := map[string]bool{}
	for _, t := range types {
		for _, model := range t.GPUs {
			if seen[model] || model == "" {
				continue
			}
			seen[model] = true
			wanted := sched.PlainModel(model)
			if slices.ContainsFunc(present, func(has string) bool { return sched.SameModel(has, wanted) }) {
				continue
			}
			if len(warnings) == maxAbsent {
				return append(warnings, "more types ask for GPUs that no host has")
			}
			warnings = append(warnings, fmt.Sprintf("type %q asks for the GPU model %q, which no host has, "+
				"so containers of this type cannot be created until such a host joins: %s", t.Name, model, instead))
		}
	}
	return warnings
}
