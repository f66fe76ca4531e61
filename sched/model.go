package sched

import (
	"regexp"
	"strings"
)

// SameModel reports whether a GPU of a model satisfies a request for the model want. It compares word
// by word, split at spaces and dashes, and ignores case. The words of the request must appear in the
// GPU's name in the same order. The request may leave out words that are decoration, such as the
// vendor, the brand, the form of the GPU and its memory: "A100" accepts "NVIDIA A100-SXM4-80GB",
// but "RTX 3090" does not accept "GeForce RTX 3090 Ti". The word NVIDIA never matters because old
// drivers say "TITAN Xp" and new ones "NVIDIA TITAN Xp". An empty request accepts every GPU.
func SameModel(model, want string) bool {
	if want == "" {
		return true
	}
	// Quick check: most requests are the end of the GPU's name.
	if head := len(model) - len(want); head > 0 && divides(model[head-1]) && strings.EqualFold(model[head:], want) {
		for word, rest := modelWord(model[:head]); ; word, rest = modelWord(rest) {
			if word == "" {
				return true
			}
			if !decoration(word) {
				break
			}
		}
	}
	request, want := requestedWord(want)
	for {
		word, rest := modelWord(model)
		switch {
		case word == "":
			return request == ""
		case request != "" && strings.EqualFold(word, request):
			request, want = requestedWord(want)
		case !decoration(word):
			return false
		}
		model = rest
	}
}

// requestedWord returns the first word of a request that is not the vendor, and the rest.
func requestedWord(s string) (word, rest string) {
	word, rest = modelWord(s)
	for isVendor(word) {
		word, rest = modelWord(rest)
	}
	return word, rest
}

// modelWord returns the first word of a model's name, and the rest.
func modelWord(s string) (word, rest string) {
	from := 0
	for from < len(s) && divides(s[from]) {
		from++
	}
	to := from
	for to < len(s) && !divides(s[to]) {
		to++
	}
	return s[from:to], s[to:]
}

func divides(c byte) bool { return c == ' ' || c == '-' }

func isVendor(word string) bool { return len(word) == 6 && strings.EqualFold(word, "nvidia") }

// decoration reports whether a request may leave out the word: the vendor, its brand, the form of the
// GPU, the kind and the size of its memory.
func decoration(word string) bool {
	switch len(word) {
	case 3:
		if strings.EqualFold(word, "nvl") {
			return true
		}
	case 4:
		if strings.EqualFold(word, "pcie") {
			return true
		}
	case 5:
		if strings.EqualFold(word, "tesla") {
			return true
		}
	case 6:
		if isVendor(word) || strings.EqualFold(word, "quadro") {
			return true
		}
	case 7:
		if strings.EqualFold(word, "geforce") {
			return true
		}
	}
	return numbered(word, "sxm", "") || numbered(word, "hbm", "e") || word[0] <= '9' && numbered(word, "", "gb")
}

// numbered reports whether the word consists of prefix, digits and suffix, in any case. A prefix
// alone is enough. A suffix of one letter may be missing.
func numbered(word, prefix, suffix string) bool {
	if len(word) < len(prefix) || !strings.EqualFold(word[:len(prefix)], prefix) {
		return false
	}
	word = word[len(prefix):]
	digits := 0
	for digits < len(word) && '0' <= word[digits] && word[digits] <= '9' {
		digits++
	}
	if digits == 0 {
		return prefix != "" && word == ""
	}
	return strings.EqualFold(word[digits:], suffix) || len(suffix) == 1 && digits == len(word)
}

// namesMIG reports whether the name of a model contains the word MIG.
func namesMIG(model string) bool {
	for word, rest := modelWord(model); word != ""; word, rest = modelWord(rest) {
		if strings.EqualFold(word, "mig") {
			return true
		}
	}
	return false
}

// parent returns the model of the GPU that a MIG device is cut from.
func parent(model string) string {
	gpu, _, _ := strings.Cut(model, " MIG ")
	return gpu
}

// takes reports whether the GPU satisfies the request.
func (w *GPURequest) takes(g *GPU) bool {
	return w.matchesGPU(g) && (w.Share == 0 || w.Share <= g.Shareable()) && w.matchesModel(g)
}

// matchesGPU reports whether the GPU has the UUID, the index and the memory that the request asks
// for.
func (w *GPURequest) matchesGPU(g *GPU) bool {
	return (w.UUID == "" || w.UUID == g.UUID) && (w.Index == "" || w.Index == g.Index) && g.HasSize(w.Memory)
}

// HasSize reports whether the GPU satisfies a request for a GPU of at least this many bytes.
func (g *GPU) HasSize(bytes int64) bool { return bytes <= max(g.Memory, g.Nominal) }

// matchesModel reports whether the GPU has the model and the profile that the request asks for. A MIG
// device only matches a request that asks for one: by profile, UUID or index, or by a model that
// contains the word MIG.
func (w *GPURequest) matchesModel(g *GPU) bool {
	switch {
	case w.Profile != "":
		return strings.EqualFold(w.Profile, g.Profile) && (SameModel(parent(g.Model), w.Model) || SameModel(g.Model, w.Model))
	case g.Profile != "" && w.UUID == "" && w.Index == "" && !namesMIG(w.Model):
		return false
	}
	return SameModel(g.Model, w.Model)
}

// words describes the GPUs that the request is for, such as "TITAN Xp of 12 GiB or more".
func (w *GPURequest) words() string {
	if w.UUID != "" && w.Model == "" && w.Memory == 0 && w.Profile == "" && w.Index == "" {
		return w.UUID
	}
	words := w.Model
	if w.Profile != "" {
		words = strings.TrimSpace(words + " MIG " + w.Profile)
	}
	if words == "" {
		words = "GPU"
	}
	if w.Memory > 0 {
		words += " of " + Bytes(w.Memory) + " or more"
	}
	if w.Index != "" {
		words += " " + w.Index
	}
	if w.UUID != "" {
		words += " " + w.UUID
	}
	return words
}

// single reports whether at most one GPU of a host can satisfy the request. Such a request is described
// without a number.
func (w *GPURequest) single() bool { return w.UUID != "" || w.Index != "" }

// alike reports whether both requests ask for the same, even if the model is written differently.
func (w GPURequest) alike(v GPURequest) bool {
	if w.Model != "" && v.Model != "" && SameModel(v.Model, w.Model) && SameModel(w.Model, v.Model) {
		v.Model = w.Model
	}
	return w == v
}

// runTogether matches a series, its number and an optional suffix that are written without spaces.
var runTogether = regexp.MustCompile(`([A-Za-z]{3})([0-9]{3,})([A-Za-z]{2})?`)

// PlainModel returns the name of a model with the spaces that drivers use. Users copy names with
// other kinds of spaces, or leave them out: "RTX3090Ti" becomes "RTX 3090 Ti".
func PlainModel(typed string) string {
	return strings.Join(strings.Fields(runTogether.ReplaceAllString(typed, "$1 $2 $3")), " ")
}
