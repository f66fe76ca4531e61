package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/client"

	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// perSweep is the number of members in each job that has ended.
const perSweep = 10

// ended measures the list of jobs in a cluster with a long history, and with a tenth of it.
func (b *bench) ended(ctx context.Context) error {
	f, err := newFleet(ctx, b.size(queueHosts, 2), 0)
	if err != nil {
		return err
	}
	defer f.stop()
	var jobs, ps [2]sample
	has, members := 0, [2]int{b.size(500, perSweep), b.size(5000, 10*perSweep)}
	for side, n := range members {
		for ; has < n; has++ {
			if err := f.addEnded(ctx, f.hosts[has%len(f.hosts)], &ledger.Job{Name: fmt.Sprint("sweep", has/perSweep), Index: 1 + has%perSweep}); err != nil {
				return err
			}
		}
		for i := range 3*b.n + 1 {
			err := errors.Join(f.list(&jobs[side], protocol.PathJobs, fmt.Sprintf(`"Done":%d,`, perSweep), n/perSweep),
				f.list(&ps[side], "/v1.41/containers/json?all=1", `"Names":`, len(f.hosts)*perHost+n))
			if err != nil {
				return err
			}
			if i == 0 { // the first round warms up
				jobs[side], ps[side] = sample{}, sample{}
			}
		}
	}
	b.ratio(fmt.Sprintf("ddocker jobs ÷ docker ps -a, %d members that have ended, %d hosts", members[1], len(f.hosts)), jobs[1], ps[1], 1.5)
	b.ratio(fmt.Sprintf("  with %d", members[0]), jobs[0], ps[0], 1.5)
	b.ratio(fmt.Sprintf("  ddocker jobs with %d ÷ with %d", members[1], members[0]), jobs[1], jobs[0], 0)
	return nil
}

// addEnded runs a member of a job on a host, and enters its success in the ledger.
func (f *mockedFleet) addEnded(ctx context.Context, s *mocked, job *ledger.Job) error {
	docker, err := client.NewClientWithOpts(client.WithHTTPClient(&http.Client{Transport: s.engine.RoundTripper()}), client.WithVersion("1.41"))
	if err != nil {
		return err
	}
	name := protocol.MemberName(job.Name, job.Index)
	made, err := docker.ContainerCreate(ctx, &container.Config{Image: busybox, Cmd: []string{"echo"}}, nil, nil, nil, name)
	if err == nil {
		err = docker.ContainerStart(ctx, made.ID, container.StartOptions{})
	}
	if err != nil {
		return err
	}
	placed, _, err := f.log.Propose(ctx, ledger.Command{Reserve: &ledger.Reserve{
		Placement: name, Name: name, Image: busybox, Owner: "alice", Candidates: []string{s.id}, Wait: true, Job: job,
	}})
	if err != nil {
		return err
	}
	return errors.Join(
		f.propose(ctx, ledger.Command{Confirm: &ledger.Confirm{Placement: name, Node: s.id, Container: made.ID}}),
		f.propose(ctx, ledger.Command{Begin: &ledger.Begin{Placement: name, Node: s.id}}),
		f.propose(ctx, ledger.Command{Rest: &ledger.Rest{Placement: name, Node: s.id, Container: made.ID, End: &ledger.End{At: time.Now()}, Woke: placed.Placement.Woke}}))
}
