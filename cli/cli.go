package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"ddocker/cli/command"
	"ddocker/cli/command/backup"
	"ddocker/cli/command/cluster"
	"ddocker/cli/command/completion"
	"ddocker/cli/command/container"
	"ddocker/cli/command/dashboard"
	"ddocker/cli/command/dataset"
	"ddocker/cli/command/image"
	"ddocker/cli/command/job"
	"ddocker/cli/command/login"
	"ddocker/cli/command/node"
	"ddocker/cli/command/skill"
	"ddocker/cli/command/system"
	"ddocker/cli/command/usage"
	"ddocker/cli/command/user"
	"ddocker/cli/console"
	"ddocker/cli/platform"
	"ddocker/cli/syntax"
)

// Execute runs the command that env.Args name and returns the exit code for the process. It blocks
// until the command is done. The first SIGINT or SIGTERM cancels the command's context; a second
// one kills the process, as does the first if the command is stuck.
func Execute(ctx context.Context, env command.Env) (exitCode int) {
	ctx, stop := untilSignal(ctx)
	defer stop()

	platform.ForgetParentSSH()
	env.Stdout, env.Stderr = console.NewEscaper(env.Stdout, env.Args), console.NewEscaper(env.Stderr, nil)
	a := command.NewApp(env)
	defer a.Close()
	root := NewRoot(a)
	root.SetArgs(append([]string{}, env.Args...))
	if c, _, err := root.Find(env.Args); err == nil {
		a.Command = c.Name()
		syntax.ReadValuesAlike(c)
		a.Lingers.Store(handlesSignals(a, c))
	}
	done := make(chan struct{})
	defer close(done)
	go exitIfStuck(ctx, done, a.Lingers, os.Exit)
	cluster.AwaitUpgrade(ctx, a, root)
	ran, err := root.ExecuteContextC(ctx)
	if errors.Is(err, pflag.ErrHelp) { // -h before the name of a command
		err = root.Help()
	} else if _, early := err.(*pflag.NotExistError); early { // such errors bypass FlagError
		err = fmt.Errorf("%w\nWrite the command first, and its options after it", err)
	}
	exitCode = exit(ctx, a, err)
	user.ShowNotices(ctx, a, ran, container.ShowStop(ctx, a, exitCode))
	return exitCode
}

// NewRoot returns the command "ddocker" with its subcommands. Docker's own are left out if a.Args name one of the others.
func NewRoot(a *command.App) *cobra.Command {
	root := &cobra.Command{
		Use:               "ddocker",
		Short:             "Run containers on your lab's machines and GPUs as if they were one",
		Version:           a.Version,
		Args:              cobra.ArbitraryArgs,
		RunE:              syntax.RunGroup,
		SilenceErrors:     true,
		SilenceUsage:      true,
		TraverseChildren:  true, // docker's history has a -H of its own
		CompletionOptions: cobra.CompletionOptions{DisableDefaultCmd: true},
	}
	root.SetIn(a.Stdin)
	root.SetOut(a.Stdout)
	root.SetErr(a.Stderr)
	root.SetVersionTemplate("ddocker version {{.Version}}\n")
	root.SetFlagErrorFunc(syntax.FlagError)
	root.SetHelpFunc(func(c *cobra.Command, _ []string) { writeHelp(a, c, c.Flags().Args(), false) })
	root.SetHelpCommand(newHelp(a))
	root.PersistentFlags().StringVarP(&a.Host, "host", "H", "",
		"Agent to connect to: a socket path, HOST[:PORT] (over TLS) or ssh://HOST. With a comma-separated list, the first agent that answers")
	root.Flags().BoolP("version", "v", false, "Print version information and quit")
	root.PersistentFlags().Bool("help", false, "Print usage")
	addGroup(root, containerTitle, container.NewCreate(a), container.NewPs(a), container.NewInspect(a), container.NewExec(a), container.NewDebug(a), container.NewStart(a), container.NewStop(a), container.NewRm(a),
		container.NewStats(a), container.NewMove(a), backup.NewCommand(a), container.NewForward(a), container.NewSSH(a))
	addGroup(root, jobTitle, job.NewSubmit(a), job.NewJobs(a), job.NewQueue(a), container.NewWhy(a), container.NewKeep(a))
	addGroup(root, clusterTitle, node.NewSMI(a), node.NewNodes(a), user.NewWhoami(a), usage.NewCommand(a), user.NewNotices(a), dashboard.NewWeb(a), system.NewVersion(a))
	addGroup(root, imageTitle, image.NewImages(a), image.NewRmi(a), container.NewCommit(a), image.NewTag(a))
	addGroup(root, storageTitle, dataset.NewCommand(a))
	addGroup(root, clientTitle, login.NewContext(a), completion.NewCommand(), skill.NewCommand(a), newMan(a), login.NewTunnel(a))
	users := user.NewCommand(a)
	users.AddCommand(cluster.NewUserLimit(a)) // limits are settings
	addGroup(root, adminTitle, cluster.NewDoctor(a), cluster.NewConfig(a), users, user.NewChown(a), cluster.NewAudit(a),
		node.NewCommand(a), node.NewLeave(a), node.NewToken(a), cluster.NewCA(a), cluster.NewRaft(a))
	addGroup(root, adminTitle, a.Extra...)
	if a.ClientOnly {
		addHostOnly(root)
	} else {
		addGroup(root, adminTitle, cluster.NewSetup(a), cluster.NewSetupListen(a))
	}
	for group, commands := range a.Offline {
		if c, _, err := root.Find(strings.Fields(group)); err == nil {
			c.AddCommand(commands...)
		}
	}
	if c, _, _ := root.Find(a.Args); c == root || c.Name() == "man" {
		addDocker(a, root) // this takes some milliseconds that the other commands save
	}
	if a.IsCompleting() {
		syntax.Visit(root, func(c *cobra.Command) { completion.AddToFlags(a, c) })
	}
	return root
}

// addGroup adds commands to root, under a title in the list of all commands. Titles appear in the order of their first use.
func addGroup(root *cobra.Command, title string, commands ...*cobra.Command) {
	if !root.ContainsGroup(title) {
		root.AddGroup(&cobra.Group{ID: title, Title: title})
	}
	for _, c := range commands {
		c.GroupID = title
	}
	root.AddCommand(commands...)
}
