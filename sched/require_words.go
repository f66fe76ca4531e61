package sched

import (
	"cmp"
	"slices"
	"strings"
)

// unsuitedWords say why a GPU is left out although the host has others that suit the image.
const unsuitedWords = "not what the image needs"

// describeUnsuited returns the shortage of a host on which GPUs like this one, which do not meet the request's
// requirements, are needed. Some says that it has other GPUs, too.
func (r *Request) describeUnsuited(g *GPU, some bool) Shortage {
	t := g.Traits
	unmet := r.unmetOn(t)
	details := []string{"driver " + cmp.Or(t.Driver, "unknown")}
	if t.Brand != "" && strings.Contains(unmet.Terms, "brand") {
		details = append(details, "brand "+t.Brand)
	}
	if t.Arch != "" && strings.Contains(unmet.Terms, "arch") {
		details = append(details, "compute capability "+t.Arch)
	}
	has := "CUDA " + cmp.Or(t.CUDA, "unknown") + " (" + strings.Join(details, ", ") + ")"
	if some {
		has += " on some of its GPUs"
	}
	return Shortage{Kind: Unsuited, What: unmet.describe(), Why: has, WhyNameless: has, Instead: g.findImage()}
}

// describe puts the first alternative into words, such as "CUDA 12.8 or later". In NVIDIA's images the others
// are exceptions for some drivers.
func (q *Requirement) describe() string {
	first, _, _ := strings.Cut(q.Terms, " ")
	var words []string
	for condition := range strings.SplitSeq(first, ",") {
		key, operator, value := cutCondition(condition)
		name := cmp.Or(map[string]string{"cuda": "CUDA", "arch": "compute capability", "branch": "driver"}[key], key)
		before := map[string]string{"!=": "other than ", "<": "before ", ">": "after "}[operator]
		after := map[string]string{">=": " or later", "<=": " or earlier"}[operator]
		words = append(words, name+" "+before+strings.ReplaceAll(value, "|", " or ")+after)
	}
	return strings.Join(words, " and ")
}

// WayOut says where the request's requirements come from, and what helps on the hosts with these shortages.
func (r *Request) WayOut(shortages ...Shortage) string {
	var names []string
	for _, q := range r.Requires {
		names = append(names, q.Variable)
	}

	other := "use an image that suits the GPUs"
	if at := slices.IndexFunc(shortages, func(s Shortage) bool { return s.Instead != "" }); at >= 0 {
		other += ", such as " + shortages[at].Instead
	}
	if slices.Contains(names, inPyTorch) || slices.Contains(names, inPackages) {
		other += ", and install no build for a newer CUDA in it"
	}
	return "the image says so in " + strings.Join(names, " and ") + ": " + other + "; or have the driver upgraded, " +
		"or create the container with -e " + disableRequire + "=1 to try anyway"
}

// wayOut returns the request's WayOut as the end of a refusal, or "" if no host is ruled out for the image.
func (m *NoFit) wayOut(shortages []Shortage) string {
	if len(m.Request.Requires) == 0 || !slices.ContainsFunc(shortages, func(l Shortage) bool { return l.Kind == Unsuited }) {
		return ""
	}
	return "; " + m.Request.WayOut(shortages...)
}
