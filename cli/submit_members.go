package cli

import (
	"context"
	"fmt"
	"sync"

	"golang.org/x/sync/errgroup"

	"ddocker/cli/jobs"
	"ddocker/protocol"
)

// createMembers makes a member for each point, and stops at the first failure. Those that were made stay. Size is the
// number of members that the job is to have.
func (a *app) createMembers(ctx context.Context, cluster *connection, o *submitOptions, points []jobs.Point, size int) error {
	if len(points) == 0 {
		fmt.Fprintf(a.Stderr, "Job %[1]s was already submitted, so nothing was added. \"ddocker jobs retry %[1]s\" reruns its failed members.\n", o.name)
		return nil
	}
	var mu sync.Mutex // guards the five below, and standard error
	mayLackVolumes := false
	made, waiting, warned, shown := 0, 0, false, isTerminal(a.Stderr) && len(points) > atOnce
	create := func(ctx context.Context, p jobs.Point) error {
		created, err := cluster.create(ctx, o.memberRequest(p))
		if err != nil {
			return err
		}
		mu.Lock()
		defer mu.Unlock()
		if made++; made == 1 { // the others have the same, but for the one about the share
			a.passWarnings(created)
			mayLackVolumes = len(created.Warnings) > 0
		} else if !warned {
			a.passWarning(created.header)
		}
		warned = warned || created.header.Get(protocol.HeaderWarning) != ""
		if created.waits {
			waiting++
		}
		if shown {
			fmt.Fprintf(raw(a.Stderr), "%d of %d\r", made, len(points))
		}
		return nil
	}
	// The first goes alone: it may need a pull, and what is wrong with it is wrong with all.
	if err := a.withImage(ctx, cluster, o.image, o.pull, func() error { return create(ctx, points[0]) }); err != nil {
		return err
	}
	group, rest := errgroup.WithContext(ctx)
	group.SetLimit(atOnce)
	for _, p := range points[1:] {
		group.Go(func() error { return create(rest, p) })
	}
	err := group.Wait()
	switch before := size - len(points); {
	case err != nil:
		fmt.Fprintf(a.Stderr, "Job %[1]s has %[2]d of its %[3]d members. To add the others, repeat the command with --name %[1]s. To stop the job, run \"ddocker jobs stop %[1]s\".\n", o.name, before+made, size)
	case o.nodes > 0:
		a.tellGang(ctx, cluster, o.name)
	case before > 0:
		fmt.Fprintf(a.Stderr, "Job %s had %d of its %d members. Added the others: %d running, %d queued.\n", o.name, before, size, made-waiting, waiting)
	case size > 1:
		fmt.Fprintf(a.Stderr, "Job %s has %d members: %d running, %d queued.\n", o.name, size, made-waiting, waiting)
	case waiting > 0:
		fmt.Fprintf(a.Stderr, "Job %[1]s is queued: \"ddocker why %[2]s\" says why.\n", o.name, protocol.MemberName(o.name, points[0].Index))
	case mayLackVolumes && cluster.awaitsVolumes(ctx, protocol.MemberName(o.name, points[0].Index)):
		fmt.Fprintf(a.Stderr, "Job %s starts when its volumes have arrived.\n", o.name)
	default:
		fmt.Fprintf(a.Stderr, "Job %s is running.\n", o.name)
	}
	return err
}

// awaitsVolumes reports whether a volume is moving to a container's host, or has arrived a moment ago.
func (c *connection) awaitsVolumes(ctx context.Context, name string) bool {
	var now protocol.Move
	c.get(ctx, protocol.FillPath(protocol.PathMove, name), nil, &now) // false after an error
	return now.Fetches
}
