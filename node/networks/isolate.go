package networks

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/network/isolation"
	"ddocker/node/host"
)

// On the default network, each container's port gets the group of its owner. That happens beside the container's start and
// not in it, so it is the same for a start by a restart policy or by plain docker. Until then the port reaches no other.

const (
	// firstRetry is the first pause before a port is looked at again whose container is not known. Each further one is longer by half.
	firstRetry = 5 * time.Millisecond
	// tenantTimeout bounds the questions about one container, during which other ports wait.
	tenantTimeout = 2 * time.Second
)

// bridgePorts is what the loop of isolation knows.
type bridgePorts struct {
	isInReach  bool // the engine's devices are in the agent's namespace
	bridge     engine.DefaultBridge
	bridgeRead time.Time
	ports      []isolation.Port
	tenants    map[int]tenant // by the index of the port
}

// tenant is what is behind a port.
type tenant struct {
	id        string
	addresses []netip.Addr
	engine.Tenant
}

// Isolate keeps users' containers apart on the default network until ctx ends. The rules stay then.
func (n *Networks) Isolate(ctx context.Context) {
	if n.Cfg.Guard == nil {
		return
	}
	if err := n.Cfg.Guard.Restore(); err != nil {
		n.Log.Warn("the default network may not be isolated until the Docker Engine answers", "err", err)
	}

	var watching sync.WaitGroup
	defer watching.Wait()
	watching.Go(func() { n.Cfg.Guard.Watch(ctx, n.lookAtPorts) })

	known := bridgePorts{tenants: map[int]tenant{}}
	look := time.NewTimer(0)
	defer look.Stop()
	var changed <-chan struct{}
	var rested <-chan time.Time
	for pause := firstRetry; ; {
		select {
		case <-ctx.Done():
			return
		case <-n.portsChanged:
			pause = firstRetry
		case <-look.C:
			pause = min(pause*3/2, host.RetryEvery)
		case <-changed: // an owner may have changed
			changed, rested = nil, time.After(syncPause)
			if len(n.listMisplaced(&known)) == 0 {
				continue
			}
		case <-rested:
			changed, rested = n.Cfg.Changed(), nil
			if len(n.listMisplaced(&known)) == 0 {
				continue
			}
		}

		if rested == nil {
			changed = n.Cfg.Changed()
		}
		if err := n.sortPorts(ctx, &known); err != nil {
			n.Log.Debug("not all ports of the default network are sorted yet", "err", err)
			look.Reset(pause)
		} else {
			look.Reset(host.ReconcileEvery)
		}
	}
}

// lookAtPorts wakes Isolate. It does not block.
func (n *Networks) lookAtPorts() {
	select {
	case n.portsChanged <- struct{}{}:
	default:
	}
}

// sortPorts gives the ports their groups, and installs the rules. It returns an error if it should be repeated soon.
func (n *Networks) sortPorts(ctx context.Context, known *bridgePorts) error {
	if !known.isInReach {
		about, err := n.Cfg.Engine.Capacity(ctx)
		if err != nil {
			return err
		}
		if why := whyUnable(about); why != "" {
			n.noteExposure(errors.New(why))
			return nil
		}
		known.isInReach = true
	}

	// The engine may have been restarted with another bridge.
	var unread error
	if n.bridgeStale.Swap(false) || time.Since(known.bridgeRead) >= host.ReconcileEvery {
		unread = n.readBridge(ctx, known)
	}
	if known.bridge.Device == "" {
		return unread
	}

	// Groups come first, so that the first rules on a host interrupt no connection between one user's containers.
	unsorted := n.findTenants(ctx, known)
	var refused error
	for index, group := range n.listMisplaced(known) {
		if err := n.Cfg.Guard.Assign(index, group); err != nil {
			refused = fmt.Errorf("its agent cannot set the group of a network device: %w", err)
			continue
		}
		known.ports[slices.IndexFunc(known.ports, func(p isolation.Port) bool { return p.Index == index })].Group = group
	}

	senders := isolation.Senders{}
	for index, t := range known.tenants {
		senders[index] = t.addresses
	}
	if err := n.Cfg.Guard.Protect(isolation.Bridge{Name: known.bridge.Device, Subnets: known.bridge.Subnets}, senders); err != nil {
		refused = err
	}
	n.noteExposure(refused)
	return errors.Join(unread, unsorted, refused)
}

// readBridge asks the engine for its default network. If there is none, the rules stay: an engine that shuts down may say so too.
func (n *Networks) readBridge(ctx context.Context, known *bridgePorts) error {
	known.bridgeRead, known.bridge.Holders = time.Time{}, nil
	bridge, err := n.Cfg.Engine.DefaultBridge(ctx)
	if err != nil {
		return err
	}

	known.bridgeRead = time.Now()
	if bridge.Device != "" {
		known.bridge = bridge
	}
	return nil
}

