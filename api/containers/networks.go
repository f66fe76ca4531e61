package containers

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"ddocker/api/request"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
)

// askEndpoints adds to the reservation what the container asks for on the networks that can spread. Names has
// their names by the client's references. They may spread at once unless a group could move instead.
func (a *Containers) askEndpoints(spec *request.Spec, o *Order, names map[string]string) (err error) {
	r := &o.Reserve
	mayPart := r.Apart || r.Wait || r.Draft().StaysApart()
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, ref := range slices.Sorted(maps.Keys(names)) {
			network, settings := l.Object(ledger.Network, names[ref]), spec.NetworkingConfig.EndpointsConfig[ref]
			if network == nil || network.Span == nil {
				continue
			}
			r.Spread = r.Spread || mayPart || len(l.HostsOf(network)) > 1
			at := slices.IndexFunc(r.Endpoints, func(e ledger.Endpoint) bool { return e.Network == network.Name })
			var e ledger.Endpoint
			if e, err = request.Endpoint(network.Name, settings, spec.Hostname); err != nil {
				err = wire.Invalid("%s", err)
				return
			} else if at < 0 {
				r.Endpoints = append(r.Endpoints, e)
			} else if settings != nil { // the network mode names it by its ID
				r.Endpoints[at] = e
			}
		}
	})
	return err
}

// checkAddress refuses the start of a container, which may be nil, while its twin of a recreate runs with the same address.
func (a *Containers) checkAddress(ctx context.Context, p *ledger.Placement) error {
	find := func(l *ledger.Ledger) *ledger.Placement { return l.AddressTwin(p) }
	if p == nil || p.Waits() || ledger.See(a.Cfg.Log, find) == nil {
		return nil
	}
	a.ReadSoon(ctx) // compose may have removed it a moment ago
	twin := ledger.See(a.Cfg.Log, find)
	if !twin.IsMade() {
		return nil
	}
	state := a.StateOf(ctx, twin)
	isUnstarted := state == "" && (twin.ID != p.Recreates || twin.Stopped) // as far as the ledger knows
	if isUnstarted || slices.Contains([]string{"created", "exited", "dead"}, state) {
		return nil
	}
	return &ledger.Refusal{Code: ledger.Conflict, Message: fmt.Sprintf(
		`container %s has the same address as container %s on host %s, because compose has not finished recreating it: repeat "docker compose up", or first run "ddocker stop %[2]s"`,
		p.Name, twin.Name, a.Hosts.Name(twin.Node))}
}

// maySpread reports whether the order could find a place if its networks spread, and has not tried that.
func (o *Order) maySpread() bool { return len(o.Reserve.Endpoints) > 0 && !o.Reserve.Spread }

// hideChosenAddresses removes the fixed addresses that the cluster has chosen from an inspection or a list's row.
// A client that recreates the container would ask for them.
func hideChosenAddresses(text []byte, p *ledger.Placement) []byte {
	var chosen []string
	for _, list := range p.ChosenAddresses() {
		for _, a := range list {
			chosen = append(chosen, engine.AddressField(a)+string(wire.Raw(a)))
		}
	}
	return wire.Edit(text, "NetworkSettings/Networks/*/IPAMConfig", func(value []byte) []byte {
		var config wire.Row
		json.Unmarshal(value, &config) // null has no fields
		had := len(config)
		maps.DeleteFunc(config, func(field string, a json.RawMessage) bool { return slices.Contains(chosen, field+string(a)) })
		switch len(config) {
		case had:
			return value
		case 0:
			return []byte("null")
		}
		return wire.Raw(config)
	})
}

// warnOfConfined returns a warning for each network that does not join a container with those on other hosts,
// unless the user has asked for that.
func (a *Containers) warnOfConfined(p *ledger.Placement) (warnings []string) {
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, name := range p.Networks {
			o := l.Object(ledger.Network, name)
			if o == nil || o.Span != nil || o.Confined == ledger.ConfinedLabel {
				continue
			}
			if slices.ContainsFunc(l.HostsOf(o), func(node string) bool { return node != p.Node }) {
				warnings = append(warnings, fmt.Sprintf("%s does not reach the containers of network %s on other hosts (%s)", p.Name, name, o.WhyConfined()))
			}
		}
	})
	return warnings
}
