package cli

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/spf13/cobra"
)

type startOptions struct {
	attach, interactive bool
	fromBackup          bool
	consistent, discard bool // which copy of a backup is started, and whether the other one goes
	detachKeys          string
	move                bool
	patience
}

func newStart(a *app) *cobra.Command {
	o := &startOptions{}
	c := &cobra.Command{
		Use:   "start [OPTIONS] CONTAINER [CONTAINER...]",
		Short: "Start one or more stopped containers",
		Long: "Start stopped containers on the hosts that have their files. If the host is full, add --wait to join the queue, " +
			"or --move to use another host.",
		Example: "  ddocker start abc def\n" +
			"  ddocker start --wait --move abc\n" +
			"  ddocker start -ai abc",
		Args:              named(1, -1, -1),
		ValidArgsFunction: a.completeNames(0, stoppedNames),
		RunE: func(c *cobra.Command, args []string) error {
			if (o.consistent || o.discard) && !o.fromBackup {
				return errors.New("--consistent and --discard-other-copy need --from-backup")
			}
			if o.attach || o.interactive {
				if len(args) > 1 {
					return errors.New("cannot attach to several containers at once: start them without -a and -i")
				}
				return a.orFromBackup(c.Context(), o, func(name string) error {
					return a.startOrOffer(c.Context(), o, name, func(o *startOptions) error { return a.startAttached(c.Context(), o, []string{name}) })
				})(args[0])
			}
			return a.start(c.Context(), o, args)
		},
	}
	c.Flags().BoolVarP(&o.attach, "attach", "a", false, "Attach STDOUT/STDERR")
	c.Flags().BoolVarP(&o.interactive, "interactive", "i", false, "Attach container's STDIN")
	c.Flags().BoolVar(&o.move, "move", false, "Move the container with its files if its host is full or drained, or lacks its volume. With --wait, take the first host that frees up")
	o.patienceFlags(c)
	c.Flags().BoolVar(&o.fromBackup, "from-backup", false, fromBackupUsage)
	c.Flags().BoolVar(&o.consistent, "consistent", false, consistentUsage)
	c.Flags().BoolVar(&o.discard, "discard-other-copy", false, "With --from-backup: of two backups, delete the one that is not started")
	c.Flags().StringVar(&o.detachKeys, "detach-keys", "", "Override the key sequence for detaching a container")
	return c
}

func (a *app) start(ctx context.Context, o *startOptions, names []string) error {
	cluster, err := a.connect()
	if err != nil {
		return err
	}
	return a.each(ctx, names, a.orFromBackup(ctx, o, func(name string) error {
		err := a.startOrOffer(ctx, o, name, func(o *startOptions) error {
			defer a.tellIfWaiting(ctx, cluster, name)()
			return a.startOn(ctx, cluster, &o.patience, name)
		})
		if err != nil {
			return err
		}
		fmt.Fprintln(a.Stdout, name)
		return nil
	}))
}

func (c *connection) start(ctx context.Context, name string, head *answerHead) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() { // a start has no deadline while it waits for a volume
		defer cancel(context.DeadlineExceeded)
		for waits := true; waits; waits = c.awaitsVolumes(ctx, name) {
			select {
			case <-time.After(changeTimeout):
			case <-ctx.Done():
				return
			}
		}
	}()
	return head.withKind(c.docker.ContainerStart(head.record(ctx), name, container.StartOptions{}))
}

// startAttached starts one container and stays attached until the container exits or the user
// detaches. It returns the container's exit code as an exitError.
func (a *app) startAttached(ctx context.Context, o *startOptions, names []string) error {
	keys, err := detachKeys(o.detachKeys)
	if err != nil {
		return err
	}
	cluster, err := a.connect()
	if err != nil {
		return err
	}
	defer a.tellIfWaiting(ctx, cluster, names[0])()
	if o.wait {
		if err := cluster.awaitPlace(ctx, &o.patience, names[0]); err != nil {
			return err
		}
	}
	s, id, err := cluster.attach(ctx, names[0], o)
	if err != nil {
		return err
	}
	s.detachKeys = keys
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	exited, failed := cluster.docker.ContainerWait(ctx, id, container.WaitConditionNextExit)
	if err := a.startOn(ctx, cluster, &o.patience, id); err != nil {
		s.conn.Close()
		return err
	}
	a.noteJoined(id)
	if err := a.join(ctx, s); err != nil {
		if errors.Is(err, errDetached) {
			return nil
		}
		return err
	}
	return exitOf(exited, failed)
}

// attach opens the streams of a container that is about to start. It also returns the container's
// ID.
func (c *connection) attach(ctx context.Context, name string, o *startOptions) (stream, string, error) {
	brief, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	found, err := c.docker.ContainerInspect(brief, name)
	if err != nil {
		return stream{}, "", err
	}
	s := stream{stdin: o.interactive && found.Config.OpenStdin, tty: found.Config.Tty}
	s.resize = func(ctx context.Context, height, width uint) error {
		ctx, cancel := context.WithTimeout(ctx, readTimeout)
		defer cancel()
		return c.docker.ContainerResize(ctx, found.ID, container.ResizeOptions{Height: height, Width: width})
	}
	s.conn, err = c.docker.ContainerAttach(ctx, found.ID, container.AttachOptions{
		Stream: true, Stdin: s.stdin, Stdout: true, Stderr: true, DetachKeys: o.detachKeys,
	})
	return s, found.ID, err
}

// exitOf waits until a container ends, and returns its exit code as an exitError.
func exitOf(exited <-chan container.WaitResponse, failed <-chan error) error {
	select {
	case err := <-failed:
		return fmt.Errorf("wait for the container: %w", err)
	case end := <-exited:
		if end.StatusCode != 0 {
			return exitError{code: int(end.StatusCode)}
		}
		return nil
	}
}
