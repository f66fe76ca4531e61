package container

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"path/filepath"
	"strings"

	dockercommand "github.com/docker/cli/cli/command"
	"github.com/docker/go-units"
	"github.com/moby/go-archive"
	"github.com/moby/moby/client"
	"github.com/spf13/cobra"

	"ddocker/cli/command"
	"ddocker/cli/command/backup"
	"ddocker/cli/command/completion"
	"ddocker/cli/platform"
)

// ExtendCopy lets docker's cp also copy from one container to another, on any hosts: the archive of
// one streams into the other.
func ExtendCopy(a *command.App, docker dockercommand.Cli, c *cobra.Command) {
	toOrFrom := c.RunE
	c.Use = "cp [OPTIONS] CONTAINER:SRC_PATH DEST_PATH|-\n" +
		"        ddocker cp [OPTIONS] SRC_PATH|- CONTAINER:DEST_PATH\n" +
		"        ddocker cp [OPTIONS] CONTAINER:SRC_PATH CONTAINER:DEST_PATH"
	c.Short = "Copy files to, from or between containers"
	c.Long = strings.Replace(c.Long, "Copy files/folders between a container and the local filesystem", c.Short, 1)
	c.ValidArgsFunction = completion.Places(a, completion.ContainerNames)
	var fromBackup backupSource
	fromBackup.addFlags(c)
	c.RunE = func(c *cobra.Command, args []string) error {
		from, isFrom := ParsePlace(args[0], a.System)
		to, isTo := ParsePlace(args[1], a.System)
		if fromBackup.kind = backup.OfContainers(); c.Parent().Name() == "volume" { // see newVolumeCopy
			fromBackup.kind = backup.OfVolumes()
		}
		reading, err := fromBackup.reading(c.Context(), from.container)
		if err != nil {
			return err
		}
		explain := func(failed error) error {
			if failed != nil && fromBackup.fromBackup { // the file may be in the copy of an earlier container of that name
				if cluster, err := a.Connect(); err == nil {
					backup.TellLastCopies(c.Context(), a, cluster, fromBackup.kind, from.container)
				}
			}
			return fromBackup.explain(failed)
		}
		if !isFrom || !isTo {
			c.SetContext(reading)
			return explain(toOrFrom(c, args))
		}
		flag := func(name string) bool { return c.Flag(name).Value.String() == "true" }
		o := copyOptions{followLink: flag("follow-link"), owners: flag("archive")}
		written, err := copyAcross(c.Context(), reading, docker.Client(), from, to, o)
		if err == nil && !flag("quiet") && docker.Err().IsTerminal() {
			fmt.Fprintf(docker.Err(), "Successfully copied %s to %s\n", units.HumanSizeWithPrecision(float64(written), 3), args[1])
		}
		return explain(err)
	}
}

// place is a path inside a container.
type place struct{ container, path string }

// ParsePlace parses CONTAINER:PATH as docker's cp does: an argument that starts with a slash, a
// dot or, on Windows, a drive is a path on this machine.
func ParsePlace(text string, system platform.System) (place, bool) {
	container, path, ok := strings.Cut(text, ":")
	if !ok || system.IsRooted(text) || strings.HasPrefix(text, ".") {
		return place{}, false
	}
	return place{container, path}, container != ""
}

type copyOptions struct{ followLink, owners bool }

// copyAcross copies with the semantics of docker's cp and returns the size of the archive in bytes.
// It streams: at most one buffer is held in memory. Reading is the context for the requests about the source.
func copyAcross(ctx, reading context.Context, engines client.APIClient, from, to place, o copyOptions) (int64, error) {
	if from.path == "" || to.path == "" {
		return 0, errors.New("copy: the source and the destination both need a path: write CONTAINER:PATH")
	}
	source := archive.CopyInfo{Path: from.path, Exists: true}
	if o.followLink {
		stat, err := engines.ContainerStatPath(reading, from.container, client.ContainerStatPathOptions{Path: from.path})
		if err == nil && stat.Stat.Mode&fs.ModeSymlink != 0 {
			source.Path, source.RebaseName = archive.GetRebaseName(from.path, LinkTarget(from.path, stat.Stat.LinkTarget))
		}
	}
	read, err := engines.CopyFromContainer(reading, from.container, client.CopyFromContainerOptions{SourcePath: source.Path})
	if err != nil {
		return 0, err
	}
	defer read.Content.Close()
	source.IsDir = read.Stat.Mode.IsDir()
	counted := &counter{Reader: read.Content}
	content := io.NopCloser(counted)
	if source.RebaseName != "" {
		_, base := archive.SplitPathDirEntry(source.Path)
		content = archive.RebaseArchiveEntries(content, base, source.RebaseName)
	}
	target, err := destination(ctx, engines, to)
	if err != nil {
		return 0, err
	}
	dir, content, err := archive.PrepareArchiveCopy(content, source, target)
	if err != nil {
		return 0, err
	}
	defer content.Close()
	_, err = engines.CopyToContainer(ctx, to.container, client.CopyToContainerOptions{
		DestinationPath: dir, Content: content, CopyUIDGID: o.owners,
	})
	return counted.bytes, err
}

// destination returns what exists at the place to copy to. If the place cannot be read, the copy
// itself decides: the parent directory may exist.
func destination(ctx context.Context, engines client.APIClient, to place) (archive.CopyInfo, error) {
	found := archive.CopyInfo{Path: to.path}
	stat, err := engines.ContainerStatPath(ctx, to.container, client.ContainerStatPathOptions{Path: to.path})
	if err == nil && stat.Stat.Mode&fs.ModeSymlink != 0 {
		found.Path = LinkTarget(to.path, stat.Stat.LinkTarget)
		stat, err = engines.ContainerStatPath(ctx, to.container, client.ContainerStatPathOptions{Path: found.Path})
	}
	if err != nil {
		return found, nil
	}
	if err := dockercommand.ValidateOutputPathFileMode(stat.Stat.Mode); err != nil {
		return found, fmt.Errorf(`destination "%s:%s" must be a directory or a regular file: %w`, to.container, to.path, err)
	}
	found.Exists, found.IsDir = true, stat.Stat.Mode.IsDir()
	return found, nil
}

// LinkTarget returns the path that a symbolic link in a container points to.
func LinkTarget(link, target string) string {
	if path.IsAbs(target) {
		return target
	}
	parent, _ := archive.SplitPathDirEntry(link)
	return path.Join(filepath.ToSlash(parent), target)
}

// counter counts the bytes that are read through it.
type counter struct {
	io.Reader
	bytes int64
}

func (c *counter) Read(p []byte) (int, error) {
	n, err := c.Reader.Read(p)
	c.bytes += int64(n)
	return n, err
}
