package container

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/pkg/stdcopy"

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

// installation is a container in which packages are installed.
type installation struct {
	*wanted
	// earlier is the environment that is updated. If it does not exist, it only says which hosts have the base.
	earlier  keyedEnvironment
	progress io.Writer
	id       string
}

// build makes the missing environment: by an update of the last one if the rules allow that, and otherwise on top of the base.
func (w *wanted) build(ctx context.Context, missing keyedEnvironment) (made keyedEnvironment, err error) {
	if err := w.checkSweep(nil); err != nil {
		return made, err
	}
	for _, warning := range w.spec.Warnings {
		w.a.Warn(warning)
	}

	progress, held, began := w.a.Stderr, new(bytes.Buffer), time.Now()
	if w.Pull.Quiet {
		progress = held
	}

	if earlier, changes := w.findEarlier(ctx); earlier.Exists {
		fmt.Fprintf(progress, "Updating the environment of %s: %s.\n", w.Packages.File, describeChanges(changes))
		made, err = (&installation{wanted: w, earlier: earlier, progress: progress}).run(ctx)
		if err != nil && ctx.Err() == nil {
			fmt.Fprintf(progress, "The update is given up: %s.\n", console.OneLine(command.Describe(err)))
		}
	}
	if !made.Exists && ctx.Err() == nil {
		fmt.Fprintf(progress, "Installing the packages of %s on top of %s. This happens once.\n", w.Packages.File, w.Image)
		made, err = (&installation{wanted: w, earlier: missing, progress: progress}).run(ctx)
	}

	switch {
	case ctx.Err() != nil:
		return made, ctx.Err()
	case err != nil:
		_, _ = held.WriteTo(w.a.Stderr) // it goes to the terminal
		return made, fmt.Errorf("--packages: %s\nNo job or container was created: repeat the command once that is solved", command.Describe(err))
	}
	fmt.Fprintf(progress, "Saved %s after %s. To remove unused environments: ddocker image prune -a --filter %q\n",
		made.Name, time.Since(began).Round(time.Second), generatedImages)
	return made, nil
}

func describeChanges(lines int) string {
	switch lines {
	case 0:
		return "what the project installs has changed"
	case 1:
		return "1 line has changed"
	}
	return fmt.Sprint(lines, " lines have changed")
}

// run installs the packages, and saves the result.
func (i *installation) run(ctx context.Context) (made keyedEnvironment, err error) {
	end, err := i.start(ctx)
	if err != nil {
		return made, err
	}
	defer end()

	output, err := i.install(ctx)
	if err != nil {
		return made, err
	}
	if !i.earlier.Exists {
		fmt.Fprintln(i.progress, "Saving the environment. A large one takes minutes.")
	}
	return i.save(ctx, output)
}

// listChoices returns the sets of hosts on which the installer is tried, of which an empty one means any host. The job's hosts need
// the image in any case, and one that has it starts at once.
func (i *installation) listChoices(ctx context.Context) (choices [][]string) {
	able := i.explain(ctx).hosts
	ready := slices.DeleteFunc(slices.Clone(i.earlier.Hosts), func(host string) bool { return !slices.Contains(able, host) })
	for _, hosts := range [][]string{ready, able} {
		if len(hosts) > 0 {
			choices = append(choices, hosts)
		}
	}
	return append(choices, i.Hosts)
}

