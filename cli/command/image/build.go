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
	"strconv"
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

// ExtendBuild makes docker's build, which has only the classic builder, choose its builder as the command docker does.
func ExtendBuild(a *command.App, docker *dockercommand.DockerCli, c *cobra.Command) {
	if c.Name() != "build" {
		return
	}

	c.Long = "Build an image from a Dockerfile, on the host that you ask.\n\n" +
		"It is built with BuildKit, which needs docker's plug-in buildx on this machine. Without that, only what Docker's classic builder makes alike is built."
	addBuildxFlags(c.Flags())

	classic := c.RunE
	c.RunE = func(c *cobra.Command, args []string) error {
		isChosen, wantsBuildKit := a.Getenv("DOCKER_BUILDKIT") != "", true
		if isChosen {
			var err error
			if wantsBuildKit, err = strconv.ParseBool(a.Getenv("DOCKER_BUILDKIT")); err != nil {
				return fmt.Errorf("DOCKER_BUILDKIT environment variable expects boolean value: %w", err)
			}
		}

		buildx, instead := findBuildx(docker, c.Flags(), wantsBuildKit)
		if buildx != "" {
			return runBuildKit(a, docker, c, buildx, args[0])
		}

		in := &buildInput{context: args[0]}
		defer in.close()
		need := findBuildxFlag(c.Flags())
		if need == "" && wantsBuildKit {
			var err error
			if need, err = findDifference(a, c, in, isChosen); err != nil {
				return err
			}
		}
		if need != "" {
			return fmt.Errorf("%s needs BuildKit, so nothing was built: %s", need, instead)
		}

		if in.stdin != nil {
			docker.SetIn(streams.NewIn(io.NopCloser(in.stdin)))
		}
		return classic(c, []string{in.context})
	}
}

// findDifference reads the build's input, and names what the classic builder may make differently, or returns "".
func findDifference(a *command.App, c *cobra.Command, in *buildInput, isChosen bool) (string, error) {
	if isChosen {
		return "DOCKER_BUILDKIT=1", nil
	}
	if err := in.read(a, c, console.Raw(a.Stdout)); err != nil {
		return "", err
	}
	if need := in.findDifference(); need != "" {
		return need, nil
	}

	cluster, err := a.Connect()
	if err != nil {
		return "", err
	}
	return findNewSyntax(in.dockerfile, listArguments(a, c.Flags()), c.Flags().Lookup("target").Value.String(), func(ref string) (stage, error) {
		return readBase(a, c, cluster, ref)
	})
}

// buildInput is what a build is made from. What can be read only once is kept for the builder.
type buildInput struct {
	isForBuildKit bool

	context    string    // the builder's argument
	dockerfile []byte    // empty if it is missing, which the builder reports
	ignoreFile string    // the Dockerfile's own .dockerignore, if it has one
	isUnread   bool      // it is there, but only the builder may read it
	stdin      io.Reader // standard input or a download, from its start; nil if the builder needs neither
	head       *os.File  // the part of it that has been read
	download   io.Closer
	clone      string // the directory of a repository
}

// findDifference names what is not known to be alike, apart from the Dockerfile's text, or returns "".
func (in *buildInput) findDifference() string {
	switch {
	case in.ignoreFile != "":
		return "the file " + in.ignoreFile
	case in.isUnread:
		return "a Dockerfile that is no regular file"
	case in.clone != "":
		return "a context from git" // the classic builder would copy .git too
	}
	return ""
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
func (in *buildInput) read(a *command.App, c *cobra.Command, progress io.Writer) error {
	file := c.Flags().Lookup("file").Value
	kind, err := build.DetectContextType(in.context)

	switch {
	case err != nil, kind == build.ContextTypeStdin && file.String() == "-":
		return nil

	case file.String() == "-", kind == build.ContextTypeStdin:
		return in.keepStream(a.Stdin, file.String())

	case kind == build.ContextTypeRemote:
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
		in.dockerfile = readRegular(filepath.Join(in.clone, name))
		return nil
	}

	if dir, name, err := build.GetContextFromLocalDir(in.context, file.String()); err == nil {
		in.dockerfile = readRegular(filepath.Join(dir, name))
		if _, err := os.Stat(filepath.Join(dir, name+".dockerignore")); err == nil {
			in.ignoreFile = name + ".dockerignore"
		}
		if _, err := os.Stat(filepath.Join(dir, name)); err == nil && in.dockerfile == nil {
			in.isUnread = true
		}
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

// keepStream reads a Dockerfile, or an archive with the Dockerfile of that name. What it has read goes into a temporary file.
func (in *buildInput) keepStream(from io.Reader, name string) (err error) {
	if in.head, err = os.CreateTemp("", "ddocker-build-"); err != nil {
		return explainTemporary(err)
	}
	_ = os.Remove(in.head.Name()) // where that works for an open file, nothing stays if the program is killed

	kept := bufio.NewWriter(in.head) // it keeps its first error for Flush
	rest := io.TeeReader(from, kept)
	text, isArchive := in.findDockerfile(rest, name)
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

// findDockerfile returns the file of that name, if the stream is an archive. For the classic builder it reads all of that.
func (in *buildInput) findDockerfile(stream io.Reader, name string) (text []byte, isArchive bool) {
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
			if in.isUnread = h.Typeflag != tar.TypeReg; in.isForBuildKit {
				return text, true
			}
		case strings.ToLower(wanted): // engines take "dockerfile" if there is no other
			if text == nil {
				text, _ = io.ReadAll(io.LimitReader(archive, maxDockerfile))
			}
		case wanted + ".dockerignore", "/.dockerignore": // the builders treat both differently in an archive
			in.ignoreFile = h.Name
		}
	}
	return text, true
}
