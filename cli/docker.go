package cli

import (
	"slices"
	"strings"
	_ "unsafe" // for go:linkname

	dockercommand "github.com/docker/cli/cli/command"
	_ "github.com/docker/cli/cli/command/builder"
	_ "github.com/docker/cli/cli/command/container"
	_ "github.com/docker/cli/cli/command/image"
	_ "github.com/docker/cli/cli/command/network"
	_ "github.com/docker/cli/cli/command/registry"
	_ "github.com/docker/cli/cli/command/system"
	_ "github.com/docker/cli/cli/command/volume"
	"github.com/sirupsen/logrus"
	"github.com/spf13/cobra"

	"ddocker/cli/command"
	"ddocker/cli/command/container"
	"ddocker/cli/command/dashboard"
	"ddocker/cli/command/image"
	"ddocker/cli/command/job"
	"ddocker/cli/command/login"
	"ddocker/cli/command/network"
	"ddocker/cli/command/system"
	"ddocker/cli/command/volume"
	"ddocker/cli/console"
	"ddocker/cli/syntax"
	"ddocker/cli/table"
)

// registered returns the constructors of the commands that docker's packages above have registered.
// It is linked by name because the package that exports it also brings in the commands of swarm and
// stack: they add 15 ms to every start of this program and 12 MB to the binary.
//
//go:linkname registered github.com/docker/cli/internal/commands.Commands
func registered() []func(dockercommand.Cli) *cobra.Command

// dockerGroup is one section of the help, and the docker commands in it.
type dockerGroup struct {
	title string
	names []string
}

// dockerGroups returns the docker commands that make sense on a cluster. It leaves out the commands
// for swarm, plug-ins and manifests, and those that ddocker replaces with its own.
func dockerGroups() []dockerGroup {
	return []dockerGroup{
		{containerTitle, []string{
			"run", "attach", "container", "cp", "diff", "export", "kill", "logs", "pause", "port", "rename",
			"restart", "top", "unpause", "update", "wait",
		}},
		{imageTitle, []string{
			"build", "builder", "history", "image", "import", "load", "pull", "push", "save", "search",
		}},
		{clusterTitle, []string{"events", "info", "system"}},
		{storageTitle, []string{"network", "volume"}},
		{clientTitle, []string{"login", "logout"}},
	}
}

// dockerCommands returns docker's commands as docker defines them, by their names.
func dockerCommands(docker dockercommand.Cli) map[string]*cobra.Command {
	all := map[string]*cobra.Command{}
	for _, construct := range registered() {
		c := construct(docker)
		all[c.Name()] = c
	}
	return all
}

// addDocker adds docker's commands to root, on this program's connection. Plug-ins, their hooks and
// telemetry belong to docker's main program and are not included.
func addDocker(a *command.App, root *cobra.Command) {
	docker, prepare := container.DockerCLI(a)
	if a.IsCompleting() {
		prepare() // PreRunE does not run for completion, which needs the connection
	}
	all := dockerCommands(docker)
	for _, group := range dockerGroups() {
		for _, name := range group.names {
			c := all[name]
			syntax.Visit(c, func(c *cobra.Command) {
				c.PreRunE = func(c *cobra.Command, _ []string) error { return ready(a, c, docker, prepare) }
				adopt(a, c)
				container.ExtendGPUs(c)
				container.ExtendRun(a, c)
				container.ExtendUpdate(a, c)
				job.ExtendLogs(a, c)
				image.ExtendBuild(a, docker, c)
				image.ExtendSave(c)
			})
			addGroup(root, group.title, c)
		}
	}
	extend(a, docker, all["cp"], all["container"], all["image"])
	login.ExtendLogin(a, all["login"])
	login.ExtendLogout(a, all["logout"])
	dashboard.ExtendTop(a, all["top"])
	if ls, _, err := all["network"].Find([]string{"ls"}); err == nil {
		network.ExtendList(a, docker, ls)
	}
	volume.Extend(a, docker, all["volume"], all["cp"])
	for _, group := range []string{"system", "container", "network", "volume", "image", "builder"} {
		if prune, _, err := all[group].Find([]string{"prune"}); err == nil {
			system.ExtendPrune(a, docker, prune)
		}
	}
	container.AddListFormats(a, root)
	container.AddListFormats(a, all["container"])
	if df, _, err := all["system"].Find([]string{"df"}); err == nil {
		system.ExtendDiskUsage(a, df)
	}
	container.GuardStop(a, all["kill"], "kill")
	all["pull"].Args = cobra.MatchAll(all["pull"].Args, image.CheckRegistryName)
	all["push"].Args = cobra.MatchAll(all["push"].Args, image.CheckRegistryName)
	all["history"].Args = cobra.MatchAll(adviseOnPast, all["history"].Args)
	all["pull"].Short = "Download an image from another host or a registry"
	all["system"].Short = "Show disk usage, events and information, or remove unused data"
}

