package sched

import (
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Variables of a container's environment that NVIDIA's container toolkit reads.
const (
	requirePrefix  = "NVIDIA_REQUIRE_"
	requireCUDA    = requirePrefix + "CUDA"
	requireJetpack = requirePrefix + "JETPACK" // it and those that begin like it are no requirements
	disableRequire = "NVIDIA_DISABLE_REQUIRE"
	legacyCUDA     = "CUDA_VERSION" // stands for requireCUDA in images that are older than that
)

const libraryPath = "LD_LIBRARY_PATH"

// Limits of requirements, in bytes and per request. NVIDIA's longest has 4 KB, and 300 bytes as Terms.
const (
	maxRequireText  = 32 << 10
	maxTerms        = 1024
	maxRequirements = 8
)

var (
	requireName = regexp.MustCompile(`^` + requirePrefix + `\w{0,48}$`)
	// condition matches what the toolkit can compare, in lower case.
	condition     = regexp.MustCompile(`^((cuda|driver|arch)(=|!=|<|<=|>|>=)\d{1,9}(\.\d{1,9}){0,3}|brand!?=[a-z0-9]{1,32})$`)
	legacyVersion = regexp.MustCompile(`^v?(\d+(\.\d+)?)(\.\d+([-+].+)?)?$`)
)

// ReadRequirements returns what an environment requires of GPUs, as NVIDIA's container toolkit reads it.
// Later variables override earlier ones, and a name without a value unsets its variable. It leaves out
// what it does not understand and what is beyond the limits, so the variables never ask for more than they do
// of the toolkit. To that it adds what the clues say of the image.
func ReadRequirements(env []string, clues Clues) (list []Requirement) {
	if DisablesRequirements(env) {
		return nil
	}

	values := readVariables(env)
	add := func(name, text string) {
		if terms := compactTerms(text); terms != "" && len(list) < maxRequirements {
			list = append(list, Requirement{name, terms})
		}
	}
	if version := legacyVersion.FindStringSubmatch(values[legacyCUDA]); version != nil && values[requireCUDA] == "" {
		add(legacyCUDA, "cuda>="+version[1])
	}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if requireName.MatchString(name) && !strings.HasPrefix(name, requireJetpack) {
			add(name, values[name])
		}
	}
	return clues.require(list, values)
}

// DisablesRequirements reports whether an environment turns all requirements off.
func DisablesRequirements(env []string) bool {
	isDisabled, _ := strconv.ParseBool(readVariables(env)[disableRequire])
	return isDisabled
}

func readVariables(env []string) map[string]string {
	values := map[string]string{}
	for _, variable := range env {
		name, value, _ := strings.Cut(variable, "=")
		values[name] = value
	}
	return values
}

// compactTerms returns the value of a variable in the form of Requirement.Terms, or "" if it cannot.
func compactTerms(text string) string {
	if len(text) > maxRequireText {
		return ""
	}
	var alternatives [][]string
	for _, alternative := range strings.FieldsFunc(strings.ToLower(text), func(r rune) bool { return r == ' ' }) {
		conditions := strings.FieldsFunc(alternative, func(r rune) bool { return r == ',' })
		if len(conditions) == 0 || slices.ContainsFunc(conditions, func(c string) bool { return !condition.MatchString(c) }) {
			return ""
		}
		alternatives = append(alternatives, foldBranches(conditions))
	}
	var words []string
	for _, conditions := range mergeAlternatives(mergeAlternatives(alternatives, "brand="), "branch=") {
		words = append(words, strings.Join(conditions, ","))
	}
	if terms := strings.Join(words, " "); len(terms) <= maxTerms {
		return terms
	}
	return ""
}

// foldBranches replaces each pair such as "driver>=535", "driver<536" with "branch=535".
func foldBranches(conditions []string) (folded []string) {
	for i := 0; i < len(conditions); i++ {
		c := conditions[i]
		if from, err := strconv.Atoi(strings.TrimPrefix(c, "driver>=")); err == nil && i+1 < len(conditions) && conditions[i+1] == "driver<"+strconv.Itoa(from+1) {
			c = "branch=" + strconv.Itoa(from)
			i++
		}
		folded = append(folded, c)
	}
	return folded
}

// mergeAlternatives makes one of those that differ only in the value of their first condition with the prefix.
func mergeAlternatives(alternatives [][]string, prefix string) (merged [][]string) {
	byRest := map[string][]string{}
	for _, conditions := range alternatives {
		at := slices.IndexFunc(conditions, func(c string) bool { return strings.HasPrefix(c, prefix) })
		if at < 0 {
			merged = append(merged, conditions)
			continue
		}
		rest := strings.Join(conditions[:at], ",") + " " + strings.Join(conditions[at+1:], ",")
		first, value := byRest[rest], conditions[at][len(prefix):]
		if first == nil {
			byRest[rest], merged = conditions, append(merged, conditions)
		} else if len(first[at]) <= maxTerms && !slices.Contains(strings.Split(first[at][len(prefix):], "|"), value) { // what is longer is dropped anyway
			first[at] += "|" + value
		}
	}
	return merged
}
