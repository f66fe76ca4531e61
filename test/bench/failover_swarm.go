package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/network"
	"github.com/docker/docker/api/types/swarm"

	"ddocker/test/lab"
)

// swarmContender is Swarm mode with three managers and its default times.
type swarmContender struct {
	*cluster
	engines []*site
}

// found creates the swarm and the service's network.
func (s *swarmContender) found(ctx context.Context) error {
	var first, token string
	for _, engine := range s.engines {
		host, err := s.findHost(engine.name)
		if err != nil {
			return err
		}
		at := host.address + ":2377"
		if first != "" {
			if err := engine.SwarmJoin(ctx, swarm.JoinRequest{ListenAddr: at, AdvertiseAddr: at, RemoteAddrs: []string{first}, JoinToken: token}); err != nil {
				return fmt.Errorf("%s joins the swarm: %w", engine.name, err)
			}
			continue
		}
		if _, err := engine.SwarmInit(ctx, swarm.InitRequest{ListenAddr: at, AdvertiseAddr: at}); err != nil {
			return fmt.Errorf("create the swarm: %w", err)
		}
		made, err := engine.SwarmInspect(ctx)
		if err != nil {
			return err
		}
		first, token = at, made.JoinTokens.Manager
	}
	_, err := s.engines[0].NetworkCreate(ctx, serviceNetwork, network.CreateOptions{Driver: "overlay", Attachable: true})
	return err
}

func (s *swarmContender) whole(ctx context.Context) (hosts []string, err error) {
	err = lab.Poll(ctx, func() error {
		for _, engine := range s.engines {
			if hosts, err = listReady(ctx, engine); err != nil {
				return err
			}
		}
		return nil
	})
	return hosts, err
}

// listReady returns the three hosts that a manager sees, the leader first. It fails unless all are ready.
func listReady(ctx context.Context, manager *site) ([]string, error) {
	nodes, err := manager.NodeList(ctx, swarm.NodeListOptions{})
	if err != nil {
		return nil, err
	}
	var leaders, others []string
	for _, n := range nodes {
		switch status := n.ManagerStatus; {
		case n.Status.State != swarm.NodeStateReady || status == nil || status.Reachability != swarm.ReachabilityReachable:
		case status.Leader:
			leaders = append(leaders, n.Description.Hostname)
		default:
			others = append(others, n.Description.Hostname)
		}
	}
	if len(leaders) != 1 || len(others) != 2 {
		return nil, fmt.Errorf("%s sees the leaders %v, and the others %v", manager.name, leaders, others)
	}
	return append(leaders, others...), nil
}

// admit gives the label that the service requires to one host, or with "" to all.
func (s *swarmContender) admit(ctx context.Context, only string) error {
	manager := s.engines[0]
	nodes, err := manager.NodeList(ctx, swarm.NodeListOptions{})
	for _, n := range nodes {
		n.Spec.Labels = map[string]string{"admits": fmt.Sprint(only == "" || only == n.Description.Hostname)}
		err = errors.Join(err, manager.NodeUpdate(ctx, n.ID, n.Version, n.Spec))
	}
	return err
}

func (s *swarmContender) deploy(ctx context.Context, host, clientHost string) error {
	image, err := s.engines[0].ImageInspect(ctx, busybox)
	if err == nil {
		err = lab.Poll(ctx, func() error { return s.admit(ctx, host) })
	}
	if err != nil {
		return err
	}
	spec := swarm.ServiceSpec{
		Annotations:  swarm.Annotations{Name: "web"},
		EndpointSpec: &swarm.EndpointSpec{Mode: swarm.ResolutionModeDNSRR}, // a virtual address needs IPVS
		TaskTemplate: swarm.TaskSpec{
			ContainerSpec: &swarm.ContainerSpec{Image: image.ID, Command: []string{"sh", "-c", serveScript}, StopSignal: "KILL"},
			Networks:      []swarm.NetworkAttachmentConfig{{Target: serviceNetwork}},
			Placement:     &swarm.Placement{Constraints: []string{"node.labels.admits==true"}},
		},
	}
	if _, err := s.engines[0].ServiceCreate(ctx, spec, swarm.ServiceCreateOptions{}); err != nil {
		return fmt.Errorf("create the service: %w", err)
	}
	err = lab.Poll(ctx, func() error {
		running, err := s.engine[host].ContainerList(ctx, container.ListOptions{})
		if err != nil || len(running) == 0 {
			return errors.Join(err, fmt.Errorf("the service does not run on %s", host))
		}
		return s.admit(ctx, "")
	})
	if err != nil {
		return err
	}
	client := s.engine[clientHost]
	return lab.Poll(ctx, func() error { // after an election, Swarm may not find its network at once
		if err := client.run(ctx, "client", askScript, container.Config{}, container.HostConfig{}); err != nil {
			return errors.Join(err, client.remove(ctx, "client"))
		}
		return nil
	})
}

func (s *swarmContender) clear(ctx context.Context) error {
	if err := s.engines[0].ServiceRemove(ctx, "web"); err != nil {
		return err
	}
	return vacant(ctx, s.engines)
}
