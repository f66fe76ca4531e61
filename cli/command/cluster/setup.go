package cluster

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/moby/term"
	"github.com/spf13/cobra"

	"ddocker/cli/command"
	"ddocker/cli/console"
	"ddocker/cli/setup"
	"ddocker/cli/syntax"
	"ddocker/cli/table"
)

// NewSetup returns the command "ddocker setup".
func NewSetup(a *command.App) *cobra.Command {
	o := setup.Options{Version: a.Version, Packaging: a.Packaging, Tables: a.Stdout, Progress: a.Stderr}
	var yes, piped bool
	var format table.AnswerFormat
	c := &cobra.Command{
		Use:   "setup [OPTIONS] FILE",
		Short: "Create, extend, upgrade or uninstall a cluster over ssh",
		Long: "Create a cluster from the machines in info.json: install ddocker on them, start the cluster on the \"master\", " +
			"and join the \"workers\" to it. Setup checks all hosts first, shows its plan, and asks for confirmation once.\n\n" +
			"Run setup again after an interruption, or after adding hosts to the file. That changes neither the existing hosts nor the " +
			"cluster's settings: to change those, use \"ddocker config apply\".\n\n" +
			"Setup uses this machine's ssh, with its keys and ~/.ssh/config. The \"user\" of each host must be root or able to use sudo. " +
			"In a new cluster, these accounts get the admin role, and so does yours if this machine is one of the hosts.",
		Example: "  ddocker config template > info.json\n  ddocker setup info.json\n" +
			"  ddocker setup --upgrade info.json\n  ddocker setup --remove HOST info.json\n  ddocker setup --uninstall info.json",
		Args: syntax.Arguments(1, 1),
		RunE: func(c *cobra.Command, args []string) error {
			switch {
			case c.Flags().Changed("remove") && (o.Remove == "" || o.Upgrade):
				return syntax.UsageError{Command: c, Code: 125, Message: "--remove needs a host, and cannot be combined with --upgrade"}
			case o.Uninstall && (o.Remove != "" || o.Upgrade):
				return syntax.UsageError{Command: c, Code: 125, Message: "--uninstall cannot be combined with --remove or --upgrade"}
			case o.Force && o.Remove == "" && !o.Uninstall:
				return syntax.UsageError{Command: c, Code: 125, Message: "--force needs --remove or --uninstall"}
			case piped && !yes && !o.DryRun:
				return syntax.UsageError{Command: c, Code: 125, Message: "--password-stdin needs --yes"}
			case format != "" && !o.DryRun:
				return syntax.UsageError{Command: c, Code: 125, Message: "--format needs --dry-run"}
			case a.Host != "":
				return syntax.UsageError{Command: c, Code: 125, Message: "setup takes its hosts from the file, not from -H"}
			}
			if o.File = args[0]; format != "" {
				o.PrintPlan = func(row setup.PlanRow) error { return format.Print(a.Stdout, row) }
			}
			return runSetup(c.Context(), a, o, yes, piped)
		},
	}
	f := c.Flags()
	f.BoolVar(&o.Upgrade, "upgrade", false, "Upgrade the hosts to this program's version, and restart their agents together")
	f.StringVar(&o.Remove, "remove", "", "Remove this `host` from the cluster")
	f.BoolVar(&o.Uninstall, "uninstall", false, "Take ddocker off all hosts. Containers keep running")
	f.BoolVarP(&o.Force, "force", "f", false, "Remove a host even with containers; uninstall even if hosts are missing")
	f.StringVar(&o.Packages, "packages", "", "Install the packages in this `directory`, from \"make packages\"")
	f.BoolVar(&o.DryRun, "dry-run", false, "Only show what would be done")
	format.Flag(c)
	f.BoolVarP(&yes, "yes", "y", false, "Do not ask for confirmation")
	f.BoolVar(&piped, "password-stdin", false, "Read the password for sudo from standard input")
	return c
}

func runSetup(ctx context.Context, a *command.App, o setup.Options, yes, piped bool) error {
	file, err := os.Open(o.File)
	if err != nil {
		return fmt.Errorf("%w: \"ddocker config template\" prints an example to start from", err)
	}
	defer file.Close()
	if o.Text, err = io.ReadAll(io.LimitReader(file, 4<<20)); err != nil { // ReadHosts refuses less
		return err
	}
	var warnings []string
	if o.Hosts, warnings, err = a.ReadHosts(o.File, o.Text); err != nil {
		return err
	}
	a.Lingers.Store(true) // its steps on the hosts end in order
	for _, warning := range warnings {
		fmt.Fprintln(a.Stderr, "Warning: "+warning)
	}
	fd, typed := term.GetFdInfo(a.Stdin)
	p := &console.Prompt{In: bufio.NewReader(a.Stdin), Out: a.Stderr, Typed: typed}
	o.Confirm = func(ctx context.Context, usual bool) (bool, error) {
		if yes {
			return true, nil
		}
		return p.GoOn(ctx, usual)
	}
	var given string
	if piped && !typed {
		if given, err = p.RawLine(ctx); err != nil {
			return fmt.Errorf("read the password from standard input: %w", err)
		}
	}
	o.Password = func(ctx context.Context, login string, again bool) (string, error) {
		switch {
		case typed && again:
			return p.Secret(ctx, fd, "Not accepted. Password for sudo of "+login+": ")
		case typed:
			return p.Secret(ctx, fd, "Password for sudo of "+login+": ")
		case !piped:
			return "", errors.New("sudo needs a password, and there is no terminal: pass the password with --password-stdin")
		case again:
			return "", errors.New("sudo does not accept the password")
		}
		return given, nil
	}
	return setup.Run(ctx, o)
}

// NewSetupListen returns the hidden command by which setup tries the port of a new host.
func NewSetupListen(a *command.App) *cobra.Command {
	return &cobra.Command{
		Use: "setup-listen PORT WORD", Short: "Print the protocols over which a word does not come", Hidden: true, Args: syntax.Arguments(2, 2),
		RunE: func(_ *cobra.Command, args []string) error {
			closed, err := setup.Listen(":"+args[0], args[1], time.Now().Add(setup.ListenTime))
			fmt.Fprint(a.Stdout, closed)
			return err
		},
	}
}

// AwaitUpgrade holds a command back while "setup --upgrade" restarts the agents.
func AwaitUpgrade(ctx context.Context, a *command.App, root *cobra.Command) {
	if a.PauseFile == "" || !setup.Paused(a.PauseFile) || a.Getenv("DDOCKER_SETUP") != "" {
		return
	}
	if c, _, _ := root.Find(a.Args); c == root || c.Hidden || slices.Contains(a.Extra, c) {
		return
	}
	if console.IsTerminal(a.Stderr) {
		fmt.Fprintln(a.Stderr, "Waiting a moment: the cluster is being upgraded")
	}
	setup.AwaitResume(ctx, a.PauseFile)
}
