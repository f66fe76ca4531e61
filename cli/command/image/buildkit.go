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
	"slices"
	"strings"
	"time"

	"github.com/docker/cli/cli-plugins/manager"
	dockercommand "github.com/docker/cli/cli/command"
	"github.com/docker/cli/opts"
	"github.com/moby/buildkit/frontend/dockerfile/parser"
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

// buildxFlags are the flags of buildx that the classic builder lacks. All may be repeated.
var buildxFlags = [][2]string{
	{"allow", "allow a privilege, such as `network.host`"},
	{"annotation", "add an annotation to the image, as `KEY=VALUE`"},
	{"attest", "add an attestation, as `type=NAME`"},
	{"build-context", "add a context, as `NAME=PATH`"},
	{"cache-to", "export the cache, as `type=NAME`"},
	{"call", "run another `METHOD` than the build: check, outline or targets"},
	{"metadata-file", "write facts about the result to `FILE`"},
	{"no-cache-filter", "use no cache for `STAGE`"},
	{"output", "send the result elsewhere, as `type=local,dest=PATH`"},
	{"policy", "apply a policy, as `filename=PATH`"},
	{"provenance", "add provenance, as `mode=max`, or not with false"},
	{"sbom", "add a list of the image's software, with `true`"},
	{"secret", "give RUN --mount=type=secret a file or variable, as `id=NAME,src=FILE`"},
	{"ssh", "give RUN --mount=type=ssh your agent, as `default`"},
}

const (
	// onlyBuildKit begins the help of the flags that the classic builder cannot obey.
	onlyBuildKit = "With BuildKit: "
	// installBuildx is the remedy for a machine without buildx.
	installBuildx = "install docker's plug-in buildx on this machine (Docker's package is docker-buildx-plugin, Debian's and Ubuntu's docker-buildx), " +
		"or build on a host that has it"
)

func addBuildxFlags(flags *pflag.FlagSet) {
	for _, flag := range buildxFlags {
		flags.StringArrayP(flag[0], map[string]string{"output": "o"}[flag[0]], nil, onlyBuildKit+flag[1])
	}
	flags.Bool("check", false, onlyBuildKit+"only check the Dockerfile")
	flags.Bool("push", false, onlyBuildKit+"push the image to its registry")

	// These change no image, so the classic builder may ignore them.
	flags.Bool("load", false, "Keep the image in the cluster, as without --output")
	flags.String("progress", "", "Show BuildKit's progress as `plain` or tty")
}

// findBuildxFlag returns a flag of the command line that needs BuildKit, or "".
func findBuildxFlag(flags *pflag.FlagSet) (name string) {
	flags.Visit(func(flag *pflag.Flag) {
		if strings.HasPrefix(flag.Usage, onlyBuildKit) {
			name = "--" + flag.Name
		}
	})
	return name
}

// findBuildx returns the path of buildx if it shall make the build. Otherwise it returns what the user must do to get BuildKit.
func findBuildx(docker *dockercommand.DockerCli, flags *pflag.FlagSet, isWanted bool) (path, instead string) {
	if !isWanted {
		return "", "unset DOCKER_BUILDKIT"
	}
	if network := flags.Lookup("network").Value.String(); !slices.Contains([]string{"", "default", "none", "host"}, network) {
		return "", "leave out --network " + network + ", which only the classic builder can join, or accept that builder's image with DOCKER_BUILDKIT=0"
	}

	buildx, err := manager.GetPlugin("buildx", docker, &cobra.Command{})
	if err != nil || buildx.Err != nil {
		return "", installBuildx
	}
	return buildx.Path, ""
}

// runBuildKit lets buildx make the build, on the host that this command asks.
func runBuildKit(a *command.App, docker *dockercommand.DockerCli, c *cobra.Command, buildx, source string) error {
	ctx := c.Context()

	// BuildKit fetches an address by itself, maybe with a login that this process lacks. Here it is read only for its bases.
	in := &buildInput{context: source, isForBuildKit: true}
	defer in.close()
	err := in.read(a, c, io.Discard)
	if isPiped := source == "-" || c.Flags().Lookup("file").Value.String() == "-"; !isPiped {
		in.stdin = nil
	} else if err != nil {
		return err
	}

	if err := bringBases(ctx, docker.Client(), c.Flags(), in.dockerfile); err != nil {
		return err
	}
	socket, stop, err := serveAgent(ctx, a)
	if err != nil {
		return fmt.Errorf("connect buildx to the cluster: %w", err)
	}
	defer stop()

	run := exec.CommandContext(ctx, buildx, append(repeatFlags(a.Args, c.Flags()), "--", source)...)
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
		if flag.Name != "host" {
			args = append(args, "--"+flag.Name+"="+value)
		}
		return nil
	})
	return args
}

// bringBases makes the building host fetch the Dockerfile's base images from the other hosts. The cluster does that for each request
// to /build, but buildx gives the Dockerfile to BuildKit alone. So this is a build of a stage that does not exist, which runs no step.
func bringBases(ctx context.Context, docker client.APIClient, flags *pflag.FlagSet, dockerfile []byte) error {
	more, _ := flags.GetStringArray("build-context") // cannot fail: the flag has that type
	if frontend, _, _, isNamed := parser.DetectSyntax(dockerfile); isNamed {
		more = append(more, "=docker-image://"+frontend)
	}
	for _, source := range more {
		if _, ref, isImage := strings.Cut(source, "=docker-image://"); isImage {
			dockerfile = fmt.Appendf(dockerfile, "\nFROM %s\n", ref)
		}
	}

	var archive bytes.Buffer
	w := tar.NewWriter(&archive) // writing to a buffer cannot fail
	_ = w.WriteHeader(&tar.Header{Name: "Dockerfile", Mode: 0o644, Size: int64(len(dockerfile))})
	w.Write(dockerfile)
	_ = w.Close()

	arguments := opts.ConvertKVStringsToMapWithNil(flags.Lookup("build-arg").Value.(*opts.ListOpts).GetSlice())
	answer, err := docker.ImageBuild(ctx, &archive, client.ImageBuildOptions{Target: "ddocker-no-stage", BuildArgs: arguments})
	switch {
	case command.IsUnreachable(err), apiclient.RefusalKind(err) == protocol.KindLevel:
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
