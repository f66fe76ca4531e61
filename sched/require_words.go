package sched

import (
	"cmp"
	"slices"
	"strings"
)

// unsuitedWords say why a GPU is left out although the host has others that suit the image.
const unsuitedWords = "not what the image needs"

// describeUnsuited returns the shortage of a host on which GPUs with these traits, which do not meet the request's
// requirements, are needed. Some says that it has other GPUs, too.
func (r *Request) describeUnsuited(t Traits, some bool) Shortage {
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
	return Shortage{Kind: Unsuited, What: unmet.describe(), Why: has, WhyNameless: has}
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

// WayOut says where the request's requirements come from, and what helps on a host that does not meet them.
func (r *Request) WayOut() string {
	var names []string
	for _, q := range r.Requires {
		names = append(names, q.Variable)
	}
	return "the image says so in " + strings.Join(names, " and ") + ": use an image that suits the GPUs, have the driver upgraded, " +
		"or create the container with -e " + disableRequire + "=1 to try anyway"
}

// wayOut returns the request's WayOut as the end of a refusal, or "" if no host is ruled out for the image.
func (m *NoFit) wayOut(shortages []Shortage) string {
	if len(m.Request.Requires) == 0 || !slices.ContainsFunc(shortages, func(l Shortage) bool { return l.Kind == Unsuited }) {
		return ""
	}
	return "; " + m.Request.WayOut()
}
