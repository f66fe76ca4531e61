package dataset

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/command/completion"
	"ddocker/cli/command/container"
	"ddocker/cli/command/job/batch"
	"ddocker/cli/console"
	"ddocker/cli/syntax"
	"ddocker/cli/table"
	"ddocker/protocol"
)

// download is one run of "dataset cp".
type download struct {
	app      *command.App
	progress *progress
	received int64

	ref, path, destination string
	quiet                  bool
}

func newCopy(a *command.App) *cobra.Command {
	o := &download{app: a}
	c := &cobra.Command{
		Use:   "cp [OPTIONS] [OWNER/]NAME[@VERSION][:PATH] DEST_PATH|-",
		Short: "Copy files from a dataset",
		Long: "Copy a file or directory from a dataset to this machine. Without PATH, all files go into DEST_PATH. " +
			"If PATH is a link, its target is copied. With '-', a tar archive goes to standard output.\n\n" +
			"Nothing is overwritten. A directory that has files of another version is refused, and a single file of the same name becomes FILE~1.",
		Example:           "  ddocker dataset cp imagenet:/labels.csv .\n  ddocker dataset cp models@2 ./models\n  ddocker dataset cp models - | tar t",
		Args:              syntax.Arguments(2, 2),
		ValidArgsFunction: completion.Names(a, 1, completion.DatasetNames),
		RunE: func(c *cobra.Command, args []string) error {
			if _, isRemote := container.ParsePlace(args[1], a.System); isRemote || args[1] == "" {
				return errors.New(`the destination must be a path on this machine. A dataset is read-only: add a version with "ddocker dataset create NAME PATH"`)
			}
			o.ref, o.path, _ = strings.Cut(args[0], ":")
			if o.destination = args[1]; path.Clean("/"+o.path) == "/" {
				o.path = "/."
			}
			if _, err := protocol.ParseDatasetRef(o.ref); err != nil {
				return fmt.Errorf("the source must be a dataset, because datasets are read-only: %w", err)
			}
			return apiclient.Transfer(c.Context(), o.run)
		},
	}
	c.Flags().BoolVarP(&o.quiet, "quiet", "q", false, "Show no progress")
	return c
}

func (o *download) run(ctx context.Context, watch func(io.Reader) io.Reader) error {
	if o.destination == "-" && console.IsTerminal(o.app.Stdout) {
		return errors.New("a tar archive cannot be shown on a terminal: redirect the output, or name a destination")
	}
	cluster, err := o.app.Connect()
	if err != nil {
		return err
	}
	o.progress = newProgress(o.app.Stderr, o.quiet || o.destination == "-" || !console.IsTerminal(o.app.Stderr))
	defer o.progress.clear()
	explain := func(err error) error {
		return explainBreak(err, "the copy from dataset "+o.ref, `see "ddocker dataset ls", and try again`)
	}
	query := url.Values{"path": {o.path}}
	answer, err := cluster.Send(ctx, http.MethodGet, protocol.FillPath(protocol.PathDatasetArchive, o.ref), query, nil)
	if err != nil {
		return explain(err)
	}
	defer answer.Body.Close()
	tellChoice(o.app, o.ref, answer.Header, o.quiet)

	if archive := io.TeeReader(watch(answer.Body), o); o.destination == "-" {
		_, err = io.Copy(console.Raw(o.app.Stdout), archive)
	} else {
		err = o.extract(archive, func(dir *os.Root) error { return o.checkDestination(ctx, cluster, answer.Header, dir) })
	}
	if _, isNetwork := errors.AsType[*net.OpError](err); isNetwork || errors.Is(err, io.ErrUnexpectedEOF) {
		return explain(err)
	}
	if err == nil {
		o.progress.say("Successfully copied %s to %s", table.DiskSize(o.received), o.destination)
	}
	return err
}

// Write counts what has arrived.
func (o *download) Write(p []byte) (int, error) {
	o.received += int64(len(p))
	o.progress.show("Copying", o.received, 0)
	return len(p), nil
}

// extract writes the archive. A directory that is to get all of its entries must first pass a check.
func (o *download) extract(archive io.Reader, check func(*os.Root) error) error {
	var head bytes.Buffer
	first, err := tar.NewReader(io.TeeReader(archive, &head)).Next()
	if err != nil {
		return err
	}
	dir, file, err := o.prepareDestination(first.Typeflag == tar.TypeDir)
	if err != nil {
		return err
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()

	if file == "" {
		if err := check(root); err != nil {
			return err
		}
	}

	tell := func(sentence string) {
		o.progress.clear()
		fmt.Fprintln(o.app.Stderr, sentence)
	}
	result, err := batch.Unpack(io.MultiReader(&head, archive), root, o.app.System, batch.Selection{As: file, Tell: tell})
	if err != nil {
		return err
	}
	if len(result.Skipped) > 0 {
		return fmt.Errorf("copied all but %s", batch.DescribeSkipped(result.Skipped))
	}
	return nil
}

// prepareDestination returns the directory to write into, and the name that a single file gets. The rules are those of docker cp.
func (o *download) prepareDestination(isDir bool) (dir, file string, err error) {
	target := o.destination
	switch info, err := os.Stat(target); {
	case err == nil && info.IsDir():
		if path.Base(o.path) != "." {
			target = filepath.Join(target, path.Base(path.Clean("/"+o.path)))
		}
	case err == nil && isDir:
		return "", "", fmt.Errorf("cannot copy a directory to the file %s", target)
	case err == nil && !info.Mode().IsRegular():
		return "", "", fmt.Errorf("the destination %s must be a directory or a regular file", target)
	case err == nil:
		if target, err = filepath.EvalSymlinks(target); err != nil {
			return "", "", err
		}
	}
	if !isDir {
		return filepath.Dir(target), filepath.Base(target), nil
	}
	if err := os.Mkdir(target, 0o777); err != nil && !errors.Is(err, fs.ErrExist) {
		return "", "", err
	}
	return target, "", nil
}