// findTenants lists the ports, and finds out what is behind the new ones.
func (n *Networks) findTenants(ctx context.Context, known *bridgePorts) error {
	isKnown := func(index int) bool { return known.tenants[index].id != "" }
	ports, err := n.Cfg.Guard.Ports(known.bridge.Device, isKnown)
	if err != nil {
		return err
	}
	known.ports = ports
	maps.DeleteFunc(known.tenants, func(index int, _ tenant) bool {
		return !slices.ContainsFunc(ports, func(p isolation.Port) bool { return p.Index == index })
	})

	// The engine is asked after the kernel. It gives an address away only when its port has ended, so a port that still
	// exists afterwards belongs to the holder of its address.
	claims := map[netip.Addr]int{}
	for _, port := range ports {
		if port.Address.IsValid() {
			claims[port.Address]++
		}
	}
	if len(claims) > 0 {
		if err := n.readBridge(ctx, known); err != nil {
			return err
		}
	}

	var unknown error
	for _, port := range ports {
		if isKnown(port.Index) {
			continue
		}
		// A container that an administrator has given NET_ADMIN can take the address of another.
		holder := known.bridge.Holders[port.Address]
		if holder.ID == "" || claims[port.Address] != 1 {
			unknown = fmt.Errorf("no container is known behind device %d", port.Index)
		} else if t, err := n.describeTenant(ctx, holder.ID); err != nil {
			unknown = err
		} else {
			t.addresses = holder.Addresses
			known.tenants[port.Index] = t
		}
	}
	return unknown
}

// describeTenant returns what groupOf needs. The engine is not asked about a container that the ledger has.
func (n *Networks) describeTenant(ctx context.Context, id string) (t tenant, err error) {
	t.id = id
	if p := n.PlacementOf(id); p != nil {
		t.Placement = p.ID
		return t, nil
	}

	ctx, cancel := context.WithTimeout(ctx, tenantTimeout)
	defer cancel()
	if t.Tenant, err = n.Cfg.Engine.Tenant(ctx, id); err != nil || t.Placement == "" {
		return t, err
	}
	isOurs, err := n.Cfg.Engine.IsMadeByCluster(ctx, id)
	if !isOurs {
		t.Placement = ""
	}
	return t, err
}

// listMisplaced returns the right groups of the ports that have others, by their indexes.
func (n *Networks) listMisplaced(known *bridgePorts) map[int]isolation.Group {
	groups := map[int]isolation.Group{}
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, port := range known.ports {
			if owner, isCertain := n.findOwner(l, known.tenants[port.Index]); isCertain && isolation.GroupOf(owner) != port.Group {
				groups[port.Index] = isolation.GroupOf(owner)
			}
		}
	})
	return groups
}

// findOwner returns the owner of a tenant, or "" for one of plain docker that has none. Nothing says whose a build step is.
func (n *Networks) findOwner(l *ledger.Ledger, t tenant) (owner string, isCertain bool) {
	if t.id == "" || l.Node(n.Cfg.ID) == nil {
		return "", false
	}
	if p := l.PlacementOf(t.id); p != nil {
		return p.Owner, true
	}
	if owner := l.UnmanagedOwners()[t.id]; owner != "" {
		return owner, true
	}
	if p := l.Placement(t.Placement); p != nil { // it is not confirmed yet, or has been replaced
		return p.Owner, true
	}
	return "", t.Placement == "" && !t.IsBuildStep
}

func (n *Networks) noteExposure(why error) {
	text := ""
	if why != nil {
		text = why.Error()
	}

	n.mu.Lock()
	defer n.mu.Unlock()
	if text != n.exposure && why != nil {
		n.Log.Warn("this host cannot keep users' containers apart on the default network", "err", why)
	}
	n.exposure = text
}

// Exposure says why this host cannot keep users' containers apart on the default network, or is empty.
func (n *Networks) Exposure() string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.exposure
}

// CheckExposure refuses a container that is about to start if it would share the default network with another user's,
// on a host that cannot keep them apart.
func (n *Networks) CheckExposure(ctx context.Context, container string) error {
	why := n.Exposure()
	if why == "" {
		return nil
	}
	if t, err := n.Cfg.Engine.Tenant(ctx, container); err != nil || !t.IsOnBridge {
		return err
	}
	bridge, err := n.Cfg.Engine.DefaultBridge(ctx)
	if err != nil {
		return err
	}

	isShared := ledger.See(n.Cfg.Log, func(l *ledger.Ledger) bool {
		own, _ := n.findOwner(l, tenant{id: container})
		return own != "" && slices.ContainsFunc(slices.Collect(maps.Values(bridge.Holders)), func(h engine.Holder) bool {
			other, _ := n.findOwner(l, tenant{id: h.ID})
			return other != "" && other != own
		})
	})
	if !isShared {
		return nil
	}
	return &ledger.Refusal{Code: ledger.Conflict, Message: fmt.Sprintf(`another user has a container on the default network of host %s, which cannot keep the two apart: `+
		`use a network of your own ("ddocker network create NAME", then --network NAME), and ask an administrator to see "ddocker doctor"`, n.Cfg.Name)}
}
