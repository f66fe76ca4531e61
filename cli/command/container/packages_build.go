package container

import (
	"archive/tar"
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/pkg/stdcopy"
	apiversions "github.com/moby/moby/client/pkg/versions"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/command/image"
	"ddocker/cli/console"
	"ddocker/cli/packages"
	"ddocker/protocol"
)

// Packages are installed in a container of the user's, and not by a Dockerfile. So the installer can have secrets,
// the scheduler chooses a host with disk space, and a failure leaves no image behind.

// generatedImages selects environments, and also the cached code that would keep their layers on the disks.
const generatedImages = "reference=*.ddocker/*"

// removalPatience is how long a command waits for the installer's container to go away.
const removalPatience = 5 * time.Second

// installation is a running container in which packages are installed.
type installation struct {
	*CreateOptions
	a        *command.App
	cluster  *apiclient.Connection
	progress io.Writer
	id       string
}

// buildEnvironment installs the packages on top of o's image, and saves the result.
func (o *CreateOptions) buildEnvironment(ctx context.Context, a *command.App, cluster *apiclient.Connection) (made protocol.Environment, err error) {
	for _, warning := range o.Packages.spec.Warnings {
		a.Warn(warning)
	}

	i, held := &installation{CreateOptions: o, a: a, cluster: cluster, progress: a.Stderr}, new(bytes.Buffer)
	if o.Pull.Quiet {
		i.progress = held
	}
	began := time.Now()
	fmt.Fprintf(i.progress, "Installing the packages of %s on top of %s. This happens once.\n", o.Packages.File, o.Image)

	end, err := i.start(ctx)
	if err != nil {
		return made, err
	}
	defer end()

	versions, err := i.install(ctx)
	if err != nil {
		_, _ = held.WriteTo(a.Stderr) // it goes to the terminal
		return made, err
	}

	fmt.Fprintln(i.progress, "Saving the environment. A large one takes minutes.")
	if made, err = i.save(ctx, versions); err != nil {
		if ctx.Err() == nil {
			err = fmt.Errorf("--packages: %s\nNo job or container was created: repeat the command once that is solved", command.Describe(err))
		}
		return made, err
	}

	fmt.Fprintf(i.progress, "Saved %s after %s. To remove unused environments: ddocker image prune -a --filter %q\n",
		made.Name, time.Since(began).Round(time.Second), generatedImages)
	return made, nil
}

