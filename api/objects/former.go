package objects

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

	"github.com/docker/docker/api/types/container"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
)

// An engine removes a network that only stopped containers use, and lets its name be taken again. "compose down" leaves
// such containers: those of profiles, and orphans. The ledger refuses the name while it counts them as users.

// detachFormerUsers takes a removed network from the placements of the caller's stopped containers. It returns those
// that have never run: an engine looks their networks up by name, so they need addresses in the new one.
func (a *Objects) detachFormerUsers(c *fleet.Call, network string) (unstarted []attachment, err error) {
	former := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) []*ledger.Placement {
		if l.Object(ledger.Network, network) != nil {
			return nil
		}
		return l.UsersOf(&ledger.Object{Kind: ledger.Network, Name: network})
	})
	who := a.Who(c)
	for _, p := range former {
		if !p.IsMade() || p.IsMigrating() || p.Owner != who.Name && !who.Admin() {
			return nil, nil // the ledger refuses the name
		}
		var in struct {
			State           container.State
			NetworkSettings struct{ Networks map[string]wire.Row }
		}
		body, err := a.Hosts.Get(c.Context(), p.Node, "/containers/"+p.Container+"/json", nil)
		if err == nil {
			err = json.Unmarshal(body, &in)
		}
		if refused := new(wire.StatusError); err != nil && (!errors.As(err, &refused) || refused.Status != http.StatusNotFound) {
			return nil, fmt.Errorf("create network %s: container %s on host %s has a removed network of that name: %w", network, p.Name, a.Hosts.Name(p.Node), err)
		}
		settings, on := in.NetworkSettings.Networks[network]
		if on && in.State.Running {
			return nil, nil
		}
		if on && in.State.Status == container.StateCreated {
			unstarted = append(unstarted, planReconnect(p, network, settings))
		}
	}
	for _, p := range former {
		if _, err := a.Decide(c.Context(), ledger.Command{Attach: &ledger.Attach{Placement: p.ID, Network: network, Detach: true}}); err != nil && !wire.IsUnknown(err) {
			return unstarted, err
		}
	}
	return unstarted, nil
}

// planReconnect returns a connect with the settings that a container has on a network, less the addresses that the
// cluster had chosen.
func planReconnect(p *ledger.Placement, network string, settings wire.Row) attachment {
	var config wire.Row
	if json.Unmarshal(settings["IPAMConfig"], &config) == nil {
		for _, chosen := range p.ChosenAddresses()[network] {
			delete(config, engine.AddressField(chosen))
		}
		settings["IPAMConfig"] = wire.Raw(config)
	}
	delete(settings, "NetworkID")
	return attachment{
		body:      map[string]json.RawMessage{"Container": wire.Raw(p.Container), "EndpointConfig": wire.Raw(settings)},
		container: ledger.Target{Node: p.Node, Container: p.Container, Name: p.Name, Placement: p},
		replaces:  true,
	}
}

// reconnect connects a container to the network that was just created. If that was not created, the container counts as
// a user of the name again, so that the next try finds it.
func (a *Objects) reconnect(c *fleet.Call, t attachment, network string, created bool) (err error) {
	p := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) *ledger.Placement { return l.Placement(t.container.Placement.ID) })
	if p == nil || p.Container != t.container.Container {
		return nil // removed or moved in the meantime
	}
	t.container.Placement = p
	t.network, err = a.lookUp(ledger.Network, network)
	if t.network.Object == nil && err == nil {
		_, err = a.Decide(context.WithoutCancel(c.Context()), ledger.Command{Attach: &ledger.Attach{Placement: p.ID, Network: network}})
	}
	if t.network.Object == nil || err != nil || !created {
		return err
	}
	answer, err := a.connectContainer(c, t)
	if err == nil && answer.Status != http.StatusOK {
		err = wire.ReadError(answer.Response(nil))
	}
	return err
}
