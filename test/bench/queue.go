package main

import (
	"context"
	"fmt"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/sched"
)

const queueHosts = 50

// queue measures what the leader does each second while many containers wait for GPUs, and how long users
// wait for an answer about them.
func (b *bench) queue(ctx context.Context) error {
	hosts, queued := b.size(queueHosts, 10), b.size(500, 50)
	f, err := newFleet(ctx, hosts, gpusPerHost)
	if err != nil {
		return err
	}
	defer f.stop()
	if err := f.enqueue(ctx, queued); err != nil {
		return err
	}
	var next, queue, why, ps sample
	for i := range 3*b.n + 1 {
		f.log.View(func(l *ledger.Ledger) {
			began := time.Now()
			l.Next(began, func(*ledger.Placement, string) bool { return true })
			next.add(time.Since(began))
		})
		if err := f.list(&queue, "/ddocker/queue", `"Wants":`, queued); err != nil {
			return err
		}
		// That container is not on the asked host, which has no node here.
		if err := f.list(&why, fmt.Sprint("/ddocker/why/waits-", queued*4/5+2), `"Lacks":`, hosts); err != nil {
			return err
		}
		if err := f.ps(&ps); err != nil {
			return err
		}
		if i == 0 { // the first round warms up
			next, queue, why, ps = sample{}, sample{}, sample{}, sample{}
		}
	}
	of := fmt.Sprintf("%d queued containers, %d hosts", queued, hosts)
	b.report("order and estimates, "+of, next.median(), "%.2f ms", next.String())
	b.report("  ddocker queue", queue.median(), "%.2f ms", queue.String())
	b.ratio("ddocker why ÷ docker ps -a, "+of, why, ps, 1.5)
	return nil
}

// enqueue puts containers of ten users into the queue for GPUs. Only the ledger knows them, so lists of containers do not grow.
func (f *mockedFleet) enqueue(ctx context.Context, count int) error {
	for i := range count {
		name, host := fmt.Sprint("waits-", i), f.hosts[i%len(f.hosts)].id
		wait := &ledger.Reserve{
			Placement: name, Name: name, Image: busybox, Owner: fmt.Sprint("user", i%10), Candidates: []string{host}, Wait: true,
			Request: sched.Request{MilliCPU: sched.Core, GPUs: make([]sched.GPURequest, 1+i%2)},
		}
		if err := f.propose(ctx, ledger.Command{Reserve: wait}); err != nil {
			return err
		}
		if err := f.propose(ctx, ledger.Command{Confirm: &ledger.Confirm{Placement: name, Node: host, Container: name}}); err != nil {
			return err
		}
	}
	return nil
}
