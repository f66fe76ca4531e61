package images

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/machine/engine/cdi"
	"ddocker/node/host"
	"ddocker/protocol"
)

// NoGPUs is the value of NVIDIA_VISIBLE_DEVICES with which a container sees no GPU.
const NoGPUs = "void"

// IsVisibleDevices reports whether an environment variable is NVIDIA_VISIBLE_DEVICES.
func IsVisibleDevices(variable string) bool { return nameOf(variable) == engine.VisibleDevices }

// nameOf returns the name in NAME=VALUE.
func nameOf(variable string) string {
	name, _, _ := strings.Cut(variable, "=")
	return name
}

// namesGrant reports whether a variable is NVIDIA_VISIBLE_DEVICES with a value that the cluster
// writes.
func namesGrant(variable string) bool {
	value, ok := strings.CutPrefix(variable, engine.VisibleDevices+"=")
	return ok && (value == NoGPUs || strings.HasPrefix(value, "GPU-") || strings.HasPrefix(value, "MIG-"))
}

// secrets are the variables of a container that its owner has marked.
type secrets struct {
	names  map[string]bool
	values []string // those that are not empty
	label  string   // what the engine would give to the new image: each list replaces the one before
}

// marking matches the label in a change of a commit.
var marking = regexp.MustCompile(`(?s)^\s*(?i:LABEL)\s(?:.*\s)?"?` + regexp.QuoteMeta(protocol.LabelSecrets) + `"?=(?:"([^"]*)"|'([^']*)'|(\S*))`)

// findSecrets returns the variables that are marked by the container's label, by that of its image (listed), or
// by the label that the body or the changes of a commit give to the new image.
func findSecrets(made *engine.Origin, listed string, config host.Object, changes []string) (s secrets, err error) {
	var labels map[string]string
	if err := config.Get("Labels", &labels); err != nil {
		return s, err
	}
	lists := []string{listed, made.Secrets}
	if list, ok := labels[protocol.LabelSecrets]; ok {
		lists = append(lists, list)
	}
	for line := range strings.Lines(strings.Join(changes, "\n")) {
		if found := marking.FindStringSubmatch(line); found != nil {
			lists = append(lists, strings.Join(found[1:], ""))
		}
	}
	s.names, s.label = map[string]bool{}, lists[len(lists)-1]
	for _, name := range engine.SecretNames(strings.Join(lists, ",")) {
		s.names[name] = true
	}
	for _, variable := range made.Env {
		if name, value, _ := strings.Cut(variable, "="); s.names[name] && value != "" {
			s.values = append(s.values, value)
		}
	}
	if len(s.values) > engine.MaxSecrets {
		return s, fmt.Errorf("label %s names more than %d variables", protocol.LabelSecrets, engine.MaxSecrets)
	}
	return s, nil
}

// plainList matches a list of names that a change can have without quotes.
var plainList = regexp.MustCompile(`^[\w.,-]+$`)

// completeLabel returns the label with all names, or "" if the new image needs no other or cannot get it.
func (s secrets) completeLabel() string {
	all := slices.Sorted(maps.Keys(s.names))
	has := slices.Compact(slices.Sorted(slices.Values(engine.SecretNames(s.label))))
	if label := strings.Join(all, ","); len(has) < len(all) && plainList.MatchString(label) {
		return label
	}
	return ""
}

// occurIn reports whether a text contains the value of a secret.
func (s secrets) occurIn(text string) bool {
	return slices.ContainsFunc(s.values, func(value string) bool { return len(value) >= protocol.ShortestSecret && strings.Contains(text, value) })
}

// cover reports whether a variable is a secret, or has the value of one in it.
func (s secrets) cover(variable string) bool {
	name, value, _ := strings.Cut(variable, "=")
	return value != "" && (s.names[name] || s.occurIn(value))
}

// commitPlan is what the engine is asked for, so that it makes the image that the cluster wants.
type commitPlan struct {
	body []byte
	// private says that values of the container are left out, and must not be anywhere else in the image.
	private bool
	// marks is the image's protocol.LabelSecrets, if it would otherwise lack names.
	marks string
	// changes is the [image.LabelChanges] of the container's image.
	changes string
}

// planCommit takes out of a commit what belongs to the container alone: its secrets, its submission, the GPUs that it was
// granted, and the variables of its share. With filesOnly, that goes for all of its own variables. From is the environment of the
// container's image, and listed is its protocol.LabelSecrets. An engine cannot take a variable out of an image,
// so a variable gets the value that it has in from, an empty one, or none.
func planCommit(made *engine.Origin, from []string, listed string, body []byte, changes []string, filesOnly bool) (commitPlan, error) {
	var config host.Object
	if len(body) > 0 {
		if err := json.Unmarshal(body, &config); err != nil {
			return commitPlan{}, err
		}
	}
	if config == nil { // the engine would take the container's configuration
		if err := json.Unmarshal(made.Config, &config); err != nil {
			return commitPlan{}, err
		}
	}
	marked, err := findSecrets(made, listed, config, changes)
	if err != nil {
		return commitPlan{}, err
	}
	var env []string
	if err := config.Get("Env", &env); err != nil {
		return commitPlan{}, err
	}
	said, inherited := byName(env), byName(from)
	for _, variable := range made.Env { // the engine would add them in the same way
		if _, ok := said[nameOf(variable)]; !ok {
			env = append(env, variable)
		}
	}
	plan, changed := commitPlan{body: body, private: len(marked.values) > 0, marks: marked.completeLabel()}, false
	for i, variable := range env {
		name := nameOf(variable)
		before := cmp.Or(inherited[name], name+"=")
		forShare := slices.Contains(made.ForShare, variable)
		if forShare || cdi.IsLimitVariable(name) { // an empty value is an error, and engines drop a variable without one
			before = cmp.Or(inherited[name], name)
		}
		switch {
		case marked.cover(variable), name == protocol.VariableSubmission:
			env[i] = name + "="
		case forShare, made.Placement != "" && namesGrant(variable) && slices.Contains(made.Env, variable):
			env[i] = before
		case filesOnly && variable != before:
			env[i], plan.private = before, true
		}
		changed = changed || env[i] != variable
	}
	if slices.ContainsFunc(changes, marked.occurIn) {
		return commitPlan{}, &ledger.Refusal{Code: ledger.Invalid, Message: fmt.Sprintf(
			"a --change contains the value of a variable in the label %s of container %s, which goes into no image: leave that change out", protocol.LabelSecrets, made.Name)}
	}
	if len(made.ForShare) > 0 { // a container of the image may have the same variables from its user
		var labels map[string]string
		if err := config.Get("Labels", &labels); err != nil {
			return commitPlan{}, err
		}
		all := map[string]string{}
		maps.Copy(all, labels)
		all[engine.LabelShareVariables], changed = "", true
		config.Set("Labels", all)
	}
	if changed {
		config.Set("Env", env)
		plan.body, err = json.Marshal(config)
	}
	return plan, err
}

// byName returns the variables by their names.
func byName(env []string) map[string]string {
	variables := make(map[string]string, len(env))
	for _, variable := range env {
		variables[nameOf(variable)] = variable
	}
	return variables
}
