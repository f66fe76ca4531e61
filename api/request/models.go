package request

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"ddocker/sched"
)

// The ledger compares models with [sched.SameModel], whose rule all releases share. Shorter names, such as "3090",
// are completed here, before a request enters the log.

// CompleteModel returns the model of the hosts that the typed name stands for. It returns the name itself if a GPU
// matches that, or if it stands for no model or for several.
func CompleteModel(hosts []*sched.Host, typed string) string {
	if typed == "" {
		return ""
	}
	if found := findModels(listModels(hosts), typed); len(found) == 1 {
		return found[0]
	}
	return typed
}

// AdviseOnModels returns the models to choose from if the request names a model that no host has, or "".
func AdviseOnModels(hosts []*sched.Host, r *sched.Request) string {
	models := listModels(hosts)
	for _, w := range r.GPUs {
		switch found := findModels(models, w.Model); {
		case len(models) == 0 || len(found) == 1:
		case len(found) == 0:
			models = shortenModels(models)
			return fmt.Sprintf("the cluster's GPU models are %s: name one, as in --gpus '1:%s'", strings.Join(models, ", "), models[0]+SpellShare(r))
		default:
			return fmt.Sprintf("%q can mean %s: name one, as in --gpus '1:%s'", w.Model, strings.Join(found, " or "), found[0]+SpellShare(r))
		}
	}
	return ""
}

// listModels returns the names that the drivers give the GPUs, sorted. For a MIG device, its GPU is listed, too.
func listModels(hosts []*sched.Host) []string {
	names := map[string]bool{}
	for _, h := range hosts {
		for i := range h.GPUs {
			gpu, _, _ := strings.Cut(h.GPUs[i].Model, " MIG ")
			names[h.GPUs[i].Model], names[gpu] = true, true
		}
	}
	delete(names, "")
	return slices.Sorted(maps.Keys(names))
}

// shortenModels leaves out vendor and brand, and returns each name once.
func shortenModels(models []string) (short []string) {
	for _, model := range models {
		words := strings.Fields(model)
		for len(words) > 1 && sched.SameModel(model, strings.Join(words[1:], " ")) {
			words = words[1:]
		}
		short = append(short, strings.Join(words, " "))
	}
	slices.Sort(short)
	return slices.Compact(short)
}

// findModels returns the names that the typed one may stand for.
func findModels(models []string, typed string) []string {
	if slices.ContainsFunc(models, func(model string) bool { return sched.SameModel(model, typed) }) {
		return []string{typed}
	}
	squeeze := strings.NewReplacer(" ", "", "-", "").Replace
	var ends, begins []string
	for _, model := range shortenModels(models) {
		words := strings.Fields(model)
		for i := range words {
			if tail := strings.Join(words[i:], " "); sched.SameModel(tail, typed) || strings.EqualFold(squeeze(tail), squeeze(typed)) {
				ends = append(ends, model)
				break
			}
		}
		// "titan" is a family, but "RTX 3090" is another model than "RTX 3090 Ti".
		if strings.HasPrefix(strings.ToLower(model), strings.ToLower(typed)+" ") && !strings.ContainsAny(typed, "0123456789") {
			begins = append(begins, model)
		}
	}
	if len(ends) > 0 {
		return ends
	}
	return begins
}
