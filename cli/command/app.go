package command

import (
	"context"
	"io"
	"io/fs"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"ddocker/cli/apiclient"
	"ddocker/cli/platform"
	"ddocker/cli/setup"
	"ddocker/protocol"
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
	// CompareSettings is optional. It lists what a file changes in the settings that "config show" prints.
	CompareSettings func(shown, file []byte) ([]protocol.SettingChange, error)
	// EditSettings changes single settings in that text, and SettingNames lists their names. The commands that call it also
	// need CompareSettings.
	EditSettings func(shown []byte, edits []protocol.SettingEdit) ([]byte, error)
	SettingNames []string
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
	// ReportAlone must be set with CheckAlone. It returns this machine's part of a bug report.
	ReportAlone func(ctx context.Context, version string) protocol.HostReport
	// NoticeTime, unless it is zero, replaces the time limit of the request for notices. Tests set it.
	NoticeTime time.Duration
	// DialAgent, unless it is nil, replaces every way to an agent. Tests set it to reach a cluster in virtual time.
	DialAgent func(context.Context) (net.Conn, error)
}

// App holds the state that all commands of one invocation share.
type App struct {
	Env
	Host  string // value of -H
	Tried string // certificates of a login that is still being tested; empty: none

	Command       string // the name of the command that runs
	LeavesInQueue bool   // run has --wait and --detach
	OnlyShows     bool   // a command of docker's draws no conclusions from an inspection: see AcceptUnreachable

	relativePaths []string // see NoteRelativePaths

	dialed   *atomic.Bool                  // the command has turned to an agent
	Lingers  *atomic.Bool                  // the command has work to do after a signal: see exitIfStuck
	Level    *apiclient.LevelCheck         // for all connections to agents
	Router   *router                       // for a login through ssh
	Warnings io.Writer                     // takes warnings instead of Stderr, unless it is nil
	reached  *atomic.Pointer[reachedAgent] // the last one
	Joined   *atomic.Pointer[string]       // see noteJoined
}

// NewApp returns the state for one invocation. The caller must call [App.Close].
func NewApp(env Env) *App {
	return &App{
		Level:   newLevelCheck(env),
		Env:     env,
		dialed:  new(atomic.Bool),
		Lingers: new(atomic.Bool),
		Router:  newRouter(),
		reached: new(atomic.Pointer[reachedAgent]),
		Joined:  new(atomic.Pointer[string]),
	}
}

// newLevelCheck returns the check of a command. It is off for those that setup runs: between an installation and the restart,
// a host's program is newer than its agent.
func newLevelCheck(env Env) *apiclient.LevelCheck {
	if env.Getenv != nil && env.Getenv("DDOCKER_SETUP") != "" {
		return &apiclient.LevelCheck{UserAgent: protocol.UserAgentOfSetup(env.Version), IsOff: true}
	}
	return &apiclient.LevelCheck{UserAgent: protocol.UserAgent(env.Version)}
}

// Close ends the tunnel of a login through ssh, if one is open.
func (a *App) Close() { a.Router.close() }

// IsCompleting reports whether a shell asks for the completions of a word.
func (a *App) IsCompleting() bool {
	return slices.Contains(a.Args, cobra.ShellCompRequestCmd) || slices.Contains(a.Args, cobra.ShellCompNoDescRequestCmd)
}
