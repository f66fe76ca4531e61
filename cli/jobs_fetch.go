package cli

import (
	"context"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"

	"github.com/spf13/cobra"

	"ddocker/cli/jobs"
	"ddocker/protocol"
)

func newJobsFetch(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "fetch NAME PATH [DIRECTORY]",
		Short: "Copy a file or directory of each member to this machine",
		Long: "Copy a file, or the content of a directory, from each member that has started to DIRECTORY/MEMBER on this " +
			"machine. A relative PATH starts at the member's working directory. DIRECTORY defaults to the current directory. " +
			"Files of the same name are replaced.",
		Example:           "  ddocker jobs fetch lr out results    # results/lr-1/, results/lr-2/, ...",
		Args:              named(2, 3, 1),
		ValidArgsFunction: a.completeNames(1, jobNames),
		RunE: func(c *cobra.Command, args []string) error {
			return a.fetchJob(c.Context(), args[0], args[1], append(args, ".")[2])
		},
	}
}

func (a *app) fetchJob(ctx context.Context, name, from, to string) error {
	cluster, err := a.connect()
	if err != nil {
		return err
	}
	job, err := cluster.jobOrMember(ctx, name)
	if err != nil {
		return err
	}
	var names []string
	requeued := 0
	for _, m := range job.Members {
		if m.State != protocol.JobDone && m.Started.IsZero() {
			continue
		}
		if names = append(names, m.Name); m.State == protocol.JobWaits {
			requeued++
		}
	}
	if len(names) == 0 {
		return fmt.Errorf(`no member of job %[1]s has started: see "ddocker jobs %[1]s"`, name)
	}
	if len(names) < job.Size() || job.Runs+requeued > 0 {
		warning := fmt.Sprintf("job %s is not complete: %d still running, %d not started", name, job.Runs, job.Size()-len(names))
		if requeued > 0 {
			warning += fmt.Sprintf(", %d queued again", requeued)
		}
		a.warn(warning)
	}
	return a.each(ctx, names, func(member string) error {
		if err := a.fetchMember(ctx, cluster, member, from, to); err != nil {
			return fmt.Errorf("fetch from %s: %w", member, err)
		}
		fmt.Fprintln(a.Stdout, filepath.Join(to, member))
		return nil
	})
}

func (a *app) fetchMember(ctx context.Context, cluster *connection, member, from, to string) error {
	if !path.IsAbs(from) {
		config, err := cluster.containerConfig(ctx, member)
		if err != nil {
			return err
		}
		from = path.Join("/", config.WorkingDir, from)
	}
	return transfer(ctx, func(ctx context.Context, watch func(io.Reader) io.Reader) error {
		archive, stat, err := cluster.docker.CopyFromContainer(ctx, member, path.Clean(from))
		if err == nil && stat.LinkTarget != "" {
			archive.Close()
			archive, _, err = cluster.docker.CopyFromContainer(ctx, member, linkTarget(path.Clean(from), stat.LinkTarget))
		}
		if err != nil {
			return err
		}
		defer archive.Close()
		dir, err := openBelow(to, member)
		if err != nil {
			return err
		}
		defer dir.Close()
		skipped, err := jobs.Unpack(watch(archive), dir, a.System)
		if len(skipped) > 0 {
			a.warn(fmt.Sprintf("%s: left out %s, such as %q: devices, links that lead outside the directory, and names that this system does not allow are not fetched", member, count(len(skipped), "path"), skipped[0]))
		}
		return err
	})
}

// openBelow makes and opens a directory that is inside parent, whatever its name is.
func openBelow(parent, name string) (*os.Root, error) {
	if err := os.MkdirAll(parent, 0o777); err != nil {
		return nil, err
	}
	root, err := os.OpenRoot(parent)
	if err != nil {
		return nil, err
	}
	defer root.Close()
	if err := root.MkdirAll(name, 0o777); err != nil {
		return nil, err
	}
	return root.OpenRoot(name)
}
