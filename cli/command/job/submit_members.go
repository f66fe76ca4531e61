package job

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/command/container"
	"ddocker/cli/command/image"
	"ddocker/cli/command/job/batch"
	"ddocker/cli/console"
	"ddocker/protocol"
)

// createMembers makes a member for each point, and stops at the first failure. Those that were made stay. Size is the
// number of members that the job is to have. It may return errOvertaken.
func createMembers(ctx context.Context, a *command.App, cluster *apiclient.Connection, o *submitOptions, points []batch.Point, size int) error {
	if len(points) == 0 {
		fmt.Fprintf(a.Stderr, "Job %s already has all its members, with this code and these inputs, so no more were added.\n", o.Name)
		return nil
	}
	if o.mpi {
		if err := o.setKey(); err != nil {
			return err
		}
	}

	var mu sync.Mutex // guards the variables below, and standard error
	mayLackVolumes, awaitsCopy := false, false
	versions := container.VersionTeller{Quiet: o.Pull.Quiet}
	made, waiting, warned, shown := 0, 0, false, console.IsTerminal(a.Stderr) && len(points) > apiclient.AtOnce
	create := func(ctx context.Context, p batch.Point) error {
		request := o.memberRequest(p)
		if p.Index > 0 && o.nodes == 0 {
			request.Config.Labels[protocol.LabelSweepSize] = strconv.Itoa(size)
		}
		if p.Index == 1 && o.nodes == 0 {
			o.template().DescribeSweep(points, request.Config.Labels)
		}
		created, err := container.Create(ctx, cluster, request)
		if o.isOvertaken(ctx, cluster, p, err) {
			return errOvertaken
		}
		if err != nil {
			return err
		}
		mu.Lock()
		defer mu.Unlock()
		versions.Tell(a, created.Header)
		if made++; made == 1 { // the others have the same, but for the one about the share
			container.PassWarnings(a, created)
			mayLackVolumes = len(created.Warnings) > 0
		} else if !warned {
			a.PassWarning(created.Header)
		}
		warned = warned || created.Header.Get(protocol.HeaderWarning) != ""
		awaitsCopy = awaitsCopy || created.Header.Get(protocol.HeaderAwaitsCopy) == "true"
		if created.Waits {
			waiting++
		}
		if shown {
			fmt.Fprintf(console.Raw(a.Stderr), "%d of %d\r", made, len(points))
		}
		return nil
	}
	// The first goes alone: it may need a pull, and what is wrong with it is wrong with all.
	if err := image.WithImage(ctx, a, cluster, o.Image, o.Pull, func() error { return create(ctx, points[0]) }); err != nil {
		return err
	}
	isFirstQueued := waiting > 0
	shareNewRun(ctx, a, cluster, o)

	// The last member of an unnamed job goes alone too: it decides which submit gets the job.
	together := points[1:]
	hasDecider := o.series != nil && len(together) > 0
	if hasDecider {
		together = together[:len(together)-1]
	}
	var hasRival atomic.Bool
	group, rest := errgroup.WithContext(ctx)
	group.SetLimit(apiclient.AtOnce)
	for _, p := range together {
		group.Go(func() error {
			if err := create(rest, p); !errors.Is(err, errOvertaken) {
				return err
			}
			hasRival.Store(true)
			return nil
		})
	}
	err := group.Wait()
	if err == nil && hasDecider {
		err = create(ctx, points[len(points)-1])
	} else if err == nil && hasRival.Load() { // the creates of a killed submit may still be undone
		err = errOvertaken
	}

	switch before := size - len(points); {
	case errors.Is(err, errOvertaken):
	case err != nil:
		fmt.Fprintf(a.Stderr, "Job %[1]s has %[2]d of its %[3]d members. To add the others, repeat the command with --name %[1]s. To stop the job, run \"ddocker jobs stop %[1]s\".\n", o.Name, before+made, size)
	case o.nodes > 0:
		tellGang(ctx, a, cluster, o.Name)
	case made < size:
		fmt.Fprintf(a.Stderr, "Job %s had %d of its %d members. Added the others: %d running, %d queued.\n", o.Name, size-made, size, made-waiting, waiting)
	case size > 1:
		fmt.Fprintln(a.Stderr, describeSweepStart(ctx, cluster, o.Name, o.memberName(points[0]), size, waiting, isFirstQueued))
	case waiting > 0:
		fmt.Fprintf(a.Stderr, "Job %[1]s is queued: \"ddocker why %[2]s\" says why.\n", o.Name, protocol.MemberName(o.Name, points[0].Index))
	case mayLackVolumes && cluster.AwaitsVolumes(ctx, protocol.MemberName(o.Name, points[0].Index)):
		fmt.Fprintf(a.Stderr, "Job %s starts when its volumes have arrived.\n", o.Name)
	default:
		fmt.Fprintln(a.Stderr, describeStart(ctx, cluster, o.Name, o.memberName(points[0])))
	}
	if awaitsCopy && err == nil && o.nodes == 0 { // tellGang has named the copy
		fmt.Fprintf(a.Stderr, "Free hosts need a copy of its data or image first: \"ddocker jobs %s\" shows the progress, or what prevents the copy.\n", o.Name)
	}
	return err
}
