package settings

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/tailscale/hujson"
)

// The name of a setting is its path in the file, such as "limits/carol/gpus". People also type dots for the slashes, and
// dashes for underscores. The names of users and types may contain all of these.
const separators = "/."

func namesOf(fields []field) []string {
	names := make([]string, len(fields))
	for i, f := range fields {
		names[i] = f.name
	}
	return names
}

// topNames returns the names of the file's fields that are settings.
func topNames() []string { return namesOf(new(reader).settingFields(nil)) }

// namesBelow returns the fields of a group of settings. For "limits", they are those of each user.
func namesBelow(group string) []string {
	switch group {
	case "buffer":
		return namesOf(bufferFields(nil))
	case "defaults":
		return namesOf(defaultFields(nil))
	case "limits":
		return namesOf(limitFields(nil))
	}
	return nil
}

// exampleBelow returns the name of a setting in the group with this path, or "" if the path is that of a single setting.
func exampleBelow(path []string) string {
	switch name := path[0]; {
	case name == "type" && len(path) == 1:
		return "type/small"
	case name == "limits" && len(path) == 1:
		return "limits/" + Everybody + "/gpus"
	case name == "limits" && len(path) == 2, len(path) == 1 && namesBelow(name) != nil:
		return strings.Join(path, "/") + "/" + namesBelow(name)[0]
	}
	return ""
}

// Names returns the names of all single settings, with the limits for everybody and without types.
func Names() (names []string) {
	for _, name := range topNames() {
		below := namesBelow(name)
		if name == "limits" {
			name += "/" + Everybody
		}
		for _, leaf := range below {
			names = append(names, name+"/"+leaf)
		}
		if below == nil && name != "type" {
			names = append(names, name)
		}
	}
	return names
}

func typedName(word string) string { return strings.ReplaceAll(fieldName(word), "-", "_") }

// findPath splits the name of a setting. Root has the present settings.
func findPath(name string, root *hujson.Value) ([]string, error) {
	top, rest := typedName(name), ""
	if at := strings.IndexAny(name, separators); at >= 0 {
		top, rest = typedName(name[:at]), name[at+1:]
	}

	switch {
	case top == "master" || top == "workers":
		return nil, fmt.Errorf(`%s is no setting of the cluster: hosts are added with "ddocker setup" or "ddocker token"`, top)
	case !slices.Contains(topNames(), top):
		return nil, noSuchSetting(name, top)
	case rest == "":
		return []string{top}, nil
	case top == "type":
		return []string{top, rest}, nil
	case top == "limits":
		return findLimit(rest, root.Find("/limits"))
	case namesBelow(top) == nil:
		return nil, fmt.Errorf("there is no setting %q: %s has no parts", name, top)
	case !slices.Contains(namesBelow(top), typedName(rest)):
		return nil, fmt.Errorf("there is no setting %q: %s", name, suggest(typedName(rest), namesBelow(top)))
	}
	return []string{top, typedName(rest)}, nil
}

// findLimit reads "USER/LIMIT", "USER", or "LIMIT" for everybody. Present may be nil.
func findLimit(name string, present *hujson.Value) ([]string, error) {
	user, limit := Everybody, typedName(name)
	at := strings.LastIndexAny(name, separators)
	if at >= 0 {
		user, limit = name[:at], typedName(name[at+1:])
	}

	switch {
	case slices.Contains(namesBelow("limits"), limit):
		return []string{"limits", user, limit}, nil
	case present != nil && indexOf(present, name) >= 0:
		return []string{"limits", name}, nil
	case adviseOnDefaults(limit) != "":
		return nil, errors.New(adviseOnDefaults(limit))
	case at < 0:
		return []string{"limits", name}, nil
	}
	return nil, fmt.Errorf("there is no limit %q: %s", limit, suggest(limit, namesBelow("limits")))
}

// noSuchSetting also looks into the groups, because people leave out their names.
func noSuchSetting(name, top string) error {
	meant := slices.DeleteFunc(Names(), func(full string) bool {
		return !strings.HasSuffix(full, "/"+strings.NewReplacer("memory", "mem", "cpus", "cpu", "cores", "cpu").Replace(top))
	})
	if len(meant) > 0 {
		return fmt.Errorf("there is no setting %q: did you mean %s?", name, strings.Join(meant, " or "))
	}
	if slices.ContainsFunc([]string{"time", "idle", "quota", "gpu"}, func(word string) bool { return strings.Contains(top, word) }) {
		return fmt.Errorf(`there is no setting %q: for GPU quotas, and the times after which containers can be preempted, see "ddocker user limit --help"`, name)
	}
	return fmt.Errorf("there is no setting %q: %s", name, suggest(top, topNames()))
}
