package container

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/spf13/cobra"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/command/backup"
	"ddocker/cli/command/completion"
	"ddocker/cli/syntax"
)

type startOptions struct {
	attach, interactive bool
	fromBackup, yes     bool
	consistent, discard bool // which copy of a backup is started, and whether the other one goes
	at                  backup.At
	emptyVolumes        bool
	detachKeys          string
	move, failover      bool
	Patience
}

// NewStart returns the command "ddocker start".
func NewStart(a *command.App) *cobra.Command {
	o := &startOptions{}
	c := &cobra.Command{
		Use:   "start [OPTIONS] CONTAINER [CONTAINER...]",
		Short: "Start one or more stopped containers",
		Long: "Start stopped containers on the hosts that have their files. If the host is full, add --wait to join the queue, " +
			"or --move to use another host.",
		Example: "  ddocker start abc def\n" +
			"  ddocker start --wait --move abc\n" +
			"  ddocker start -ai abc",
		Args:              syntax.Named(1, -1, -1),
		ValidArgsFunction: completion.Names(a, 0, completion.StoppedNames),
		RunE: func(c *cobra.Command, args []string) error {
			if (o.consistent || o.discard || o.at.IsSet() || o.emptyVolumes) && !o.fromBackup {
				return errors.New("--at, --empty-volumes, --consistent and --discard-other-copy need --from-backup")
			}
			if o.yes && !o.fromBackup {
				return errors.New("--yes needs --from-backup")
			}
			if o.failover {
				return failOver(c.Context(), a, args)
			}
			if o.attach || o.interactive {
				if len(args) > 1 {
					return errors.New("cannot attach to several containers at once: start them without -a and -i")
				}
				return orFromBackup(c.Context(), a, o, func(name string) error {
					return startOrOffer(c.Context(), a, o, name, func(o *startOptions) error { return startAttached(c.Context(), a, o, []string{name}) })
				})(args[0])
			}
			return runStart(c.Context(), a, o, args)
		},
	}
	c.Flags().BoolVarP(&o.attach, "attach", "a", false, "Attach STDOUT/STDERR")
	c.Flags().BoolVarP(&o.interactive, "interactive", "i", false, "Attach container's STDIN")
	c.Flags().BoolVar(&o.move, "move", false, "Move the container if its host is full, drained or lacks its volume. With --wait, take the first host that frees up")
	o.patienceFlags(c)
	c.Flags().BoolVar(&o.fromBackup, "from-backup", false, fromBackupUsage)
	c.Flags().BoolVarP(&o.yes, "yes", "y", false, "With --from-backup: do not ask before a container is replaced, or a finished job runs again")
	c.Flags().BoolVar(&o.consistent, "consistent", false, consistentUsage)
	c.Flags().BoolVar(&o.discard, "discard-other-copy", false, "With --from-backup: save time and disk space by using up the restore points on the new host")
	c.Flags().BoolVar(&o.emptyVolumes, "empty-volumes", false, "With --from-backup: accept empty volumes where no backup exists")
	o.at.AddFlag(c)
	c.Flags().StringVar(&o.detachKeys, "detach-keys", "", "Override the key sequence for detaching a container")
	c.Flags().BoolVar(&o.failover, "failover", false, "Fail over now, if the machine is down or hangs. The old container may still be running")
	for _, other := range []string{"attach", "interactive", "from-backup"} {
		c.MarkFlagsMutuallyExclusive("failover", other)
	}
	return c
}

func runStart(ctx context.Context, a *command.App, o *startOptions, names []string) error {
	cluster, err := a.Connect()
	if err != nil {
		return err
	}
	return a.Each(ctx, names, orFromBackup(ctx, a, o, func(name string) error {
		err := startOrOffer(ctx, a, o, name, func(o *startOptions) error {
			defer tellIfWaiting(ctx, a, cluster, name)()
			return startOn(ctx, a, cluster, &o.Patience, name)
		})
		if err != nil {
			return err
		}
		fmt.Fprintln(a.Stdout, name)
		return nil
	}))
}

func startContainer(ctx context.Context, c *apiclient.Connection, name string, head *apiclient.AnswerHead) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() { // a start has no deadline while it waits for a volume or dataset
		defer cancel(context.DeadlineExceeded)
		for waits := true; waits; waits = c.AwaitsVolumes(ctx, name) {
			select {
			case <-time.After(apiclient.ChangeTimeout):
			case <-ctx.Done():
				return
			}
		}
	}()
	return head.WithKind(c.Docker.ContainerStart(head.Record(ctx), name, container.StartOptions{}))
}

// startAttached starts one container and stays attached until the container exits or the user
// detaches. It returns the container's exit code as an ExitError.
func startAttached(ctx context.Context, a *command.App, o *startOptions, names []string) error {
	keys, err := detachKeys(o.detachKeys)
	if err != nil {
		return err
	}
	cluster, err := a.Connect()
	if err != nil {
		return err
	}
	stopTelling := tellIfWaiting(ctx, a, cluster, names[0])
	defer stopTelling()
	if o.Wait {
		if err := awaitPlace(ctx, cluster, &o.Patience, names[0]); err != nil {
			return err
		}
	}
	s, id, err := attach(ctx, cluster, names[0], o)
	if err != nil {
		return err
	}
	s.detachKeys = keys
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	exited, failed := cluster.Docker.ContainerWait(ctx, id, container.WaitConditionNextExit)
	if err := startOn(ctx, a, cluster, &o.Patience, id); err != nil {
		s.conn.Close()
		return err
	}
	stopTelling()
	noteJoined(a, id)
	if err := join(ctx, a, s); err != nil {
		if errors.Is(err, errDetached) {
			return nil
		}
		return err
	}
	return exitOf(exited, failed)
}

// attach opens the streams of a container that is about to start. It also returns the container's
// ID.
func attach(ctx context.Context, c *apiclient.Connection, name string, o *startOptions) (stream, string, error) {
	brief, cancel := context.WithTimeout(ctx, apiclient.ReadTimeout)
	defer cancel()
	found, err := c.Docker.ContainerInspect(brief, name)
	if err != nil {
		return stream{}, "", err
	}
	s := stream{stdin: o.interactive && found.Config.OpenStdin, tty: found.Config.Tty}
	s.resize = func(ctx context.Context, height, width uint) error {
		ctx, cancel := context.WithTimeout(ctx, apiclient.ReadTimeout)
		defer cancel()
		return c.Docker.ContainerResize(ctx, found.ID, container.ResizeOptions{Height: height, Width: width})
	}
	s.conn, err = c.Docker.ContainerAttach(ctx, found.ID, container.AttachOptions{
		Stream: true, Stdin: s.stdin, Stdout: true, Stderr: true, DetachKeys: o.detachKeys,
	})
	return s, found.ID, err
}

// exitOf waits until a container ends, and returns its exit code as an ExitError.
func exitOf(exited <-chan container.WaitResponse, failed <-chan error) error {
	select {
	case err := <-failed:
		return fmt.Errorf("wait for the container: %w", err)
	case end := <-exited:
		if end.StatusCode != 0 {
			return command.ExitError{Code: int(end.StatusCode)}
		}
		return nil
	}
}
