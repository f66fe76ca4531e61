package image

import (
	"archive/tar"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/containerd/errdefs"
	"github.com/docker/cli/cli-plugins/manager"
	dockercommand "github.com/docker/cli/cli/command"
	"github.com/docker/cli/opts"
	"github.com/moby/moby/client"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/console"
	"ddocker/protocol"
)

// buildxGrace is how long an interrupted buildx has to cancel its build.
const buildxGrace = 10 * time.Second

// runBuildKit lets buildx make the build, on the host that this command asks. Need says why.
func runBuildKit(a *command.App, docker *dockercommand.DockerCli, c *cobra.Command, in *buildInput, need string) error {
	ctx := c.Context()
	buildx, err := manager.GetPlugin("buildx", docker, &cobra.Command{})
	if err != nil || buildx.Err != nil {
		return fmt.Errorf("%s needs BuildKit, and this machine has no working buildx, so nothing was built: "+
			"install Docker's package docker-buildx-plugin (Debian's and Ubuntu's is docker-buildx), build on a host that has it, or do without that", need)
	}

	if err := bringBases(ctx, docker.Client(), c.Flags(), in.dockerfile); err != nil {
		return err
	}
	socket, stop, err := serveAgent(ctx, a)
	if err != nil {
		return fmt.Errorf("connect buildx to the cluster: %w", err)
	}
	defer stop()

	run := exec.CommandContext(ctx, buildx.Path, append(repeatFlags(a.Args, c.Flags()), "--", in.context)...)
	run.Stdin, run.Stdout, run.Stderr = in.stdin, console.Raw(a.Stdout), console.Raw(a.Stderr)
	run.Cancel, run.WaitDelay = func() error { return run.Process.Signal(os.Interrupt) }, buildxGrace

	// Whatever context or builder the user has chosen for docker, the image must end up in the cluster.
	run.Env = append(os.Environ(), "DOCKER_HOST=unix://"+filepath.ToSlash(socket), "DOCKER_CONFIG="+a.DockerDir(),
		"DOCKER_CONTEXT=", "DOCKER_TLS=", "DOCKER_TLS_VERIFY=", "DOCKER_CERT_PATH=", "BUILDX_BUILDER=default")

	err = run.Run()
	if failed, ok := errors.AsType[*exec.ExitError](err); ok && ctx.Err() == nil {
		return command.ExitError{Code: max(failed.ExitCode(), 1)} // buildx has said why
	}
	return cmp.Or(ctx.Err(), err)
}

// repeatFlags returns the arguments for buildx without the context. A flag's value does not tell how it was typed, so the
// command line is read again.
func repeatFlags(typed []string, flags *pflag.FlagSet) []string {
	args := []string{"build"}
	_ = flags.ParseAll(typed, func(flag *pflag.Flag, value string) error { // cannot fail: it has been parsed before
		if flag.Name != "host" && flag.Name != "file" {
			args = append(args, "--"+flag.Name+"="+value)
		}
		return nil
	})

	if file := flags.Lookup("file").Value.String(); file != "" { // it may lead into a clone by now
		args = append(args, "--file="+file)
	}
	return args
}

// bringBases makes the building host fetch the Dockerfile's base images from the other hosts. The cluster does that for each classic
// build, but cannot read what buildx sends. So this is a classic build of a stage that does not exist, which runs no step.
// It also tells the cluster whose the new names are, and is refused if they are another user's.
func bringBases(ctx context.Context, docker client.APIClient, flags *pflag.FlagSet, dockerfile []byte) error {
	var archive bytes.Buffer
	w := tar.NewWriter(&archive) // writing to a buffer cannot fail
	_ = w.WriteHeader(&tar.Header{Name: "Dockerfile", Mode: 0o644, Size: int64(len(dockerfile))})
	w.Write(dockerfile)
	_ = w.Close()

	arguments := opts.ConvertKVStringsToMapWithNil(flags.Lookup("build-arg").Value.(*opts.ListOpts).GetSlice())
	tags := flags.Lookup("tag").Value.(*opts.ListOpts).GetSlice()
	answer, err := docker.ImageBuild(ctx, &archive, client.ImageBuildOptions{Target: "ddocker-no-stage", BuildArgs: arguments, Tags: tags})
	switch {
	case errdefs.IsPermissionDenied(err), errdefs.IsConflict(err), command.IsUnreachable(err), apiclient.RefusalKind(err) == protocol.KindLevel:
		return err
	case err == nil:
		_, _ = io.Copy(io.Discard, answer.Body) // the real build reports any fault
		answer.Body.Close()
	}
	return nil
}

// serveAgent offers this command's way to the agent on a socket that only the user can reach. So buildx needs no login of its own.
func serveAgent(ctx context.Context, a *command.App) (socket string, stop func(), err error) {
	dir, err := os.MkdirTemp("", "ddocker-")
	if err != nil {
		return "", nil, err
	}
	socket = filepath.Join(dir, "agent")
	listener, err := net.Listen("unix", socket)
	if err != nil {
		_ = os.Remove(dir) // it is only temporary
		return "", nil, err
	}

	// An interrupted buildx still needs its connections, to cancel the build.
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	dial := a.Transport().DialContext
	go func() {
		for {
			near, err := listener.Accept()
			if err != nil {
				return
			}
			go relay(ctx, near, dial)
		}
	}()

	return socket, func() {
		cancel()
		listener.Close()
		_ = os.RemoveAll(dir) // it is only temporary
	}, nil
}

// relay joins a connection of buildx with a new one to the agent, until either ends.
func relay(ctx context.Context, near net.Conn, dial func(ctx context.Context, network, address string) (net.Conn, error)) {
	defer near.Close()
	far, err := dial(ctx, "", "")
	if err != nil {
		return
	}
	defer far.Close()
	defer context.AfterFunc(ctx, func() { far.Close() })()

	go func() {
		_, _ = io.Copy(far, near) // both ends notice a broken connection
		far.Close()
	}()
	_, _ = io.Copy(near, far) // both ends notice a broken connection
}
