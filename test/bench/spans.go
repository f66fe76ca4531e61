package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/machine/engine/enginetest"
	"ddocker/network/mesh"
	"ddocker/network/mesh/names"
	"ddocker/node/host"
	"ddocker/node/networks"
	"ddocker/node/nodetest"
	"ddocker/sched"
)

// Hosts share their networks in groups. Each has perSpan containers on each network of its group.
const groupHosts, groupSpans, perSpan = 4, 5, 4

// spanning is the part of one host in the networks of a large cluster. It stands in for the kernel and the name server.
type spanning struct {
	*networks.Networks
	log  *nodetest.Replica
	file string
	plan mesh.Plan
}

func (s *spanning) Ability() mesh.Ability                      { return mesh.Ability{} }
func (s *spanning) Apply(_ context.Context, p mesh.Plan) error { s.plan = p; return nil }
func (s *spanning) Probe(context.Context, string) error        { return nil }
func (s *spanning) Set(context.Context, names.Table) error     { return nil }
func (s *spanning) Notice(context.Context, string)             {}

func spanHost(i int) string { return fmt.Sprintf("id-%03d", i) }

// newSpanning returns the first of so many hosts.
func newSpanning(ctx context.Context, docker *engine.Engine, dir string, hosts int) (s *spanning, err error) {
	s = &spanning{log: nodetest.NewLog().Replica(), file: filepath.Join(dir, fmt.Sprint("networks-", hosts))}
	propose := func(c ledger.Command) {
		if err == nil {
			_, _, err = s.log.Propose(ctx, c)
		}
	}
	for i := range hosts {
		propose(ledger.Command{Register: &ledger.Register{
			Node: spanHost(i), Name: spanHost(i), Address: fmt.Sprintf("10.0.0.%d:7722", i+1), Speaks: ledger.Version,
			Capacity: ledger.Capacity{Cores: sched.CPUs(0, 1), Memory: 1 << 40},
		}})
	}
	for i := range hosts {
		propose(ledger.Command{Survey: &ledger.Survey{Node: spanHost(i), Key: spanHost(i)}})
	}
	for n := range hosts / groupHosts * groupSpans {
		network, first := fmt.Sprintf("net-%03d", n), n/groupSpans*groupHosts
		propose(ledger.Command{Define: &ledger.Define{
			Kind: ledger.Network, Name: network, Home: spanHost(first), Spec: []byte("{}"), Subnets: []ledger.Subnet{ledger.AnySubnet(ledger.SubnetBits)},
		}})
		for i := 0; i < groupHosts*perSpan && err == nil; i++ {
			node, name := spanHost(first+i%groupHosts), fmt.Sprintf("%s-%02d", network, i)
			propose(ledger.Command{Reserve: &ledger.Reserve{Placement: name, Name: name, Image: busybox, Candidates: []string{node}, Networks: []string{network}, Spread: true}})
			if i < groupHosts && err == nil {
				block := ledger.See(s.log, func(l *ledger.Ledger) int { return l.Object(ledger.Network, network).Span.BlockOf(node) })
				propose(ledger.Command{Made: &ledger.Made{Kind: ledger.Network, Name: network, Node: node, ID: fmt.Sprintf("%032x%032x", n, i), Block: block}})
			}
			propose(ledger.Command{Confirm: &ledger.Confirm{Placement: name, Container: fmt.Sprintf("%06x%06x%052x", n, i, 0)}})
		}
	}
	s.Networks = networks.New(host.New(host.Config{
		ID: spanHost(0), Log: s.log, Engine: docker, Logger: slog.New(slog.DiscardHandler),
		Spreading: host.Spreading{Mesh: s, Names: s, NetworksFile: s.file},
	}))
	if err = errors.Join(err, s.Sync(ctx)); err == nil && (len(s.plan.Networks) != groupSpans || len(s.plan.Peers) != groupHosts-1) {
		err = fmt.Errorf("the plan has %d networks and %d peers", len(s.plan.Networks), len(s.plan.Peers))
	}
	return s, err
}

// spans compares a host with the same networks in two clusters, of which one has ten times the hosts, networks and containers.
func (b *bench) spans(ctx context.Context) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	pipe := enginetest.Listen()
	go enginetest.New(enginetest.Config{}).Serve(ctx, pipe)
	docker, err := engine.New(engine.Config{Dial: pipe.Dial})
	if err != nil {
		return err
	}
	defer docker.Close()
	sizes := [2]int{b.size(200, 40), b.size(20, 4)}
	var hosts [2]*spanning
	var state [2]int64
	for i, size := range sizes {
		if hosts[i], err = newSpanning(ctx, docker, b.dir, size); err != nil {
			return err
		}
		file, err := os.Stat(hosts[i].file)
		if err != nil {
			return err
		}
		state[i] = file.Size()
	}
	var took [2]sample
	for i := range 2 * 30 * b.n {
		if err := timed(&took[i%2], func() error { return hosts[i%2].Sync(ctx) }); err != nil {
			return err
		}
	}
	b.limited(fmt.Sprintf("a host's plan for %d networks, among %d hosts ÷ among %d", groupSpans, sizes[0], sizes[1]),
		float64(state[0])/float64(state[1]), "%.2f×", 1.05, fmt.Sprintf("%d bytes ÷ %d bytes", state[0], state[1]))
	b.ratio("  its work after a change of the ledger", took[0], took[1], 1.2)
	return nil
}
