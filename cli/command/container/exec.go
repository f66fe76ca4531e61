package container

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/docker/docker/api/types/container"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/command/completion"
	"ddocker/cli/console"
	"ddocker/cli/syntax"
)

type execOptions struct {
	interactive, tty, detach, privileged bool
	user, workdir, detachKeys            string
	env, envFiles                        []string
}

// NewExec returns the command "ddocker exec".
func NewExec(a *command.App) *cobra.Command {
	o := &execOptions{}
	c := &cobra.Command{
		Use:   "exec [OPTIONS] CONTAINER [COMMAND] [ARG...]",
		Short: "Open a shell, or run a command, in a container",
		Long: "Execute a command in a running container, on any host of the cluster.\n\n" +
			"Without a command, start an interactive /bin/bash.",
		Example: "  ddocker exec abc\n" +
			"  ddocker exec -it abc sh\n" +
			"  ddocker exec -e EPOCHS=3 -w /src abc python train.py",
		Args:              syntax.Named(1, -1, 1),
		ValidArgsFunction: completion.Names(a, 1, completion.RunningNames),
		RunE: func(c *cobra.Command, args []string) error {
			return runExec(c.Context(), a, o, args[0], args[1:])
		},
	}
	f := c.Flags()
	f.SetInterspersed(false)
	f.BoolVarP(&o.interactive, "interactive", "i", false, "Keep STDIN open even if not attached")
	f.BoolVarP(&o.tty, "tty", "t", false, "Allocate a pseudo-TTY")
	f.BoolVarP(&o.detach, "detach", "d", false, "Detached mode: run command in the background")
	f.BoolVar(&o.privileged, "privileged", false, "Give extended privileges to the command")
	f.StringVar(&o.detachKeys, "detach-keys", "", "Override the key sequence for detaching a container")
	o.addProcessFlags(f)
	return c
}

// addProcessFlags adds the flags that debug has, too.
func (o *execOptions) addProcessFlags(f *pflag.FlagSet) {
	f.StringVarP(&o.user, "user", "u", "", `Username or UID (format: "<name|uid>[:<group|gid>]")`)
	f.StringVarP(&o.workdir, "workdir", "w", "", "Working directory inside the container")
	f.StringArrayVarP(&o.env, "env", "e", nil, "Set environment variables")
	f.StringArrayVar(&o.envFiles, "env-file", nil, "Read in a file of environment variables")
}

func runExec(ctx context.Context, a *command.App, o *execOptions, name string, argv []string) error {
	if len(argv) == 0 {
		argv = []string{"/bin/bash"}
		o.interactive, o.tty = true, o.tty || console.IsTerminal(a.Stdin)
	}
	config, err := execConfig(a, o, argv)
	if err != nil {
		return err
	}
	keys, err := detachKeys(o.detachKeys)
	if err != nil {
		return err
	}
	cluster, err := a.Connect()
	if err != nil {
		return command.Refused(err)
	}
	id, err := createExec(ctx, cluster, name, config)
	if err != nil {
		return command.Refused(adviseDebug(ctx, cluster, name, err))
	}
	if o.detach {
		return command.Refused(startExec(ctx, cluster, id, config.Tty))
	}
	noteJoined(a, name)
	err = attachExec(ctx, a, cluster, id, config, keys)
	if errors.Is(err, errDetached) {
		return nil
	}
	if err != nil {
		return command.Refused(err)
	}
	return execResult(ctx, cluster, id)
}

// execConfig returns the body of POST /containers/NAME/exec.
func execConfig(a *command.App, o *execOptions, argv []string) (container.ExecOptions, error) {
	if o.tty && o.interactive && !o.detach && !console.IsTerminal(a.Stdin) {
		return container.ExecOptions{}, errors.New("the input device is not a TTY: omit -t to pipe input into a container")
	}
	env, err := environment(a, o.envFiles, o.env)
	if err != nil {
		return container.ExecOptions{}, command.ExitError{Code: 125, Err: err}
	}
	return container.ExecOptions{
		User:         o.user,
		Privileged:   o.privileged,
		Tty:          o.tty,
		ConsoleSize:  a.ConsoleSize(),
		AttachStdin:  o.interactive && !o.detach,
		AttachStdout: !o.detach,
		AttachStderr: !o.detach,
		DetachKeys:   o.detachKeys,
		Env:          env,
		WorkingDir:   o.workdir,
		Cmd:          argv,
	}, nil
}

// environment returns the variables of --env-file files and -e settings. A name without a value
// takes the value of the user's own variable.
func environment(a *command.App, files, settings []string) ([]string, error) {
	lookup := func(name string) (string, bool) {
		value := a.Getenv(name)
		return value, value != ""
	}
	env, err := command.ReadListFiles(files, lookup)
	if err != nil {
		return nil, fmt.Errorf("read --env-file: %w", err)
	}
	a.WarnOfQuotes(env)

	for _, setting := range settings {
		name, _, given := strings.Cut(setting, "=")
		if name == "" {
			return nil, fmt.Errorf("invalid environment variable: %s", setting)
		}
		if value, ok := lookup(name); !given && ok {
			setting = name + "=" + value
		}
		env = append(env, setting)
	}
	return env, nil
}

func attachExec(ctx context.Context, a *command.App, cluster *apiclient.Connection, id string, config container.ExecOptions, keys []byte) error {
	conn, err := cluster.Docker.ContainerExecAttach(ctx, id,
		container.ExecAttachOptions{Tty: config.Tty, ConsoleSize: config.ConsoleSize})
	if err != nil {
		return err
	}
	return join(ctx, a, stream{
		conn:       conn,
		stdin:      config.AttachStdin,
		tty:        config.Tty,
		detachKeys: keys,
		resize: func(ctx context.Context, height, width uint) error {
			ctx, cancel := context.WithTimeout(ctx, apiclient.ReadTimeout)
			defer cancel()
			return cluster.Docker.ContainerExecResize(ctx, id, container.ResizeOptions{Height: height, Width: width})
		},
	})
}

func createExec(ctx context.Context, c *apiclient.Connection, name string, config container.ExecOptions) (id string, err error) {
	ctx, cancel := context.WithTimeout(ctx, apiclient.ReadTimeout)
	defer cancel()
	created, err := c.Docker.ContainerExecCreate(ctx, name, config)
	return created.ID, err
}

func startExec(ctx context.Context, c *apiclient.Connection, id string, tty bool) error {
	ctx, cancel := context.WithTimeout(ctx, apiclient.ReadTimeout)
	defer cancel()
	return c.Docker.ContainerExecStart(ctx, id, container.ExecStartOptions{Detach: true, Tty: tty})
}

// execResult returns the exit code of the process as an ExitError, or nil if it is 0.
func execResult(ctx context.Context, c *apiclient.Connection, id string) error {
	ctx, cancel := context.WithTimeout(ctx, apiclient.ReadTimeout)
	defer cancel()
	result, err := c.Docker.ContainerExecInspect(ctx, id)
	if err != nil {
		return command.Refused(err)
	}
	if result.ExitCode != 0 {
		return command.ExitError{Code: result.ExitCode}
	}
	return nil
}