// start makes the container. It only waits for the end of its input, so that it also ends and goes away if this process is killed.
// It gets none of the lab's options: an environment must not depend on what is in a user's home.
func (i *installation) start(ctx context.Context) (end func(), err error) {
	config := &container.Config{Image: i.Image, Entrypoint: []string{"/bin/sh", "-c", "read line"}, OpenStdin: true, StdinOnce: true, AttachStdin: true}
	pull := i.Pull
	if i.earlier.Exists {
		config.Image, pull.Policy = i.earlier.Name, image.PullNever
	}
	name := "ddocker-packages-" + strings.ToLower(rand.Text()[:8])

	remove := func() {
		err := i.cluster.Remove(context.WithoutCancel(ctx), name, &apiclient.RmOptions{Force: true, Volumes: true})
		if err != nil && !errdefs.IsNotFound(err) && !errdefs.IsConflict(err) {
			i.a.Warn(fmt.Sprintf(`could not remove the installer's container (%s): if "ddocker ps -a" still lists it, run "ddocker rm -f %s"`, command.Describe(err), name))
		}
	}

	for _, hosts := range i.listChoices(ctx) {
		config.Labels = map[string]string{}
		if len(hosts) > 0 {
			config.Labels[protocol.LabelNode] = matchHosts(hosts)
		}
		err = image.WithImage(ctx, i.a, i.cluster, config.Image, pull, func() error {
			whole, cancel := context.WithTimeout(context.WithoutCancel(ctx), apiclient.ChangeTimeout)
			defer cancel()
			created, err := i.cluster.Docker.ContainerCreate(whole, config, &container.HostConfig{AutoRemove: true}, nil, nil, name)
			i.id = created.ID
			return err
		})
		if err == nil || ctx.Err() != nil {
			break
		}
	}
	if err != nil {
		return nil, fmt.Errorf("create the installer's container: %w", err)
	}

	tie, _, err := attach(ctx, i.cluster, i.id, &startOptions{interactive: true})
	if err != nil {
		remove()
		return nil, err
	}
	if err := startContainer(ctx, i.cluster, i.id, new(apiclient.AnswerHead)); err != nil {
		tie.conn.Close()
		remove()
		return nil, fmt.Errorf("start /bin/sh in %s: %w", i.Image, err)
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

// install runs the installer, and returns its report.
func (i *installation) install(ctx context.Context) (output string, err error) {
	if err := i.sendFiles(ctx); err != nil {
		return "", fmt.Errorf("send %s: %w", i.Packages.File, err)
	}
	if err := i.checkPlaceholders(ctx); err != nil {
		return "", err
	}
	if i.cuda != "" && !i.earlier.Exists {
		fmt.Fprintf(i.progress, "Conda may choose builds for CUDA %s, which the hosts' drivers support.\n", i.cuda)
	}

	output, code, err := i.execute(ctx, i.spec.Command(i.Image, i.earlier.Exists))
	switch difference := packages.FindDifference(output); {
	case err != nil:
		return "", err
	case difference != "":
		return "", errors.New(difference)
	case code == 137:
		return "", fmt.Errorf(`the installation of %s was killed, probably for lack of memory: with -e MAX_JOBS=2 most compilations need less, `+
			`and "ddocker config show" has the lab's limit under "defaults"`, i.Packages.File)
	case code != 0:
		return "", fmt.Errorf("the installation of %s has failed with exit code %d: the lines above say why", i.Packages.File, code)
	}
	return output, nil
}

// checkPlaceholders refuses a variable that neither the installer nor its image has. Without the token of a private index, pip would
// take a stranger's package of the same name from the public one.
func (i *installation) checkPlaceholders(ctx context.Context) error {
	for _, name := range i.spec.ListPlaceholders() {
		if findVariable(i.listVariables(), name) != "" {
			continue
		}
		config, err := i.cluster.ContainerConfig(ctx, i.id)
		if err != nil {
			return err
		}
		if findVariable(config.Env, name) == "" {
			return fmt.Errorf("%s has ${%s}, which the installer does not get: add --secret %[2]s", i.Packages.File, name)
		}
	}
	return nil
}

func (i *installation) sendFiles(ctx context.Context) error {
	archive, w := io.Pipe()
	packed := make(chan error, 1)
	go func() {
		err := i.spec.Pack(w)
		w.CloseWithError(err)
		packed <- err
	}()

	err := i.cluster.Docker.CopyToContainer(ctx, i.id, "/", archive, container.CopyToContainerOptions{})
	_ = archive.Close() // it ends the packer, and cannot fail
	if failed := <-packed; !errors.Is(failed, io.ErrClosedPipe) {
		return cmp.Or(failed, err)
	}
	return err
}

// execute runs a command as root, shows its standard error as progress, and returns its standard output.
func (i *installation) execute(ctx context.Context, command []string) (output string, exitCode int, err error) {
	exec, err := createExec(ctx, i.cluster, i.id, container.ExecOptions{User: "0:0", Cmd: command, Env: i.listVariables(), AttachStdout: true, AttachStderr: true})
	if err != nil {
		return "", 0, err
	}
	stream, err := i.cluster.Docker.ContainerExecAttach(ctx, exec, container.ExecAttachOptions{})
	if err != nil {
		return "", 0, err
	}
	defer stream.Close()
	defer context.AfterFunc(ctx, stream.Close)()

	var text strings.Builder
	_, err = stdcopy.StdCopy(&text, console.Raw(i.progress), stream.Reader)

	// An exec whose stream was cut still runs, and has the exit code 0 until it ends.
	brief, cancel := context.WithTimeout(ctx, apiclient.ReadTimeout)
	defer cancel()
	result, unknown := i.cluster.Docker.ContainerExecInspect(brief, exec)
	if err != nil || unknown != nil || result.Running {
		return "", 0, errors.New(`the connection to the installer has broken: see "ddocker nodes"`)
	}
	return text.String(), result.ExitCode, nil
}

// save lets the container's host make the environment.
func (i *installation) save(ctx context.Context, output string) (made keyedEnvironment, err error) {
	versions, isComplete := packages.ListVersions(output)
	if !isComplete {
		i.a.Warn("the environment has too many packages for a job's record, which lists only the first of them")
	}
	made.facts = i.earlier.facts.After(output)
	made.key = i.spec.Key(i.listInputs(made.facts.Reads))
	if err := i.checkSweep(made.facts.Reads); err != nil {
		return made, err
	}

	facts, _ := json.Marshal(made.facts) // cannot fail: it has only strings and numbers
	asked := protocol.NewEnvironment{
		Digest: made.key, Dir: packages.LayerDir,
		Env: []string{protocol.VariablePackages + "=" + versions, protocol.VariablePackagesFacts + "=" + string(facts)},
		Labels: map[string]string{protocol.LabelPackages: i.spec.Digest(), protocol.LabelPackagesFile: i.Packages.path, protocol.LabelPackagesBase: i.Image,
			protocol.LabelPackagesProject: i.Packages.project},
	}
	if i.earlier.Exists {
		asked.Updates = &protocol.EarlierEnvironment{BaseID: i.earlier.BaseID, Digest: i.earlier.key}
	} else {
		config, err := i.cluster.ContainerConfig(ctx, i.id)
		if err != nil {
			return made, err
		}
		asked.Env = append(i.spec.ListVariables(config.Env), asked.Env...)
	}

	body, _ := json.Marshal(asked) // likewise
	err = i.cluster.AwaitAnswer(ctx, protocol.FillPath(protocol.PathNewEnvironment, i.id), nil, body, &made.Environment)
	return made, err
}
