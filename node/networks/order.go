package networks

import (
	"context"
	"maps"
	"slices"
	"time"

	"ddocker/machine/engine"
	"ddocker/network/mesh/names"
)

// A name that several networks of a container have means what the first of them says. Only the engine knows their
// order, and the names on networks that cannot spread.

// attachTimeout is how long a change of the names waits for the engine.
const attachTimeout = 2 * time.Second

// lookAtAttachments makes the next Sync ask the engine again.
func (n *Networks) lookAtAttachments() {
	if n.attachmentsStale.Store(true); len(n.current.Load().Names.Clients) == 0 {
		return
	}
	select {
	case n.resync <- struct{}{}:
	default:
	}
}

// readAttachments returns the engine's attachments. With an error they are partly the known ones, and the next call reads the rest.
func (n *Networks) readAttachments(known map[string]engine.Attachments) (map[string]engine.Attachments, error) {
	if !n.attachmentsStale.Swap(false) {
		return known, nil
	}
	ctx, cancel := context.WithTimeout(n.Life, attachTimeout)
	defer cancel()
	now, err := n.Cfg.Engine.ListAttachments(ctx, known)
	if err != nil {
		n.attachmentsStale.Store(true)
	}
	return now, err
}

// followEngine gives the clients of a new table the engine's order of networks, and adds the names that only the engine has.
func followEngine(t *names.Table, attached map[string]engine.Attachments) {
	local := map[string][]string{} // by network
	for _, container := range attached {
		for _, at := range container.Networks {
			local[at.Network] = append(local[at.Network], at.Names...)
		}
	}
	searched := map[string]bool{}
	for i := range t.Clients {
		c := &t.Clients[i]
		var order []string
		for _, at := range attached[c.Container].Networks {
			order, searched[at.Network] = append(order, at.Network), true
			if c.Links == nil && len(at.Links) > 0 {
				c.Links = map[string]string{}
			}
			maps.Copy(c.Links, at.Links)
		}
		connecting := slices.DeleteFunc(c.Networks, func(name string) bool { return slices.Contains(order, name) })
		c.Networks = append(order, connecting...)
	}
	for _, name := range slices.Sorted(maps.Keys(searched)) {
		at := slices.IndexFunc(t.Networks, func(n names.Network) bool { return n.Name == name })
		if at < 0 {
			at, t.Networks = len(t.Networks), append(t.Networks, names.Network{Name: name})
		}
		t.Networks[at].Local = slices.Compact(slices.Sorted(slices.Values(local[name])))
	}
}
