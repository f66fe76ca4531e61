package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"ddocker/cli/platform"
	"ddocker/cli/setup"
)

// Env is everything that the command line takes from its environment. The fields before Extra are
// required.
type Env struct {
	// Args are the arguments after the program's name.
	Args []string
	// Stdin is read by the questions that commands ask, by exec and start with -i, by docker's own
	// commands, and by "config apply -" and "login -". Nothing else reads it. Terminal features
	// need an *os.File of a terminal both here and in Stdout.
	Stdin io.Reader
	// Stdout receives data, Stderr everything else.
	Stdout, Stderr io.Writer
	// Getenv looks up environment variables: DDOCKER_HOST, DOCKER_HOST, DOCKER_CERT_PATH,
	// DOCKER_CONFIG, the user's home and name, those that additional_options may use, and those that
	// "-e NAME" passes on.
	Getenv func(string) string
	// Version is this program's version.
	Version string
	// Template is the text of info_template.json.
	Template string
	// Extra are additional top-level commands, such as the agent.
	Extra []*cobra.Command
	// System is the system whose habits the commands follow.
	System platform.System
	// ClientOnly says that the program has no agent, and so no setup, which installs it.
	ClientOnly bool
	// Offline are additional subcommands that work on this machine's files without an agent. The
	// key is the path of the parent command, such as "raft snapshot".
	Offline map[string][]*cobra.Command
	// ReadHosts checks the text of an info.json and returns its hosts. Only setup needs it.
	ReadHosts func(name string, text []byte) (hosts []setup.Host, warnings []string, err error)
	// Packaging has install.sh and the files that it installs. Only setup needs it.
	Packaging fs.FS
	// PauseFile is [setup.PauseFile], or empty if commands never wait for an upgrade.
	PauseFile string
	// CheckAlone is optional, too. It checks this machine while its agent does not answer, for the
	// reason why, and returns what /ddocker/checks would.
	CheckAlone func(ctx context.Context, why string) ([]byte, error)

	noticeTime time.Duration // replaces the constant in tests
}

// app holds the state that all commands of one invocation share.
type app struct {
	Env
	host  string // value of -H
	tried string // certificates of a login that is still being tested; empty: none

	command      string // the name of the command that runs
	leavesInLine bool   // run has --wait and --detach
	onlyShows    bool   // a command of docker's draws no conclusions from an inspection: see acceptUnreachable

	dialed   *atomic.Bool                  // the command has turned to an agent
	lingers  *atomic.Bool                  // the command has work to do after a signal: see exitIfStuck
	router   *router                       // for a login through ssh
	warnings io.Writer                     // takes warnings instead of Stderr, unless it is nil
	reached  *atomic.Pointer[reachedAgent] // the last one
	joined   *atomic.Pointer[string]       // see noteJoined
}

// Execute runs the command that env.Args name and returns the exit code for the process. It blocks
// until the command is done. The first SIGINT or SIGTERM cancels the command's context; a second
// one kills the process, as does the first if the command is stuck.
func Execute(ctx context.Context, env Env) (exitCode int) {
	ctx, stop := untilSignal(ctx)
	defer stop()

	platform.ForgetParentSSH()
	env.Stdout, env.Stderr = newEscaper(env.Stdout, env.Args), newEscaper(env.Stderr, nil)
	a := &app{Env: env, dialed: new(atomic.Bool), lingers: new(atomic.Bool), router: newRouter(), reached: new(atomic.Pointer[reachedAgent]), joined: new(atomic.Pointer[string])}
	defer a.router.close()
	root := newRoot(a)
	root.SetArgs(append([]string{}, env.Args...))
	if c, _, err := root.Find(env.Args); err == nil {
		a.command = c.Name()
		a.lingers.Store(a.handlesSignals(c))
	}
	done := make(chan struct{})
	defer close(done)
	go exitIfStuck(ctx, done, a.lingers, os.Exit)
	a.awaitUpgrade(ctx, root)
	ran, err := root.ExecuteContextC(ctx)
	if errors.Is(err, pflag.ErrHelp) { // -h before the name of a command
		err = root.Help()
	} else if _, early := err.(*pflag.NotExistError); early { // such errors bypass flagError
		err = fmt.Errorf("%w\nWrite the command first, and its options after it", err)
	}
	exitCode = a.exit(ctx, err)
	a.showNotices(ctx, ran, a.showStop(ctx, exitCode))
	return exitCode
}

