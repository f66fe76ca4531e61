package settings

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"ddocker/protocol"
)

// notSet stands for a field that is missing and has no fixed default.
const notSet = "not set"

// Compare lists the fields that change if a cluster gets the settings of file, sorted by name. Shown is the
// cluster's [Settings.Format].
func Compare(shown, file []byte) ([]protocol.SettingChange, error) {
	before, err := Parse("the cluster's settings", shown)
	if err != nil {
		return nil, err
	}
	after, err := Parse("the file", file)
	if err != nil {
		return nil, err
	}

	old, next := before.values(), after.values()
	// Users also choose a type by its number in the menu.
	old["type (order)"], next["type (order)"] = orderOf(before.Types, after.Types), orderOf(after.Types, before.Types)
	all := maps.Clone(old)
	maps.Copy(all, next)

	var changes []protocol.SettingChange
	for _, field := range slices.Sorted(maps.Keys(all)) {
		if old[field] == next[field] {
			continue
		}
		change := protocol.SettingChange{Field: field, Old: cmp.Or(old[field], notSet), New: cmp.Or(next[field], notSet)}
		if field == "notify" {
			change.Old, change.New = hideWebhooks(before.Notify, before.Notify), hideWebhooks(after.Notify, before.Notify)
		}
		changes = append(changes, change)
	}
	return changes, nil
}

// values returns the JSON of each field by its path, with the defaults that Format leaves out.
func (s Settings) values() map[string]string {
	values := map[string]string{
		"caches":             formatList(s.CacheVolumes()),
		"network_encryption": quote("on"),
		"network_port":       strconv.Itoa(DefaultNetworkPort),
		"relays":             quote(relaysOn),
		"volume_backup":      quote("off"),
		"volume_follow":      quote(formatSize(defaultVolumeFollow)),
	}
	flatten(values, "", s.Format())
	return values
}

// flatten adds all that is in the JSON text to values, each on one line, under paths such as "limits/carol/gpus".
func flatten(values map[string]string, path string, text []byte) {
	var members map[string]json.RawMessage
	isObject := json.Unmarshal(text, &members) == nil
	// Limits without a value are not the same as no limits.
	isEmptyLimit := len(members) == 0 && strings.HasPrefix(path, "limits")
	if !isObject || isEmptyLimit {
		var line strings.Builder
		for row := range strings.Lines(strings.ReplaceAll(string(text), ",\n", ", \n")) {
			line.WriteString(strings.TrimLeft(strings.TrimSuffix(row, "\n"), " "))
		}
		values[path] = line.String()
		return
	}

	for name, member := range members {
		quoted := quote(name) // a name may have a line break
		flatten(values, strings.TrimPrefix(path+"/"+quoted[1:len(quoted)-1], "/"), member)
	}
}

// orderOf lists the names of the types that are also among others.
func orderOf(types, others []Type) string {
	inOthers := map[string]bool{}
	for _, t := range others {
		inOthers[t.Name] = true
	}

	var names []string
	for _, t := range types {
		if inOthers[t.Name] {
			names = append(names, t.Name)
		}
	}
	return formatList(names)
}

// hideWebhooks lists secret addresses by their places among the old ones.
func hideWebhooks(addresses, old []string) string {
	var names []string
	for _, address := range addresses {
		name := "a new webhook"
		if i := slices.Index(old, address); i >= 0 {
			name = fmt.Sprint("webhook ", i+1)
		}
		names = append(names, name)
	}
	return "[" + strings.Join(names, ", ") + "]"
}

func formatList(texts []string) string { return "[" + strings.Join(quoteAll(texts), ", ") + "]" }
