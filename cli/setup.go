package cli

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/moby/term"
	"github.com/spf13/cobra"

	"ddocker/cli/setup"
)

func newSetup(a *app) *cobra.Command {
	o := setup.Options{Version: a.Version, Packaging: a.Packaging, Tables: a.Stdout, Progress: a.Stderr}
	var yes, piped bool
	var format answerFormat
	c := &cobra.Command{
		Use:   "setup [OPTIONS] FILE",
		Short: "Create, extend or upgrade a cluster over ssh",
		Long: "Create a cluster from the machines in info.json: install ddocker on them, start the cluster on the \"master\", " +
			"and join the \"workers\" to it. Setup checks all hosts first, shows its plan, and asks for confirmation once.\n\n" +
			"Run setup again after an interruption, or after adding hosts to the file. That changes neither the existing hosts nor the " +
			"cluster's settings: to change those, use \"ddocker config apply\".\n\n" +
			"Setup uses this machine's ssh, with its keys and ~/.ssh/config. The \"user\" of each host must be root or able to use sudo.",
		Example: "  ddocker config template > info.json\n  ddocker setup info.json\n" +
			"  ddocker setup --upgrade info.json\n  ddocker setup --remove HOST info.json",
		Args: arguments(1, 1),
		RunE: func(c *cobra.Command, args []string) error {
			switch {
			case c.Flags().Changed("remove") && (o.Remove == "" || o.Upgrade):
				return usageError{c, 125, "--remove needs a host, and cannot be combined with --upgrade"}
			case o.Force && o.Remove == "":
				return usageError{c, 125, "--force needs --remove"}
			case piped && !yes && !o.DryRun:
				return usageError{c, 125, "--password-stdin needs --yes"}
			case format != "" && !o.DryRun:
				return usageError{c, 125, "--format needs --dry-run"}
			case a.host != "":
				return usageError{c, 125, "setup takes its hosts from the file, not from -H"}
			}
			if o.File = args[0]; format != "" {
				o.PrintPlan = func(row setup.PlanRow) error { return format.print(a.Stdout, row) }
			}
			return a.setup(c.Context(), o, yes, piped)
		},
	}
	f := c.Flags()
	f.BoolVar(&o.Upgrade, "upgrade", false, "Upgrade the hosts to this program's version, one at a time")
	f.StringVar(&o.Remove, "remove", "", "Remove this `host` from the cluster")
	f.BoolVarP(&o.Force, "force", "f", false, "With --remove: remove the host even if it has containers. They keep running outside the cluster")
	f.StringVar(&o.Packages, "packages", "", "Install the packages in this `directory`, from \"make packages\"")
	f.BoolVar(&o.DryRun, "dry-run", false, "Only show what would be done")
	format.flag(c)
	f.BoolVarP(&yes, "yes", "y", false, "Do not ask for confirmation")
	f.BoolVar(&piped, "password-stdin", false, "Read the password for sudo from standard input")
	return c
}

func (a *app) setup(ctx context.Context, o setup.Options, yes, piped bool) error {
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
	a.lingers.Store(true) // its steps on the hosts end in order
	for _, warning := range warnings {
		fmt.Fprintln(a.Stderr, "Warning: "+warning)
	}
	fd, typed := term.GetFdInfo(a.Stdin)
	p := &prompt{in: bufio.NewReader(a.Stdin), out: a.Stderr, typed: typed}
	o.Confirm = func(ctx context.Context, usual bool) (bool, error) {
		if yes {
			return true, nil
		}
		return p.goOn(ctx, usual)
	}
	var given string
	if piped && !typed {
		if given, err = p.rawLine(ctx); err != nil {
			return fmt.Errorf("read the password from standard input: %w", err)
		}
	}
	o.Password = func(ctx context.Context, login string, again bool) (string, error) {
		switch {
		case typed && again:
			return p.secret(ctx, fd, "Not accepted. Password for sudo of "+login+": ")
		case typed:
			return p.secret(ctx, fd, "Password for sudo of "+login+": ")
		case !piped:
			return "", errors.New("sudo needs a password, and there is no terminal: pass the password with --password-stdin")
		case again:
			return "", errors.New("sudo does not accept the password")
		}
		return given, nil
	}
	return setup.Run(ctx, o)
}

func (p *prompt) goOn(ctx context.Context, usual bool) (bool, error) {
	fallback := "no"
	if usual {
		fallback = "yes"
	}
	return ask(ctx, p, question{"Go on? (default: " + fallback + "): ", "--yes"}, func(answer string) (bool, error) {
		switch strings.ToLower(firstOf(answer, fallback)) {
		case "y", "yes":
			return true, nil
		case "n", "no":
			return false, nil
		}
		return false, errors.New("answer yes or no")
	})
}

// secret asks a question at the terminal fd, which does not show the answer.
func (p *prompt) secret(ctx context.Context, fd uintptr, text string) (string, error) {
	if err := ctx.Err(); err != nil {
		return "", err
	}
	before, err := term.SaveState(fd)
	if err != nil {
		return "", err
	}
	if err := term.DisableEcho(fd, before); err != nil {
		return "", err
	}
	defer term.RestoreTerminal(fd, before)
	fmt.Fprint(p.out, text)
	defer fmt.Fprintln(p.out)
	return p.rawLine(ctx)
}

// newSetupListen returns the hidden command by which setup tries the port of a new host.
func newSetupListen(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "setup-listen PORT WORD", Short: "Print the protocols over which a word does not come", Hidden: true, Args: arguments(2, 2),
		RunE: func(_ *cobra.Command, args []string) error {
			closed, err := setup.Listen(":"+args[0], args[1], time.Now().Add(setup.ListenTime))
			fmt.Fprint(a.Stdout, closed)
			return err
		},
	}
}

// awaitUpgrade holds a command back while "setup --upgrade" restarts an agent of the cluster.
func (a *app) awaitUpgrade(ctx context.Context, root *cobra.Command) {
	if a.PauseFile == "" || !setup.Paused(a.PauseFile) || a.Getenv("DDOCKER_SETUP") != "" {
		return
	}
	if c, _, _ := root.Find(a.Args); c == root || c.Hidden || slices.Contains(a.Extra, c) {
		return
	}
	if isTerminal(a.Stderr) {
		fmt.Fprintln(a.Stderr, "Waiting a moment: a host is being upgraded")
	}
	setup.AwaitResume(ctx, a.PauseFile)
}