// adviseOnPast refuses a "history" without an image, which is mostly meant as a list of earlier work.
func adviseOnPast(c *cobra.Command, args []string) error {
	if len(args) > 0 {
		return nil
	}
	return syntax.UsageError{Command: c, Code: 1, Message: "'ddocker history' requires an image, whose layers it lists.\n" + syntax.AdvicePast}
}

// extend adds to docker's commands what only a cluster can do.
func extend(a *command.App, docker dockercommand.Cli, cp, containerGroup, imageGroup *cobra.Command) {
	container.ExtendCopy(a, docker, cp)
	for _, c := range containerGroup.Commands() {
		switch c.Name() {
		case "cp":
			container.ExtendCopy(a, docker, c)
		case "ls":
			table.AddOwnerFilter(a, c, "containers")
		case "rm":
			container.ExtendRm(a, c)
		case "stop", "kill":
			container.GuardStop(a, c, c.Name())
		case "stats":
			containerGroup.RemoveCommand(c)
			containerGroup.AddCommand(container.NewStats(a))
		}
	}
	own := image.Commands(a)
	for _, c := range imageGroup.Commands() {
		if slices.ContainsFunc(own, func(o *cobra.Command) bool { return o.Name() == c.Name() }) {
			imageGroup.RemoveCommand(c)
		} else if c.Name() == "pull" || c.Name() == "push" {
			c.Args = cobra.MatchAll(c.Args, image.CheckRegistryName)
		}
	}
	imageGroup.AddCommand(own...)
}

// rawCommands are those of docker's that print a container's output or an archive, or draw on the terminal.
var rawCommands = []string{"attach", "build", "cp", "create", "dial-stdio", "exec", "export", "import", "load", "login", "logs", "pull", "push", "run", "save"}

// printsRaw reports whether a command of docker's needs streams that do not escape.
func printsRaw(c *cobra.Command) bool {
	if c.Name() == "start" { // unless it attaches, it prints the engine's errors itself
		attach, _ := c.Flags().GetBool("attach")
		interactive, _ := c.Flags().GetBool("interactive")
		return attach || interactive
	}
	return slices.Contains(rawCommands, c.Name())
}

// ready runs before each of docker's commands. It fails if the command cannot work: the host is
// invalid, docker's configuration cannot be read, or the engines are too old.
func ready(a *command.App, c *cobra.Command, docker *dockercommand.DockerCli, prepare func() error) error {
	if _, err := a.Hosts(); err != nil {
		return err
	}
	a.OnlyShows = c.Name() == "port" || c.Name() == "inspect"
	if printsRaw(c) {
		// These options cannot fail.
		dockercommand.WithOutputStream(console.Raw(a.Stdout))(docker)
		dockercommand.WithErrorStream(console.Raw(a.Stderr))(docker)
	}
	if c.Name() == "cp" { // its summary names the target of a link in the container
		dockercommand.WithErrorStream(console.LineEscaper{Escaped: a.Stderr})(docker)
	}
	// Docker's commands log the error of a wait. Without colours, the logger quotes it.
	logrus.SetFormatter(&logrus.TextFormatter{DisableColors: true, DisableTimestamp: true})
	if err := prepare(); err != nil {
		return err
	}
	go exitOnThirdSignal(c.Context(), docker)
	return container.Supported(c, docker.CurrentVersion)
}

// adopt adapts a command of docker to this program: its name in texts, its handling of subcommands,
// and -H.
func adopt(a *command.App, c *cobra.Command) {
	c.Use = strings.ReplaceAll(c.Use, "docker ", "ddocker ")
	c.Long = strings.ReplaceAll(c.Long, "docker ", "ddocker ")
	c.Example = strings.ReplaceAll(c.Example, "docker ", "ddocker ")
	if c.HasSubCommands() {
		c.Args, c.RunE, c.PreRunE = cobra.ArbitraryArgs, syntax.RunGroup, nil
	}
	if c.Flags().ShorthandLookup("H") != nil {
		c.Flags().StringVar(&a.Host, "host", "", "Agent to connect to; the short form -H works before the command only: ddocker -H HOST "+c.Name())
	}
}