func newRoot(a *app) *cobra.Command {
	root := &cobra.Command{
		Use:               "ddocker",
		Short:             "Run containers on your lab's machines and GPUs as if they were one",
		Version:           a.Version,
		Args:              cobra.ArbitraryArgs,
		RunE:              runGroup,
		SilenceErrors:     true,
		SilenceUsage:      true,
		TraverseChildren:  true, // docker's history has a -H of its own
		CompletionOptions: cobra.CompletionOptions{DisableDefaultCmd: true},
	}
	root.SetIn(a.Stdin)
	root.SetOut(a.Stdout)
	root.SetErr(a.Stderr)
	root.SetVersionTemplate("ddocker version {{.Version}}\n")
	root.SetFlagErrorFunc(flagError)
	root.SetHelpFunc(func(c *cobra.Command, _ []string) { a.writeHelp(c, c.Flags().Args(), false) })
	root.SetHelpCommand(newHelp(a))
	root.PersistentFlags().StringVarP(&a.host, "host", "H", "",
		"Agent to connect to: a socket path, HOST[:PORT] (over TLS) or ssh://HOST. With a comma-separated list, the first agent that answers")
	root.Flags().BoolP("version", "v", false, "Print version information and quit")
	root.PersistentFlags().Bool("help", false, "Print usage")
	addGroup(root, containerTitle, newCreate(a), newPs(a), newInspect(a), newExec(a), newDebug(a), newStart(a), newStop(a), newRm(a),
		newStats(a), newMove(a), newBackup(a), newForward(a), newSSH(a))
	addGroup(root, jobTitle, newSubmit(a), newJobs(a), newQueue(a), newWhy(a), newKeep(a))
	addGroup(root, clusterTitle, newSMI(a), newNodes(a), newWhoami(a), newUsage(a), newNotices(a), newWeb(a), newVersion(a))
	addGroup(root, imageTitle, newImages(a), newRmi(a), newCommit(a), newTag(a))
	addGroup(root, storageTitle)
	addGroup(root, clientTitle, newContext(a), newCompletion(), newMan(a), newTunnel(a))
	addGroup(root, adminTitle, newDoctor(a), newConfig(a), newUser(a), newChown(a), newAudit(a),
		newNode(a), newLeave(a), newToken(a), newCA(a), newRaft(a))
	addGroup(root, adminTitle, a.Extra...)
	if a.ClientOnly {
		addHostOnly(root)
	} else {
		addGroup(root, adminTitle, newSetup(a), newSetupListen(a))
	}
	for group, commands := range a.Offline {
		if c, _, err := root.Find(strings.Fields(group)); err == nil {
			c.AddCommand(commands...)
		}
	}
	if c, _, _ := root.Find(a.Args); c == root || c.Name() == "man" {
		a.addDocker(root) // this takes some milliseconds that the other commands save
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

// runGroup is the body of a command that only has subcommands: it prints help, or an error for an
// unknown subcommand.
func runGroup(c *cobra.Command, args []string) error {
	if len(args) == 0 {
		return c.Help()
	}
	return usageError{c, 1, unknownCommand(c, args[0])}
}

func newGroup(use, short string, commands ...*cobra.Command) *cobra.Command {
	group := &cobra.Command{Use: use, Short: short, Args: cobra.ArbitraryArgs, RunE: runGroup}
	group.AddCommand(commands...)
	return group
}
