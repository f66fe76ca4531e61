package engine

import (
	"slices"
	"strings"
	"time"
	"unicode"

	"ddocker/protocol"
)

// SecretNames returns the names in the value of types.LabelSecrets.
func SecretNames(label string) []string {
	return strings.FieldsFunc(label, func(r rune) bool { return r == ',' || unicode.IsSpace(r) })
}

// MaxSecrets is the most names in types.LabelSecrets.
const MaxSecrets = 256

// LabelEmptied has the time at which a container was recreated without the secrets of a former owner.
const LabelEmptied = "ddocker.secrets.emptied"

// Secrets is the part of a container's configuration that says which secrets it has, and whose. They are those of the user in
// [protocol.LabelOwner], which an engine never changes.
type Secrets struct {
	Env    []string
	Labels map[string]string
}

// AreForeignTo reports whether the container has secrets that its present owner has not given to it. It cannot tell that of a
// container that was given away and recreated before level 36, whose label names the new owner.
func (s Secrets) AreForeignTo(owner string) bool {
	return owner != "" && owner != s.Labels[protocol.LabelOwner] && !slices.Equal(s.Env, s.Replace(""))
}

// Names returns the names of the user's secrets. A job's own key is none: its members need it for each other, whoever owns them.
func (s Secrets) Names() []string {
	return slices.DeleteFunc(SecretNames(s.Labels[protocol.LabelSecrets]), func(name string) bool { return name == protocol.VariableKey })
}

// Replace returns the variables with another value for each secret, and for each variable that contains one.
func (s Secrets) Replace(with string) []string {
	names := s.Names()
	var values []string
	for _, variable := range s.Env {
		if name, value, _ := strings.Cut(variable, "="); slices.Contains(names, name) && len(value) >= protocol.ShortestSecret {
			values = append(values, value)
		}
	}

	env := slices.Clone(s.Env)
	for i, variable := range env {
		name, value, _ := strings.Cut(variable, "=")
		hasSecret := slices.Contains(names, name) || slices.ContainsFunc(values, func(secret string) bool { return strings.Contains(value, secret) })
		if hasSecret && value != "" {
			env[i] = name + "=" + with
		}
	}
	return env
}

// Emptied returns the time in [LabelEmptied], or zero.
func (s Secrets) Emptied() time.Time {
	at, _ := time.Parse(time.RFC3339Nano, s.Labels[LabelEmptied]) // most containers lack the label
	return at
}
