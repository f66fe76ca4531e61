package options

import (
	"encoding/json"
	"path"
	"slices"
	"strings"

	"ddocker/protocol"
)

// nameOf returns the name of an element in the list at a path. Two elements with the same name
// exclude each other, such as two values of one environment variable, or two mounts at one target.
// In most lists the name is the whole element.
func nameOf(at string, raw json.RawMessage) string {
	var s string
	text := json.Unmarshal(raw, &s) == nil
	switch at {
	case "Env":
		return before(s, "=")
	case "HostConfig.ExtraHosts":
		return before(s, ":")
	case "HostConfig.SecurityOpt":
		return before(s, "=:")
	case "HostConfig.Binds":
		return bindTarget(s)
	case "HostConfig.Mounts":
		return clean(member(raw, "Target"))
	case "HostConfig.Devices":
		return clean(member(raw, "PathInContainer"))
	case "HostConfig.Ulimits":
		return member(raw, "Name")
	}
	if text {
		return s
	}
	return string(raw)
}

// before returns the part of s before the first of the marks.
func before(s, marks string) string {
	if i := strings.IndexAny(s, marks); i >= 0 {
		return s[:i]
	}
	return s
}

func bindTarget(bind string) string {
	parts := strings.SplitN(bind, ":", 3)
	if len(parts) == 1 {
		return clean(bind)
	}
	return clean(parts[1])
}

// clean normalizes a path, so that /data/ equals /data. An empty path stays empty.
func clean(p string) string {
	if p == "" {
		return ""
	}
	return path.Clean(p)
}

// member returns the string value of a key, or "" if there is none.
func member(raw json.RawMessage, name string) string {
	var o object
	if json.Unmarshal(raw, &o) != nil {
		return ""
	}
	key, err := find(o, name)
	if err != nil {
		return ""
	}
	var s string
	if json.Unmarshal(o[key], &s) != nil {
		return ""
	}
	return s
}

// targetPaths returns the fields that mount something at a path in the container.
func targetPaths() []string {
	return []string{"HostConfig.Binds", "HostConfig.Mounts", "HostConfig.Tmpfs", anonymous}
}

func isTarget(at string) bool { return slices.Contains(targetPaths(), at) }

// targets returns all paths in the container at which the body itself mounts something.
func targets(body object) (map[string]bool, error) {
	taken := make(map[string]bool)
	datasets, _ := protocol.ParseDataLabel(member(body["Labels"], protocol.LabelData)) // the create refuses a wrong label
	for _, d := range datasets {
		taken[d.Target] = true
	}
	for _, p := range targetPaths() {
		raw, err := lookup(body, p)
		if err != nil {
			return nil, err
		}
		var elements []json.RawMessage
		if json.Unmarshal(raw, &elements) == nil {
			for _, e := range elements {
				taken[nameOf(p, e)] = true
			}
			continue
		}
		var members object
		if json.Unmarshal(raw, &members) == nil {
			for k := range members {
				taken[clean(k)] = true
			}
		}
	}
	return taken, nil
}
