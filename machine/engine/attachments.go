package engine

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/network"
	"golang.org/x/sync/errgroup"
)

// Attachments is what the engine's resolver goes by, for one container.
type Attachments struct {
	// Networks are in the order in which the resolver searches them for the container.
	Networks []Attachment `json:"networks"`
	// Stamp changes when the container is renamed, started, connected or disconnected.
	Stamp string `json:"stamp"`
}

// Attachment is a container's part in one network. Its names are in lower case.
type Attachment struct {
	Network string            `json:"network"`
	Names   []string          `json:"names"`           // under which others find the container there
	Links   map[string]string `json:"links,omitempty"` // names of others, by the aliases under which only it knows them
}

// parallelInspections lets the other containers be read while the inspection of some hangs.
const parallelInspections = 8

// ListAttachments returns, by ID, the containers that have several networks with names, and all others on those networks.
// It inspects only containers that have changed since known, an earlier result. With an error it returns what it has
// read, and the known attachments of the rest.
func (e *Engine) ListAttachments(ctx context.Context, known map[string]Attachments) (map[string]Attachments, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	c, err := e.docker(ctx)
	if err != nil {
		return known, err
	}
	list, err := c.ContainerList(ctx, container.ListOptions{All: true})
	if err != nil {
		return known, fmt.Errorf("list containers: %w", err)
	}
	list = slices.DeleteFunc(list, func(s container.Summary) bool { return s.NetworkSettings == nil })
	contested := map[string]bool{}
	for _, s := range list {
		if names := namedNetworks(s.NetworkSettings.Networks); len(names) > 1 {
			for _, name := range names {
				contested[name] = true
			}
		}
	}
	if len(contested) == 0 {
		return nil, nil
	}
	networks, err := c.NetworkList(ctx, network.ListOptions{})
	if err != nil {
		return known, fmt.Errorf("list networks: %w", err)
	}
	byName := map[string]network.Summary{}
	for _, n := range networks {
		byName[n.Name] = n
	}
	all := map[string]Attachments{}
	changed := map[string]string{} // the new stamps, by ID
	for _, s := range list {
		stamp, matters := fmt.Sprint(s.Names), false
		for _, name := range namedNetworks(s.NetworkSettings.Networks) {
			stamp += " " + name + "=" + s.NetworkSettings.Networks[name].EndpointID
			matters = matters || contested[name]
		}
		if !matters {
			continue
		}
		if was, ok := known[s.ID]; ok {
			all[s.ID] = was
		}
		if known[s.ID].Stamp != stamp {
			changed[s.ID] = stamp
		}
	}
	var mu sync.Mutex // guards all
	var inspections errgroup.Group
	inspections.SetLimit(parallelInspections)
	for id, stamp := range changed {
		inspections.Go(func() error {
			in, err := c.ContainerInspect(ctx, id)
			mu.Lock()
			defer mu.Unlock()
			switch {
			case IsNotFound(err):
				delete(all, id)
			case err != nil:
				return fmt.Errorf("inspect container %s: %w", id, err)
			default:
				all[id] = Attachments{Networks: readAttachments(&in, byName), Stamp: stamp}
			}
			return nil
		})
	}
	err = inspections.Wait()
	return all, err
}

// namedNetworks returns the sorted names of those networks on which engines resolve names.
func namedNetworks(endpoints map[string]*network.EndpointSettings) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(endpoints)), func(name string) bool {
		return endpoints[name] == nil || slices.Contains(defaultNetworks, name)
	})
}

// readAttachments orders a container's networks as libnetwork's Endpoint.Less does.
func readAttachments(in *container.InspectResponse, networks map[string]network.Summary) (list []Attachment) {
	if in.NetworkSettings == nil || in.Config == nil {
		return nil
	}
	endpoints := in.NetworkSettings.Networks
	order := namedNetworks(endpoints)
	slices.SortStableFunc(order, func(a, b string) int {
		return cmp.Or(
			cmp.Compare(endpoints[b].GwPriority, endpoints[a].GwPriority),
			cmp.Compare(countTrue(networks[a].Internal), countTrue(networks[b].Internal)),
			cmp.Compare(countGateways(endpoints[b], networks[b]), countGateways(endpoints[a], networks[a])))
	})
	for _, name := range order {
		at := Attachment{Network: name}
		for _, own := range append([]string{strings.TrimPrefix(in.Name, "/"), in.Config.Hostname}, endpoints[name].Aliases...) {
			at.Names = append(at.Names, strings.ToLower(own))
		}
		for _, link := range endpoints[name].Links {
			target, alias, found := strings.Cut(strings.ToLower(link), ":")
			if !found {
				continue
			}
			if at.Links == nil {
				at.Links = map[string]string{}
			}
			at.Links[alias[strings.LastIndex(alias, "/")+1:]] = strings.TrimPrefix(target, "/") // the alias may be a path
		}
		list = append(list, at)
	}
	return list
}

// countGateways returns how many IP versions have a gateway on an endpoint, or will have one at the container's start.
func countGateways(at *network.EndpointSettings, n network.Summary) int {
	switch {
	case at.EndpointID != "":
		return countTrue(at.Gateway != "", at.IPv6Gateway != "")
	case n.Internal: // only old engines give it gateways
		return 0
	case !n.EnableIPv6:
		return 1
	}
	hasIPv4 := slices.ContainsFunc(n.IPAM.Config, func(c network.IPAMConfig) bool { return strings.Contains(c.Subnet, ".") })
	return 1 + countTrue(hasIPv4)
}

func countTrue(all ...bool) (n int) {
	for _, is := range all {
		if is {
			n++
		}
	}
	return n
}
