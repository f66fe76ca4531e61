package container

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/spf13/cobra"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/command/completion"
	"ddocker/cli/console"
	"ddocker/cli/syntax"
	"ddocker/protocol"
)

// anyShell starts bash, or sh in an image without it.
const anyShell = "[ -x /bin/bash ] && exec /bin/bash; exec /bin/sh"

// NewDebug returns the command "ddocker debug".
func NewDebug(a *command.App) *cobra.Command {
	var size SizeFlags
	o := &execOptions{}
	c := &cobra.Command{
		Use:   "debug [OPTIONS] CONTAINER [COMMAND] [ARG...]",
		Short: "Open a shell in a copy of a stopped container",
		Long: "Run a shell or a command in a temporary copy of a container that is not running. The copy has the container's files, " +
			"variables, user, mounts and resources, and runs on the same host. It is removed when the command ends.\n\n" +
			"The container's own files do not change, but named volumes and host paths are shared with the copy. " +
			"If the host has no free GPU, add --gpus 0. The name of a job stands for its one failed member.",
		Example:           "  ddocker debug lr-4\n  ddocker debug --gpus 0 lr-4 ls -l out\n  ddocker debug -m 64g lr-4 python -m pdb train.py",
		Args:              syntax.Named(1, -1, 1),
		ValidArgsFunction: completion.Names(a, 1, completion.StoppedNames),
		RunE: func(c *cobra.Command, args []string) error {
			request, err := size.Read(c)
			if err != nil {
				return err
			}
			return runDebug(c.Context(), a, o, request, args[0], args[1:])
		},
	}
	f := c.Flags()
	f.SetInterspersed(false)
	size.Add(c)
	o.addProcessFlags(f)
	f.BoolVarP(&o.interactive, "interactive", "i", false, "Has no effect: the command always reads standard input")
	f.BoolVarP(&o.tty, "tty", "t", false, "Allocate a pseudo-TTY (default: on a terminal)")
	f.MarkHidden("interactive")
	return c
}

func runDebug(ctx context.Context, a *command.App, o *execOptions, size protocol.Size, name string, argv []string) error {
	if len(argv) > 0 && argv[0] == "--" {
		argv = argv[1:]
	}
	if len(argv) == 0 {
		argv = []string{"/bin/sh", "-c", anyShell}
	}
	o.interactive, o.tty = true, o.tty || console.IsTerminal(a.Stdin) && console.IsTerminal(a.Stdout)
	config, err := execConfig(a, o, argv) // before the files are copied
	if err != nil {
		return err
	}
	o.env, o.envFiles = config.Env, nil // a pipe can be read only once

	cluster, err := a.Connect()
	if err == nil {
		name, err = findDebugged(ctx, cluster, name)
	}
	if err != nil {
		return command.Refused(err)
	}
	if console.IsTerminal(a.Stderr) {
		fmt.Fprintf(a.Stderr, "Copying %s. The copy is removed when you exit.\n", name)
	}
	copyName := SafeName(strings.TrimPrefix(name, "/")) + "-debug-" + strings.ToLower(rand.Text()[:6])
	id, err := createCopy(ctx, a, cluster, name, copyName, size)
	if err == nil || ctx.Err() != nil { // Ctrl-C may have crossed the answer
		defer removeCopy(context.WithoutCancel(ctx), a, cluster, cmp.Or(id, copyName))
	}
	if err != nil {
		return command.Refused(err)
	}
	tie, _, err := attach(ctx, cluster, id, &startOptions{interactive: true})
	if err != nil {
		return command.Refused(err)
	}
	defer tie.conn.Close() // the copy ends with this connection, also if this process is killed
	if err := startContainer(ctx, cluster, id, new(apiclient.AnswerHead)); err != nil {
		return command.Refused(fmt.Errorf("start the copy of %s: %w", name, err))
	}
	return runExec(ctx, a, o, id, argv)
}

// findDebugged returns the name of a container, or for a job that of the member which has failed.
func findDebugged(ctx context.Context, c *apiclient.Connection, name string) (string, error) {
	inspect := func() error {
		_, err := c.ContainerConfig(ctx, name)
		return err
	}
	err := c.OnContainerOrJob(ctx, name, inspect, func(job *protocol.Job) error {
		switch failed := job.ListMembers(protocol.JobFailed); {
		case job.FailedFirst != "":
			name = job.FailedFirst
		case len(failed) == 1:
			name = failed[0]
		default:
			return fmt.Errorf(`job %s has %s: name one of the members that "ddocker jobs %[1]s" lists`, job.Name, console.Count(len(failed), "failed member"))
		}
		return nil
	})
	return name, err
}

func createCopy(ctx context.Context, a *command.App, c *apiclient.Connection, name, copyName string, size protocol.Size) (id string, err error) {
	ctx, cancel := context.WithTimeout(ctx, apiclient.ChangeTimeout)
	defer cancel()
	body, _ := json.Marshal(size) // numbers and strings always encode
	stop := inBackground(ctx, func(ctx context.Context) { showFetchesOf(ctx, a, c, name) })
	answer, err := c.Send(ctx, http.MethodPost, protocol.FillPath(protocol.PathDebug, name), url.Values{"name": {copyName}}, body)
	stop()
	switch apiclient.RefusalKind(err) {
	case protocol.KindFull, protocol.KindUnfit:
		return "", fmt.Errorf(`%w. The copy runs on the host of %s. To look at its files without reserving anything, run "ddocker debug --gpus 0 --cpus 0 -m 0 %[2]s"`, err, name)
	}
	if err != nil {
		return "", err
	}
	defer answer.Body.Close()
	var created Creation
	err = json.NewDecoder(answer.Body).Decode(&created)
	PassWarnings(a, created)
	return created.ID, err
}

// removeCopy returns when the copy is gone, which may be removing itself already.
func removeCopy(ctx context.Context, a *command.App, cluster *apiclient.Connection, name string) {
	err := cluster.Remove(ctx, name, &apiclient.RmOptions{Force: true})
	if err != nil && !errdefs.IsNotFound(err) && !errdefs.IsConflict(err) {
		a.Warn(fmt.Sprintf(`could not remove the copy (%s): if "ddocker ps -a" still lists it, run "ddocker rm -f %s"`, command.Describe(err), name))
	}
}

// adviseDebug adds the way into a member that has ended to the refusal of an exec.
func adviseDebug(ctx context.Context, c *apiclient.Connection, name string, refusal error) error {
	if !errdefs.IsConflict(refusal) {
		return refusal
	}
	ctx, cancel := context.WithTimeout(ctx, command.HintTime)
	defer cancel()
	found, err := c.Docker.ContainerInspect(ctx, name)
	if err != nil || found.Config == nil || found.Config.Labels[protocol.LabelJob] == "" || found.State.Running {
		return refusal
	}
	return fmt.Errorf(`%s is not running: open a shell in a copy of it with "ddocker debug %[1]s"`, name)
}