// start makes the container. It only waits for the end of its input, so that it also ends and goes away if this process is killed.
// It gets none of the lab's options: an environment must not depend on what is in a user's home.
func (i *installation) start(ctx context.Context) (end func(), err error) {
	config := &container.Config{
		Image: i.Image, Entrypoint: []string{"/bin/sh", "-c", "read line"},
		OpenStdin: true, StdinOnce: true, AttachStdin: true, Labels: map[string]string{},
	}
	if len(i.Hosts) > 0 {
		config.Labels[protocol.LabelNode] = matchHosts(i.Hosts)
	}
	name := "ddocker-packages-" + strings.ToLower(rand.Text()[:8])

	remove := func() {
		err := i.cluster.Remove(context.WithoutCancel(ctx), name, &apiclient.RmOptions{Force: true, Volumes: true})
		if err != nil && !errdefs.IsNotFound(err) && !errdefs.IsConflict(err) {
			i.a.Warn(fmt.Sprintf(`could not remove the installer's container (%s): if "ddocker ps -a" still lists it, run "ddocker rm -f %s"`, command.Describe(err), name))
		}
	}

	err = image.WithImage(ctx, i.a, i.cluster, i.Image, i.Pull, func() error {
		whole, cancel := context.WithTimeout(context.WithoutCancel(ctx), apiclient.ChangeTimeout)
		defer cancel()
		created, err := i.cluster.Docker.ContainerCreate(whole, config, &container.HostConfig{AutoRemove: true}, nil, nil, name)
		i.id = created.ID
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("--packages: create the installer's container: %w", err)
	}

	tie, _, err := attach(ctx, i.cluster, i.id, &startOptions{interactive: true})
	if err != nil {
		remove()
		return nil, err
	}
	if err := startContainer(ctx, i.cluster, i.id, new(apiclient.AnswerHead)); err != nil {
		tie.conn.Close()
		remove()
		return nil, fmt.Errorf("--packages: start /bin/sh in %s: %w", i.Image, err)
	}

	return func() {
		// The container now removes itself. Deleting gigabytes takes a minute, for which the job need not wait.
		tie.conn.Close()
		brief, cancel := context.WithTimeout(context.WithoutCancel(ctx), removalPatience)
		defer cancel()
		removed, failed := i.cluster.Docker.ContainerWait(brief, i.id, container.WaitConditionRemoved)
		select {
		case <-removed:
		case <-failed: // it is gone already, or goes later
		}
	}, nil
}

// install runs the installer, and returns the value of [protocol.VariablePackages].
func (i *installation) install(ctx context.Context) (versions string, err error) {
	spec := i.Packages.spec
	if err := i.sendFiles(ctx, spec.Files); err != nil {
		return "", fmt.Errorf("--packages: send %s: %w", i.Packages.File, err)
	}

	settings, access := i.listInstallerVariables()
	if err := i.checkPlaceholders(ctx, slices.Concat(settings, access)); err != nil {
		return "", err
	}
	if spec.Installer == packages.Conda {
		if settings, err = i.addCUDA(ctx, settings); err != nil {
			return "", err
		}
	}

	id, err := createExec(ctx, i.cluster, i.id, container.ExecOptions{
		User: "0:0", Cmd: spec.Command(), Env: slices.Concat(settings, access), AttachStdout: true, AttachStderr: true,
	})
	if err != nil {
		return "", err
	}
	output, err := i.follow(ctx, id)
	if ctx.Err() != nil {
		return "", ctx.Err()
	}

	// An exec whose stream was cut still runs, and has the exit code 0 until it ends.
	brief, cancel := context.WithTimeout(ctx, apiclient.ReadTimeout)
	defer cancel()
	result, unknown := i.cluster.Docker.ContainerExecInspect(brief, id)
	switch {
	case err != nil, unknown != nil, result.Running:
		return "", errors.New(`--packages: the connection to the installer has broken, so nothing was created: see "ddocker nodes", and repeat the command`)
	case result.ExitCode != 0:
		return "", fmt.Errorf("--packages: the installation of %s has failed with exit code %d, so nothing was created: the lines above say why", i.Packages.File, result.ExitCode)
	}

	versions, isComplete := packages.ListVersions(output)
	if !isComplete {
		i.a.Warn("the environment has too many packages for a job's record, which lists only the first of them")
	}
	return versions, nil
}

// checkPlaceholders refuses a variable that neither the installer nor its image has. Without the token of a private index, pip would
// take a stranger's package of the same name from the public one.
func (i *installation) checkPlaceholders(ctx context.Context, env []string) error {
	for _, name := range i.Packages.spec.ListPlaceholders() {
		if findVariable(env, name) != "" {
			continue
		}
		config, err := i.cluster.ContainerConfig(ctx, i.id)
		if err != nil {
			return err
		}
		if findVariable(config.Env, name) == "" {
			return fmt.Errorf("--packages: %s has ${%s}, which the installer does not get: add --secret %[2]s", i.Packages.File, name)
		}
	}
	return nil
}

// condaCUDA tells conda which CUDA the driver supports. The installer has no GPU, so conda would choose builds for the CPU.
const condaCUDA = "CONDA_OVERRIDE_CUDA"

// addCUDA adds the newest CUDA that all hosts with a driver support, unless the user has set the variable.
func (i *installation) addCUDA(ctx context.Context, settings []string) ([]string, error) {
	nodes, err := i.cluster.Nodes(ctx)
	oldest := ""
	for _, n := range nodes {
		if n.CUDA != "" && (oldest == "" || apiversions.LessThan(n.CUDA, oldest)) {
			oldest = n.CUDA
		}
	}

	isSet := slices.ContainsFunc(settings, func(variable string) bool { return strings.HasPrefix(variable, condaCUDA+"=") })
	if oldest == "" || isSet {
		return settings, err
	}
	fmt.Fprintf(i.progress, "Conda may choose builds for CUDA %s, which the hosts' drivers support.\n", oldest)
	return append(settings, condaCUDA+"="+oldest), nil
}

func (i *installation) sendFiles(ctx context.Context, files map[string]string) error {
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	for name, text := range files {
		if err := w.WriteHeader(&tar.Header{Name: path.Join(packages.WorkDir[1:], name), Mode: 0o644, Size: int64(len(text))}); err != nil {
			return fmt.Errorf("pack %s: %w", name, err)
		}
		io.WriteString(w, text)
	}
	if err := w.Close(); err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(ctx, apiclient.ChangeTimeout)
	defer cancel()
	return i.cluster.Docker.CopyToContainer(ctx, i.id, "/", &archive, container.CopyToContainerOptions{})
}

// follow starts an exec, shows its standard error as progress, and returns its standard output.
func (i *installation) follow(ctx context.Context, exec string) (string, error) {
	stream, err := i.cluster.Docker.ContainerExecAttach(ctx, exec, container.ExecAttachOptions{})
	if err != nil {
		return "", err
	}
	defer stream.Close()
	defer context.AfterFunc(ctx, stream.Close)()

	var output strings.Builder
	_, err = stdcopy.StdCopy(&output, console.Raw(i.progress), stream.Reader)
	return output.String(), err
}

// save lets the container's host make the environment.
func (i *installation) save(ctx context.Context, versions string) (made protocol.Environment, err error) {
	config, err := i.cluster.ContainerConfig(ctx, i.id)
	if err != nil {
		return made, err
	}

	spec := i.Packages.spec
	body, _ := json.Marshal(protocol.NewEnvironment{ // cannot fail: it has only strings
		Digest: i.digestPackages(), Dir: packages.LayerDir,
		Env: append(spec.ListVariables(config.Env), protocol.VariablePackages+"="+versions),
		Labels: map[string]string{protocol.LabelPackages: spec.Digest(), protocol.LabelPackagesFile: i.Packages.path, protocol.LabelPackagesBase: i.Image,
			protocol.LabelPackagesProject: i.Packages.project},
	})
	err = i.cluster.AwaitAnswer(ctx, protocol.FillPath(protocol.PathNewEnvironment, i.id), nil, body, &made)
	return made, err
}
