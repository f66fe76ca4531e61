package options

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"ddocker/protocol"
)

// object is a JSON object whose values keep their original bytes.
type object = map[string]json.RawMessage

const networkMode = "HostConfig.NetworkMode"

// Apply merges the overlay into body, a decoded create request:
//
//   - A list gets the overlay's elements after its own. Elements whose name the list already
//     has are left out; the name is, for example, an environment variable or the target of a
//     mount.
//   - A map gets the overlay's keys that it does not have.
//   - Any other field is set if the body does not have it, or only has the value that docker
//     sends by default.
//
// Values that the overlay does not change keep their bytes. The overlay comes from the
// administrator: check what the user may ask for before calling Apply. An error means that the body
// is invalid; it may then be half changed and must be discarded.
func (o *Overlay) Apply(body map[string]json.RawMessage) error {
	skip, err := overruled(body)
	if err != nil {
		return err
	}
	taken, err := targets(body)
	if err != nil {
		return err
	}
	before, err := lookup(body, networkMode)
	if err != nil {
		return err
	}
	for _, f := range o.fields {
		if skip(f.path) {
			continue
		}
		if err := f.apply(body, taken); err != nil {
			return fmt.Errorf("apply additional_options to %s: %w", f.path, err)
		}
	}
	after, err := lookup(body, networkMode)
	if err != nil || string(after) == string(before) {
		return err
	}
	return moveEndpoint(body, after)
}

// WithoutStreams returns the overlay without -t and -i, for a client that reads the streams as it has asked for them.
func (o *Overlay) WithoutStreams() *Overlay {
	isStream := func(f field) bool { return f.path == "Tty" || f.path == "OpenStdin" }
	return &Overlay{fields: slices.DeleteFunc(slices.Clone(o.fields), isStream)}
}

// overruled returns a function that reports whether the body rules out a field without naming it. A
// body with its own log driver does not get our log options. A body that removes the container when
// it ends does not get our restart policy because the engine refuses the combination. Neither does a job, which must end.
func overruled(body object) (func(path string) bool, error) {
	driver, err := lookup(body, "HostConfig.LogConfig.Type")
	if err != nil {
		return nil, err
	}
	remove, err := lookup(body, "HostConfig.AutoRemove")
	if err != nil {
		return nil, err
	}
	labels, err := lookup(body, "Labels")
	if err != nil {
		return nil, err
	}
	ends := !isUnset("", remove) || member(labels, protocol.LabelJob) != ""
	return func(path string) bool {
		logs := strings.HasPrefix(path, "HostConfig.LogConfig.")
		return logs && !isUnset(path, driver) || path == "HostConfig.RestartPolicy" && ends
	}, nil
}

func (f field) apply(body object, taken map[string]bool) error {
	return edit(body, strings.Split(f.path, "."), func(own json.RawMessage) (json.RawMessage, error) {
		switch f.shape {
		case list:
			return f.extend(own, taken)
		case dict:
			return f.union(own, taken)
		}
		if !isUnset(f.path, own) {
			return own, nil
		}
		return f.items[0].raw, nil
	})
}

// extend appends our elements to the body's own list, except those whose name it already has.
func (f field) extend(own json.RawMessage, taken map[string]bool) (json.RawMessage, error) {
	var elements []json.RawMessage
	if err := decode(own, &elements); err != nil {
		return nil, err
	}
	named := make(map[string]bool, len(elements))
	for _, e := range elements {
		named[nameOf(f.path, e)] = true
	}
	for _, it := range f.items {
		if len(named)+len(taken) > 0 { // a name is costly to find
			if name := nameOf(f.path, it.raw); named[name] || isTarget(f.path) && taken[name] {
				continue
			}
		}
		elements = append(elements, it.raw)
	}
	return joinList(elements), nil
}

// union adds our keys to the body's own object, except those that it already has.
func (f field) union(own json.RawMessage, taken map[string]bool) (json.RawMessage, error) {
	members := object{}
	if err := decode(own, &members); err != nil {
		return nil, err
	}
	named := make(map[string]bool, len(members))
	for k := range members {
		named[k] = true
	}
	for _, it := range f.items {
		if named[it.name] || isTarget(f.path) && taken[clean(it.name)] {
			continue
		}
		members[it.name] = it.raw
	}
	return joinObject(members), nil
}

// moveEndpoint moves the endpoint settings that docker sends for the network "default" to the
// network that the overlay set. The engine refuses endpoints for a network that was not asked for.
func moveEndpoint(body object, network json.RawMessage) error {
	const path = "NetworkingConfig.EndpointsConfig"
	endpoints, err := lookup(body, path)
	if err != nil || endpoints == nil {
		return err
	}
	var name string
	if err := decode(network, &name); err != nil {
		return err
	}
	return edit(body, strings.Split(path, "."), func(own json.RawMessage) (json.RawMessage, error) {
		members := object{}
		if err := decode(own, &members); err != nil {
			return nil, err
		}
		endpoint, ok := members["default"]
		if !ok {
			return own, nil
		}
		delete(members, "default")
		if _, asked := members[name]; !asked && !isUnset(path, endpoint) {
			members[name] = endpoint
		}
		return joinObject(members), nil
	})
}
