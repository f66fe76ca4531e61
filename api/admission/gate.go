package admission

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/settings"
)

// Gate decides what one user may ask for under the settings S.
type Gate struct {
	User     string
	Settings settings.Settings
	// asked is set in a gate that refuses nothing, and collects what a body needs of the settings.
	asked *ledger.Privileges
}

// ListPrivileges returns what the body of a create needs of the settings, whoever sends it.
func ListPrivileges(body map[string]json.RawMessage) (asked ledger.Privileges) {
	g, rules := Gate{asked: &asked}, CreateRules()
	for key, value := range body {
		g.Admit(rules[key], key, value) // a value of the wrong type is refused later
	}
	slices.Sort(asked.Words)
	slices.Sort(asked.Paths)
	return ledger.Privileges{Words: slices.Compact(asked.Words), Paths: slices.Compact(asked.Paths)}
}

// permits reports whether the settings have a word that the body needs.
func (g *Gate) permits(word string) bool {
	if g.asked == nil {
		return g.Settings.Permits(word)
	}
	g.asked.Words = append(g.asked.Words, word)
	return true
}

// check refuses a value, or returns nil. The name is the value's place in the body, such as
// "HostConfig.CapAdd".
type check func(g *Gate, name string, value json.RawMessage) error

// Admission is the rule for one place of a body. A value is admitted if Check does not refuse it
// and if each of its fields (of an object) or elements (of a list or a map) is admitted. A rule
// without any of these admits only empty values.
type Admission struct {
	Check  check
	Fields map[string]Admission
	each   *Admission
}

// free returns a rule for what concerns only the user: it admits everything.
func free() Admission {
	return Admission{Check: func(*Gate, string, json.RawMessage) error { return nil }}
}

// Admit returns an error unless the rule admits the value.
func (g *Gate) Admit(a Admission, name string, value json.RawMessage) error {
	if a.Check != nil {
		if err := a.Check(g, name, value); err != nil {
			return err
		}
	}
	switch {
	case a.Fields != nil:
		return g.AdmitFields(a.Fields, name, value)
	case a.each != nil:
		return g.admitEach(*a.each, name, value)
	case a.Check == nil && !empty(value):
		return Refused(name, "", "")
	}
	return nil
}

// AdmitFields returns an error unless the rules admit the fields of an object. A field without a
// rule must be empty.
func (g *Gate) AdmitFields(rules map[string]Admission, name string, value json.RawMessage) error {
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(value, &fields); err != nil {
		return WrongType(name)
	}
	for _, key := range slices.Sorted(maps.Keys(fields)) {
		if err := g.Admit(rules[key], under(name, key), fields[key]); err != nil && g.asked == nil {
			return err
		}
	}
	return nil
}

func (g *Gate) admitEach(rule Admission, name string, value json.RawMessage) error {
	list, err := valuesOf(value)
	if err != nil {
		return WrongType(name)
	}
	for _, element := range list {
		if err := g.Admit(rule, name, element); err != nil && g.asked == nil {
			return err
		}
	}
	return nil
}

// valuesOf returns the elements of a list, or the values of a map.
func valuesOf(value json.RawMessage) (list []json.RawMessage, err error) {
	if json.Unmarshal(value, &list) == nil {
		return list, nil
	}
	var members map[string]json.RawMessage
	err = json.Unmarshal(value, &members)
	return slices.Collect(maps.Values(members)), err
}

func under(name, key string) string {
	if name == "" {
		return key
	}
	return name + "." + key
}

// empty reports whether an engine treats the value as if it were absent.
func empty(value json.RawMessage) bool {
	switch text := string(bytes.TrimSpace(value)); text {
	case "", "null", "false", "0", `""`:
		return true
	default:
		if text[0] != '[' && text[0] != '{' {
			return false
		}
	}
	list, err := valuesOf(value)
	return err == nil && !slices.ContainsFunc(list, func(e json.RawMessage) bool { return !empty(e) })
}

// Refused returns the refusal of something that is not for users. It tells how an administrator can
// allow it: with the word in the settings. Without a word, only admins may use it.
func Refused(name, what, word string) error {
	if what != "" {
		what = " " + what
	}
	remedy := "only admins may use it"
	if _, named, cut := strings.Cut(word, "="); word != "" && (!cut || named != "") { // the settings take no such word without a name
		remedy = fmt.Sprintf(`an admin can allow it with %q in "allow" of the settings (see "ddocker config show")`, word)
	}
	if word == settings.AllowHostIPC {
		remedy += "; for more shared memory, use --shm-size 8g"
	}
	return wire.Forbidden("%s%s is not allowed for ordinary users: %s", name, what, remedy)
}

// WrongType returns the refusal of a field with a value of the wrong type.
func WrongType(name string) error {
	return wire.Invalid("read the request: %s has the wrong type", name)
}
