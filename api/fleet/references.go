package fleet

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"ddocker/api/admission"
	"ddocker/api/request"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

// OwnContainer returns the ID of a container, or an error if the caller may not use it.
func (a *Fleet) OwnContainer(c *Call, ref string) (id string, err error) {
	t, err := a.FindOwn(c, ref)
	if err != nil {
		return "", err
	}
	if t.Container == "" {
		return "", &ledger.Refusal{Code: ledger.Conflict, Message: fmt.Sprintf("container %s is still being created: try again in a moment", ref)}
	}

	// A link copies its variables even if it is started later, and a shared namespace shows them.
	if in, err := a.inspectGiven(c, t); err == nil && in.Config.AreForeignTo(t.Owner()) {
		return "", refuseForeignSecrets(t, "join another container to it")
	}
	return t.Container, a.CheckEntry(c, t)
}

// OwnLinks applies OwnReferences to the links of the endpoint under the key. On a user's network a link
// is only another name for a name of that network, and engines do not find it by the ID.
func (a *Fleet) OwnLinks(c *Call, of map[string]json.RawMessage, key, network string) error {
	endpoint, err := ObjectIn(of, key)
	ofCluster := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool {
		o, _ := l.FindObject(ledger.Network, network)
		return o != nil && !slices.Contains(wire.Predefined, network)
	})
	if err != nil || endpoint == nil || ofCluster {
		return err
	}
	if err := a.OwnReferences(c, endpoint, "Links", true); err != nil {
		return err
	}
	of[key] = wire.Raw(endpoint)
	return nil
}

// OwnReferences checks that the caller may use the containers in a list of "container:rest", and
// replaces their names by their IDs. A link without an alias gets the container's name as its
// alias.
func (a *Fleet) OwnReferences(c *Call, of map[string]json.RawMessage, key string, links bool) error {
	var refs []string
	if err := request.DecodeField(of, key, &refs); err != nil {
		return wire.Invalid("read the request: %s", err)
	}
	if len(refs) == 0 {
		return nil
	}
	for i, ref := range refs {
		name, rest, more := strings.Cut(ref, ":")
		id, err := a.OwnContainer(c, name)
		if err != nil {
			return err
		}
		refs[i] = id
		switch {
		case more:
			refs[i] += ":" + rest
		case links:
			refs[i] += ":" + strings.TrimPrefix(name, "/")
		}
	}
	of[key] = wire.Raw(refs)
	return nil
}

// ObjectIn returns the fields of the object under the key, or nil if there is none.
func ObjectIn(of map[string]json.RawMessage, key string) (fields map[string]json.RawMessage, err error) {
	if of[key] == nil {
		return nil, nil
	}
	if err := json.Unmarshal(of[key], &fields); err != nil {
		return nil, admission.WrongType(key)
	}
	return fields, nil
}

// AdmitAttachment returns an error if the caller may not connect a container to a network in this
// way.
func (a *Fleet) AdmitAttachment(c *Call, body map[string]json.RawMessage) error {
	g := a.GateOf(c)
	if g == nil {
		return nil
	}
	if err := admission.NetworkMode(g, "network", c.Ref); err != nil {
		return err
	}
	if err := a.Admits(c, admission.ConnectRules(), body); err != nil {
		return err
	}
	return a.OwnLinks(c, body, "EndpointConfig", c.Ref)
}
