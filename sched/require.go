package sched

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Requirement is what one variable of an image or a container requires of each of its GPUs. See
// [ReadRequirements].
type Requirement struct {
	// Variable is the variable's name, such as NVIDIA_REQUIRE_CUDA, or the words for a clue, such as "its PyTorch".
	Variable string
	// Terms are alternatives, separated by spaces. Each has conditions, separated by commas, that must all
	// hold: "cuda>=12.4 brand=tesla|quadro,branch=470|535". This is the language of NVIDIA's toolkit with two
	// abbreviations: "|" separates values of which one must be equal, and branch is the first number of
	// the driver's version.
	Terms string
}

// Traits are what a [Requirement] is compared with. An empty one is unknown, and meets every condition.
type Traits struct {
	// Driver is the version of the driver, CUDA the newest version that the driver supports.
	Driver string `json:",omitempty"`
	CUDA   string `json:",omitempty"`
	// Brand is in lower case, such as "geforce". Arch is the compute capability, such as "8.6".
	Brand string `json:",omitempty"`
	Arch  string `json:",omitempty"`
	// Unchecked says that the host's toolkit is set to ignore requirements.
	Unchecked bool `json:",omitempty"`
}

func checkRequirements(list []Requirement) error {
	if len(list) > maxRequirements || slices.ContainsFunc(list, func(q Requirement) bool { return len(q.Terms) > maxTerms || len(q.Variable) > maxWords }) {
		return fmt.Errorf("a container can have at most %d requirements for its GPUs, of %d bytes each", maxRequirements, maxTerms)
	}
	return nil
}

// RunsOn reports whether a GPU with these traits may meet the request's requirements. It is false only
// if that is certain.
func (r *Request) RunsOn(t Traits) bool { return r.unmetOn(t) == nil }

// unmetOn returns the first requirement that a GPU with these traits certainly does not meet, or nil.
func (r *Request) unmetOn(t Traits) *Requirement {
	if t.Unchecked || len(r.Requires) == 0 {
		return nil
	}
	older := t // as older toolkits see the GPU
	switch t.Brand {
	case "", "quadro", "tesla", "nvs", "grid", "geforce", "titan":
	default:
		older.Brand = "unknown"
	}
	for i := range r.Requires {
		if terms := r.Requires[i].Terms; !t.meet(terms) && !older.meet(terms) {
			return &r.Requires[i]
		}
	}
	return nil
}

// meet reports whether one of the alternatives may hold.
func (t *Traits) meet(terms string) bool {
alternatives:
	for alternative := range strings.SplitSeq(terms, " ") {
		for condition := range strings.SplitSeq(alternative, ",") {
			if !t.allow(condition) {
				continue alternatives
			}
		}
		return true
	}
	return false
}

// cutCondition splits a condition such as "cuda>=12.4" into its three parts.
func cutCondition(condition string) (key, operator, value string) {
	rest := strings.TrimLeft(condition, "abcdefghijklmnopqrstuvwxyz")
	value = strings.TrimLeft(rest, "<>=!")
	return condition[:len(condition)-len(rest)], rest[:len(rest)-len(value)], value
}

// allow reports whether a condition may hold.
func (t *Traits) allow(condition string) bool {
	key, operator, values := cutCondition(condition)
	has := ""
	switch key {
	case "cuda":
		has = t.CUDA
	case "driver":
		has = t.Driver
	case "branch":
		has, _, _ = strings.Cut(t.Driver, ".")
	case "arch":
		has = t.Arch
	case "brand":
		has = t.Brand
	}
	if has == "" || key != "brand" && strings.Trim(has, "0123456789.") != "" {
		return true
	}
	for value := range strings.SplitSeq(values, "|") {
		order := strings.Compare(has, value)
		if key != "brand" {
			order = compareVersions(has, value)
		}
		switch {
		case order == 0 && operator != "!=" && strings.HasSuffix(operator, "="),
			order != 0 && operator == "!=",
			order < 0 && strings.HasPrefix(operator, "<"),
			order > 0 && strings.HasPrefix(operator, ">"):
			return true
		}
	}
	return false
}

// compareVersions compares number by number. Missing numbers count as 0.
func compareVersions(a, b string) int {
	for a != "" || b != "" {
		var x, y string
		x, a, _ = strings.Cut(a, ".")
		y, b, _ = strings.Cut(b, ".")
		x, y = strings.TrimLeft(x, "0"), strings.TrimLeft(y, "0")
		if order := cmp.Or(cmp.Compare(len(x), len(y)), strings.Compare(x, y)); order != 0 {
			return order
		}
	}
	return 0
}

// unsuitedGPUs returns the indices of the host's GPUs that cannot run the request's image.
func (h *Host) unsuitedGPUs(r *Request) (gpus []int) {
	if len(r.Requires) == 0 {
		return nil
	}
	runs := true
	for i := range h.GPUs {
		if t := h.GPUs[i].Traits; i == 0 || t != h.GPUs[i-1].Traits {
			runs = r.RunsOn(t)
		}
		if !runs {
			gpus = append(gpus, i)
		}
	}
	return gpus
}

// closing returns the host as if these GPUs were unavailable.
func (h *Host) closing(gpus []int) *Host {
	if len(gpus) == 0 {
		return h
	}
	rest := *h
	rest.GPUs = slices.Clone(h.GPUs)
	for _, i := range gpus {
		rest.GPUs[i].Unavailable = Unavailability{Fault: GPUBlocked, Why: unsuitedWords}
	}
	return &rest
}

// fitSuitedGPUs is fitGPUs with only those GPUs that can run the request's image.
func fitSuitedGPUs(h *Host, r *Request) (Shortage, bool) {
	unsuited := h.unsuitedGPUs(r)
	shortage, ok := fitGPUs(h.closing(unsuited), r)
	if ok || len(unsuited) == 0 || shortage.Kind == TooSmall {
		return shortage, ok
	}
	empty := Host{GPUs: slices.Clone(h.GPUs)}
	for i := range empty.GPUs {
		empty.GPUs[i].Unavailable, empty.GPUs[i].Reserved = Unavailability{}, 0
	}
	if _, later := fitGPUs(empty.closing(unsuited), r); later {
		return shortage, false
	}
	wanted := slices.IndexFunc(unsuited, func(i int) bool {
		return slices.ContainsFunc(r.GPUs, func(w GPURequest) bool { return w.takes(&h.GPUs[i]) })
	})
	return r.describeUnsuited(&h.GPUs[unsuited[max(0, wanted)]], len(unsuited) < len(h.GPUs)), false
}

// Unsuited reports whether the host would have the request's GPUs if it were not for the requirements, and
// then returns that lack. Nothing else about the host matters.
func (h *Host) Unsuited(r *Request) (Shortage, bool) {
	shortage, ok := fitSuitedGPUs(h, r)
	shortage.Host = h.Name
	return shortage, !ok && shortage.Kind == Unsuited
}
