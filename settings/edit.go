package settings

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/tailscale/hujson"

	"ddocker/protocol"
)

// Edit changes single settings in shown, which is a [Settings.Format], and leaves all others as they are. It checks the names
// and the number of values. Whether the values are allowed is for [Parse] to say. No error repeats a value, which may be a secret.
func Edit(shown []byte, edits []protocol.SettingEdit) ([]byte, error) {
	root, err := hujson.Parse(slices.Clone(shown))
	if err != nil {
		return nil, syntaxError("the cluster's settings", err)
	}

	for _, e := range edits {
		path, err := findPath(e.Name, &root)
		if err != nil {
			return nil, err
		}

		value, err := editedValue(shown, path, e)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", strings.Join(path, "/"), err)
		}
		put(&root, path, value)
	}
	return root.Pack(), nil
}

// editedValue returns the new value of a setting, or nil for its default.
func editedValue(shown []byte, path []string, e protocol.SettingEdit) (*hujson.Value, error) {
	var text string
	var err error
	switch {
	case e.Action != protocol.EditSet:
		text, err = editList(shown, path[0], e)
	case len(e.Values) == 1 && e.Values[0] == protocol.DefaultValue:
		return nil, nil
	default:
		text, err = toJSON(path, e.Values)
	}
	if err != nil {
		return nil, err
	}

	value, err := hujson.Parse([]byte(text))
	if err != nil {
		return nil, errors.New(`the value begins like JSON, but is not valid: put it into single quotes, or see "ddocker config set --help"`)
	}
	return &value, nil
}

// plainNumber matches a number as JSON has it.
var plainNumber = regexp.MustCompile(`^-?(0|[1-9][0-9]*)(\.[0-9]+)?$`)

// toJSON turns the words of a command line into the value of a setting.
func toJSON(path, words []string) (string, error) {
	name, isOneWord := path[0], len(words) == 1
	isRelaySwitch := name == "relays" && isOneWord && slices.Contains([]string{relaysOn, relaysOff}, fieldName(words[0]))
	switch {
	case isOneWord && isJSON(words[0]):
		return words[0], nil
	case isRelaySwitch:
		return quote(words[0]), nil
	case isList(name):
		return formatList(splitList(name, words)), nil
	case name == "type" && len(path) == 2:
		if len(words) < 2 {
			return "", errors.New(`a type needs cores, GiB of memory and any GPU models, such as: 8 48 "RTX 3090"`)
		}
		return fmt.Sprintf("[%s, %s, %s]", scalar(words[0]), scalar(words[1]), quote(strings.Join(words[2:], ","))), nil
	case isOneWord && name == "limits" && len(path) == 1 && words[0] == "none":
		return quote(words[0]), nil
	case exampleBelow(path) != "":
		return "", fmt.Errorf("this is a group of settings: name one of them, such as %s", exampleBelow(path))
	case !isOneWord:
		return "", fmt.Errorf("this setting takes one value, not %d", len(words))
	}
	return scalar(words[0]), nil
}

func isJSON(word string) bool { return strings.HasPrefix(word, "[") || strings.HasPrefix(word, "{") }

func scalar(word string) string {
	if plainNumber.MatchString(word) {
		return word
	}
	return quote(word)
}

func isList(name string) bool {
	return slices.Contains([]string{"additional_options", "allow", "bind_roots", "caches", "notify", "relays"}, name)
}

// splitList returns the entries of a list. Commas separate them too, except where they can be a part of one.
func splitList(name string, words []string) (entries []string) {
	switch {
	case len(words) == 1 && (words[0] == "" || words[0] == "none"):
		return nil
	case name == "additional_options":
		return JoinFlags(words)
	case name == "notify":
		return words
	}

	for entry := range strings.SplitSeq(strings.Join(words, ","), ",") {
		if entry = strings.TrimSpace(entry); entry != "" {
			entries = append(entries, entry)
		}
	}
	return entries
}

// JoinFlags returns the lines of additional_options so that each value is on the line of its flag.
func JoinFlags(lines []string) (joined []string) {
	for _, line := range lines {
		if last := len(joined) - 1; last >= 0 && !strings.HasPrefix(strings.TrimSpace(line), "-") {
			joined[last] += " " + line
		} else {
			joined = append(joined, line)
		}
	}
	return joined
}

// editList adds entries to a list or removes them, and returns its JSON.
func editList(shown []byte, name string, e protocol.SettingEdit) (string, error) {
	if !isList(name) {
		return "", fmt.Errorf("this setting is no list: set it without --%s", e.Action)
	}
	if slices.ContainsFunc(e.Values, isJSON) {
		return "", fmt.Errorf("write the entries for --%s without brackets", e.Action)
	}
	file, err := Parse("the cluster's settings", shown)
	if err != nil {
		return "", err
	}

	var list []string
	switch present := cmp.Or(file.values()[name], "[]"); {
	case present == quote(relaysOff):
	case json.Unmarshal([]byte(present), &list) != nil:
		return "", fmt.Errorf("this setting is %s now, and no list: set it without --%s", present, e.Action)
	case name == "additional_options":
		list = JoinFlags(list)
	}

	for i, entry := range splitList(name, e.Values) {
		switch at := slices.Index(list, entry); {
		case e.Action == protocol.EditRemove && at < 0:
			return "", fmt.Errorf(`value %d of the command is not in the list: "ddocker config show" prints its entries`, i+1)
		case e.Action == protocol.EditRemove:
			list = slices.DeleteFunc(list, func(other string) bool { return other == entry })
		case at < 0:
			list = append(list, entry)
		}
	}
	return formatList(list), nil
}

// put sets the value at a path below an object, or removes it if value is nil. An object goes with its last member.
func put(parent *hujson.Value, path []string, value *hujson.Value) {
	object, isObject := parent.Value.(*hujson.Object)
	if !isObject {
		object = &hujson.Object{}
		parent.Value = object
	}

	at := indexOf(parent, path[0])
	if at < 0 && value == nil {
		return
	}
	if at < 0 {
		at = len(object.Members)
		object.Members = append(object.Members, hujson.ObjectMember{Name: hujson.Value{Value: hujson.String(path[0])}})
	}

	member := &object.Members[at].Value
	switch {
	case len(path) > 1:
		put(member, path[1:], value)
		if len(member.Value.(*hujson.Object).Members) > 0 {
			return
		}
	case value != nil:
		*member = *value
		return
	}
	object.Members = slices.Delete(object.Members, at, at+1)
}

// indexOf returns the place of a member in an object, or -1.
func indexOf(parent *hujson.Value, name string) int {
	object, isObject := parent.Value.(*hujson.Object)
	if !isObject {
		return -1
	}
	return slices.IndexFunc(object.Members, func(m hujson.ObjectMember) bool { return m.Name.Value.(hujson.Literal).String() == name })
}
