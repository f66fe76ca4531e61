package cli

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/spf13/cobra"

	"ddocker/protocol"
)

// anyShell starts bash, or sh in an image without it.
const anyShell = "[ -x /bin/bash ] && exec /bin/bash; exec /bin/sh"

func newDebug(a *app) *cobra.Command {
	var size sizeFlags
	o := &execOptions{}
	c := &cobra.Command{
		Use:   "debug [OPTIONS] CONTAINER [COMMAND] [ARG...]",
		Short: "Open a shell in a copy of a stopped container",
		Long: "Run a shell or a command in a temporary copy of a container that is not running. The copy has the container's files, " +
			"variables, user, mounts and resources, and runs on the same host. It is removed when the command ends.\n\n" +
			"The container's own files do not change, but named volumes and host paths are shared with the copy. " +
			"If the host has no free GPU, add --gpus 0. The name of a job stands for its one failed member.",
		Example:           "  ddocker debug lr-4\n  ddocker debug --gpus 0 lr-4 ls -l out\n  ddocker debug -m 64g lr-4 python -m pdb train.py",
		Args:              named(1, -1, 1),
		ValidArgsFunction: a.completeNames(1, stoppedNames),
		RunE: func(c *cobra.Command, args []string) error {
			request, err := size.read(c)
			if err != nil {
				return err
			}
			return a.debug(c.Context(), o, request, args[0], args[1:])
		},
	}
	f := c.Flags()
	f.SetInterspersed(false)
	size.add(c)
	o.addProcessFlags(f)
	f.BoolVarP(&o.interactive, "interactive", "i", false, "Has no effect: the command always reads standard input")
	f.BoolVarP(&o.tty, "tty", "t", false, "Allocate a pseudo-TTY (default: on a terminal)")
	f.MarkHidden("interactive")
	return c
}

func (a *app) debug(ctx context.Context, o *execOptions, size protocol.Size, name string, command []string) error {
	if len(command) > 0 && command[0] == "--" {
		command = command[1:]
	}
	if len(command) == 0 {
		command = []string{"/bin/sh", "-c", anyShell}
	}
	o.interactive, o.tty = true, o.tty || isTerminal(a.Stdin) && isTerminal(a.Stdout)
	if _, err := a.execConfig(o, command); err != nil { // before the files are copied
		return err
	}
	cluster, err := a.connect()
	if err == nil {
		name, err = cluster.findDebugged(ctx, name)
	}
	if err != nil {
		return refused(err)
	}
	if isTerminal(a.Stderr) {
		fmt.Fprintf(a.Stderr, "Copying %s. The copy is removed when you exit.\n", name)
	}
	copyName := safeName(strings.TrimPrefix(name, "/")) + "-debug-" + strings.ToLower(rand.Text()[:6])
	id, err := cluster.createCopy(ctx, name, copyName, size)
	if err == nil || ctx.Err() != nil { // Ctrl-C may have crossed the answer
		defer a.removeCopy(context.WithoutCancel(ctx), cluster, firstOf(id, copyName))
	}
	if err != nil {
		return refused(err)
	}
	tie, _, err := cluster.attach(ctx, id, &startOptions{interactive: true})
	if err != nil {
		return refused(err)
	}
	defer tie.conn.Close() // the copy ends with this connection, also if this process is killed
	if err := cluster.start(ctx, id, new(answerHead)); err != nil {
		return refused(fmt.Errorf("start the copy of %s: %w", name, err))
	}
	return a.exec(ctx, o, id, command)
}

// findDebugged returns the name of a container, or for a job that of the member which has failed.
func (c *connection) findDebugged(ctx context.Context, name string) (string, error) {
	inspect := func() error {
		_, err := c.containerConfig(ctx, name)
		return err
	}
	err := c.onContainerOrJob(ctx, name, inspect, func(job *protocol.Job) error {
		switch failed := job.ListMembers(protocol.JobFailed); {
		case job.FailedFirst != "":
			name = job.FailedFirst
		case len(failed) == 1:
			name = failed[0]
		default:
			return fmt.Errorf(`job %s has %s: name one of the members that "ddocker jobs %[1]s" lists`, job.Name, count(len(failed), "failed member"))
		}
		return nil
	})
	return name, err
}

func (c *connection) createCopy(ctx context.Context, name, copyName string, size protocol.Size) (id string, err error) {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	if err := checkShare(ctx, c.creator, size.GPUs, gpuOptions); err != nil {
		return "", err
	}
	body, _ := json.Marshal(size) // numbers and strings always encode
	answer, err := c.send(ctx, http.MethodPost, protocol.FillPath(protocol.PathDebug, name), url.Values{"name": {copyName}}, body)
	switch refusalKind(err) {
	case protocol.KindNoRoute:
		return "", errors.New("the agent is too old for debug: " + adviseUpgrade)
	case protocol.KindFull, protocol.KindUnfit:
		return "", fmt.Errorf(`%w. The copy runs on the host of %s. To look at its files without reserving anything, run "ddocker debug --gpus 0 --cpus 0 -m 0 %[2]s"`, err, name)
	}
	if err != nil {
		return "", err
	}
	defer answer.Body.Close()
	var created struct{ ID string }
	err = json.NewDecoder(answer.Body).Decode(&created)
	return created.ID, err
}

// removeCopy returns when the copy is gone, which may be removing itself already.
func (a *app) removeCopy(ctx context.Context, cluster *connection, name string) {
	err := cluster.remove(ctx, name, &rmOptions{force: true})
	if err != nil && !errdefs.IsNotFound(err) && !errdefs.IsConflict(err) {
		a.warn(fmt.Sprintf(`could not remove the copy (%s): if "ddocker ps -a" still lists it, run "ddocker rm -f %s"`, describe(err), name))
	}
}

// adviseDebug adds the way into a member that has ended to the refusal of an exec.
func (c *connection) adviseDebug(ctx context.Context, name string, refusal error) error {
	if !errdefs.IsConflict(refusal) {
		return refusal
	}
	ctx, cancel := context.WithTimeout(ctx, hintTime)
	defer cancel()
	found, err := c.docker.ContainerInspect(ctx, name)
	if err != nil || found.Config == nil || found.Config.Labels[protocol.LabelJob] == "" || found.State.Running {
		return refusal
	}
	return fmt.Errorf(`%s is not running: open a shell in a copy of it with "ddocker debug %[1]s"`, name)
}
