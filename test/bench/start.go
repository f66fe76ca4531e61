package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sync/errgroup"

	"ddocker/consensus"
	"ddocker/consensus/ledger"
	"ddocker/sched"
)

// start measures how soon a server with the ledger of a large cluster can be read after a power
// failure, when its log is nearly long enough for the next snapshot.
func (b *bench) start(ctx context.Context) error {
	hosts, dir := b.size(1000, 10), filepath.Join(b.dir, "start")
	var state tally
	var took sample
	err := withServer(ctx, dir, func(c *consensus.Consensus) error {
		err := fillLedger(ctx, c, hosts)
		ledger.See(c, (*ledger.Ledger).Snapshot).WriteTo(&state) // a tally never fails
		for i := range b.few() {
			err = errors.Join(err, os.CopyFS(fmt.Sprint(dir, i), os.DirFS(dir)))
		}
		return err
	})
	for i := 0; i < b.few() && err == nil; i++ {
		began := time.Now()
		err = withServer(ctx, fmt.Sprint(dir, i), func(c *consensus.Consensus) error {
			took.add(time.Since(began))
			if n := ledger.See(c, (*ledger.Ledger).NodeCount); n != hosts {
				return fmt.Errorf("it knows %d hosts", n)
			}
			return nil
		})
	}
	if err == nil {
		b.report(fmt.Sprintf("a server's start until its ledger of %d hosts (%d MB) is current", hosts, state/1e6), took.median()/1000, "%.2f s", took.String())
	}
	return err
}

// fillLedger gives each host 60 images and 20 containers, takes a snapshot, and adds four reports a host.
func fillLedger(ctx context.Context, c *consensus.Consensus, hosts int) error {
	var failed error
	forAll := func(command func(id string) ledger.Command) {
		var all errgroup.Group
		all.SetLimit(clients)
		for i := range hosts {
			all.Go(func() error { _, _, err := c.Propose(ctx, command(hostID(i))); return err })
		}
		failed = errors.Join(failed, all.Wait())
	}
	report := func(port uint16) {
		forAll(func(id string) ledger.Command {
			o := ledger.Observe{Node: id, Ports: []sched.Socket{{Number: port, Proto: "tcp"}}}
			for i := range 60 {
				o.Images = append(o.Images, ledger.Holding{ID: fmt.Sprintf("sha256:%064d", i), Names: []string{fmt.Sprintf("lab/%0200d:latest", i)}, Size: 1e9})
			}
			return ledger.See(c, func(l *ledger.Ledger) ledger.Command { return l.Report(o) })
		})
	}
	_, _, failed = c.Propose(ctx, ledger.Command{Raise: &ledger.Raise{To: ledger.Version}})
	forAll(func(id string) ledger.Command {
		return ledger.Command{Register: &ledger.Register{Node: id, Name: id, Capacity: ledger.Capacity{Cores: sched.CPUs(0, 1, 2, 3), Memory: 64 << 30}}}
	})
	report(22)
	for i := range 20 {
		forAll(func(id string) ledger.Command {
			name := fmt.Sprint(id, "-", i)
			return ledger.Command{Reserve: &ledger.Reserve{Placement: name, Name: name, Image: busybox, Candidates: []string{id}, Labels: map[string]string{"job": fmt.Sprintf("%0300d", i)}}}
		})
	}
	failed = errors.Join(failed, c.Snapshot(ctx))
	for port := range uint16(4) {
		report(8000 + port)
	}
	return failed
}

func hostID(i int) string { return fmt.Sprintf("%032d", i) }

// withServer runs the only server of a cluster on the stores in dir, and calls use when it can be read.
func withServer(ctx context.Context, dir string, use func(*consensus.Consensus) error) error {
	quiet := slog.New(slog.DiscardHandler)
	stores, err := consensus.OpenStores(dir, quiet)
	if err != nil {
		return err
	}
	streams, err := net.Listen("unix", dir+".sock")
	if err != nil {
		return err
	}
	c, err := consensus.Open(consensus.Config{
		ID: hostID(0), Stores: stores, Streams: streams, Address: streams.Addr().String, Logger: quiet,
		Dial:    func(context.Context, string, string) (net.Conn, error) { return nil, net.ErrClosed },
		Forward: func(context.Context, string, []byte) ([]byte, error) { return nil, net.ErrClosed },
		Resolve: func(string) (string, bool) { return "", false },
		Members: func() []consensus.Member { return nil },
	})
	if err == nil && c.Fresh() {
		err = c.Found(ctx)
	}
	if err != nil {
		return err
	}
	ctx, stop := context.WithCancel(ctx)
	ended := make(chan error, 1)
	go func() { ended <- c.Run(ctx) }()
	if err = c.Read(ctx); err == nil {
		err = use(c)
	}
	stop()
	return errors.Join(err, <-ended)
}
