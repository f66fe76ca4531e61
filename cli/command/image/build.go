package image

import (
	"archive/tar"
	"bufio"
	"cmp"
	"fmt"
	"io"
	"math"
	"os"
	"path"
	"path/filepath"
	"strings"

	dockercommand "github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/command/image/build"
	"github.com/docker/cli/cli/streams"
	"github.com/moby/go-archive/compression"
	"github.com/spf13/cobra"

	"ddocker/cli/command"
	"ddocker/cli/console"
)

// maxDockerfile is how many bytes of a Dockerfile are read.
const maxDockerfile = 16 << 20

// ExtendBuild makes docker's build, which has only the classic builder, leave to BuildKit what that builder would skip or refuse.
func ExtendBuild(a *command.App, docker *dockercommand.DockerCli, c *cobra.Command) {
	flags := c.Flags()
	if c.Name() != "build" {
		return
	}

	c.Long = "Build an image from a Dockerfile, on the host that you ask.\n\n" +
		"A Dockerfile with here-documents, RUN --mount or other newer syntax is built with BuildKit, which needs docker's plug-in buildx on this machine."
	flags.StringArray("secret", nil, "With BuildKit: give RUN --mount=type=secret a file or variable, as `id=NAME,src=FILE`")
	flags.StringArray("ssh", nil, "With BuildKit: give RUN --mount=type=ssh your agent, as `default`")
	flags.StringArray("build-context", nil, "With BuildKit: add a context, as `NAME=PATH`")
	flags.String("progress", "", "With BuildKit: show the progress as `plain` or tty")

	classic := c.RunE
	c.RunE = func(c *cobra.Command, args []string) error {
		in := &buildInput{context: args[0]}
		defer in.close()
		if err := in.read(a, c); err != nil {
			return err
		}

		if need := cmp.Or(findBuildKitSyntax(in.dockerfile, flags.Lookup("target").Value.String()), findBuildKitFlag(flags)); need != "" {
			return runBuildKit(a, docker, c, in, need)
		}

		if name := findUnsetPlatform(in.dockerfile, flags.Lookup("build-arg").Value.String()); name != "" {
			a.Warn(fmt.Sprintf("only BuildKit sets %s, so it is empty: add --build-arg %[1]s=VALUE, or --progress plain to build with BuildKit", name))
		}
		if in.stdin != nil {
			docker.SetIn(streams.NewIn(io.NopCloser(in.stdin)))
		}
		return classic(c, []string{in.context})
	}
}

// buildInput is what a build is made from. What can be read only once is kept for the builder.
type buildInput struct {
	context    string    // the builder's argument
	dockerfile []byte    // empty if it is missing, which the builder reports
	stdin      io.Reader // standard input or a download, from its start; nil if the builder needs neither
	head       *os.File  // the part of it that has been read
	download   io.Closer
	clone      string // the directory of a repository
}

func (in *buildInput) close() {
	if in.head != nil {
		in.head.Close()
		_ = os.Remove(in.head.Name()) // it is only temporary
	}
	if in.download != nil {
		in.download.Close()
	}
	if in.clone != "" {
		_ = os.RemoveAll(in.clone) // it is only temporary
	}
}

// read finds the Dockerfile in the way of docker's build. Errors that need no download are left for that to report.
func (in *buildInput) read(a *command.App, c *cobra.Command) error {
	file := c.Flags().Lookup("file").Value
	kind, err := build.DetectContextType(in.context)

	switch {
	case err != nil, kind == build.ContextTypeStdin && file.String() == "-":
		return nil

	case file.String() == "-", kind == build.ContextTypeStdin:
		return in.keepStream(a.Stdin, file.String())

	case kind == build.ContextTypeRemote:
		progress := console.Raw(a.Stdout)
		if isQuiet, _ := c.Flags().GetBool("quiet"); isQuiet {
			progress = io.Discard
		}
		archive, name, err := build.GetContextFromURL(progress, in.context, file.String())
		if err != nil {
			return err
		}
		in.context, in.download = "-", archive
		return in.keepStream(archive, name)

	case kind == build.ContextTypeGit:
		var name string
		if in.clone, name, err = build.GetContextFromGitURL(in.context, file.String()); err != nil {
			return fmt.Errorf("unable to prepare context: %w", err)
		}
		in.context = in.clone
		_ = file.Set(filepath.Join(in.clone, name)) // a string flag takes any value
	}

	if dir, name, err := build.GetContextFromLocalDir(in.context, file.String()); err == nil {
		in.dockerfile = readRegular(filepath.Join(dir, name))
	}
	return nil
}

// readRegular returns nothing for a pipe, which the builder must still be able to read.
func readRegular(name string) []byte {
	if info, err := os.Stat(name); err != nil || !info.Mode().IsRegular() || info.Size() > maxDockerfile {
		return nil
	}
	text, _ := os.ReadFile(name)
	return text
}

// keepStream reads a Dockerfile, or an archive up to the Dockerfile of that name. What it has read goes into a temporary file.
func (in *buildInput) keepStream(from io.Reader, name string) (err error) {
	if in.head, err = os.CreateTemp("", "ddocker-build-"); err != nil {
		return explainTemporary(err)
	}
	_ = os.Remove(in.head.Name()) // where that works for an open file, nothing stays if the program is killed

	kept := bufio.NewWriter(in.head) // it keeps its first error for Flush
	rest := io.TeeReader(from, kept)
	text, isArchive := findDockerfile(rest, name)
	if !isArchive {
		_, _ = io.CopyN(io.Discard, rest, maxDockerfile) // the builder meets an error of the stream again
	}
	if err := kept.Flush(); err != nil {
		return explainTemporary(err)
	}

	if !isArchive {
		text, _ = io.ReadAll(io.NewSectionReader(in.head, 0, maxDockerfile))
	}
	in.dockerfile, in.stdin = text, io.MultiReader(io.NewSectionReader(in.head, 0, math.MaxInt64), from)
	return nil
}

func explainTemporary(err error) error {
	return fmt.Errorf("keep a copy of the build's input: %w: set TMPDIR, or TMP on Windows, to a directory with free space", err)
}

// findDockerfile returns the file of that name, if the stream is an archive.
func findDockerfile(stream io.Reader, name string) (text []byte, isArchive bool) {
	plain, err := compression.DecompressStream(stream)
	if err != nil {
		return nil, true // only a compressed stream can fail
	}
	defer plain.Close()

	wanted := path.Clean("/" + filepath.ToSlash(cmp.Or(name, "Dockerfile")))
	archive := tar.NewReader(plain)
	h, err := archive.Next()
	if err != nil {
		return nil, false
	}

	for ; err == nil; h, err = archive.Next() {
		switch path.Clean("/" + h.Name) {
		case wanted:
			text, _ = io.ReadAll(io.LimitReader(archive, maxDockerfile))
			return text, true
		case strings.ToLower(wanted): // engines take "dockerfile" if there is no other
			text, _ = io.ReadAll(io.LimitReader(archive, maxDockerfile))
		}
	}
	return text, true
}
