package cli

import (
	"slices"
	"strings"
	_ "unsafe" // for go:linkname

	"github.com/docker/cli/cli/command"
	_ "github.com/docker/cli/cli/command/builder"
	_ "github.com/docker/cli/cli/command/container"
	_ "github.com/docker/cli/cli/command/image"
	_ "github.com/docker/cli/cli/command/network"
	_ "github.com/docker/cli/cli/command/registry"
	_ "github.com/docker/cli/cli/command/system"
	_ "github.com/docker/cli/cli/command/volume"
	"github.com/sirupsen/logrus"
	"github.com/spf13/cobra"
)

// registered returns the constructors of the commands that docker's packages above have registered.
// It is linked by name because the package that exports it also brings in the commands of swarm and
// stack: they add 15 ms to every start of this program and 12 MB to the binary.
//
//go:linkname registered github.com/docker/cli/internal/commands.Commands
func registered() []func(command.Cli) *cobra.Command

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
func dockerCommands(docker command.Cli) map[string]*cobra.Command {
	all := map[string]*cobra.Command{}
	for _, construct := range registered() {
		c := construct(docker)
		all[c.Name()] = c
	}
	return all
}

// addDocker adds docker's commands to root, on this program's connection. Plug-ins, their hooks and
// telemetry belong to docker's main program and are not included.
func (a *app) addDocker(root *cobra.Command) {
	docker, prepare := a.dockerCLI()
	if slices.Contains(a.Args, cobra.ShellCompRequestCmd) || slices.Contains(a.Args, cobra.ShellCompNoDescRequestCmd) {
		prepare() // PreRunE does not run for completion, which needs the connection
	}
	all := dockerCommands(docker)
	for _, group := range dockerGroups() {
		for _, name := range group.names {
			c := all[name]
			visit(c, func(c *cobra.Command) {
				c.PreRunE = func(c *cobra.Command, _ []string) error { return a.ready(c, docker, prepare) }
				a.adopt(c)
				extendGPUs(c)
				a.extendRun(c)
				a.extendLogs(c)
			})
			addGroup(root, group.title, c)
		}
	}
	a.extend(docker, all["cp"], all["container"], all["image"])
	a.extendLogin(all["login"])
	a.extendLogout(all["logout"])
	a.extendTop(all["top"])
	a.extendVolume(docker, all["volume"], all["cp"])
	for _, group := range []string{"system", "container", "network", "volume", "image", "builder"} {
		if prune, _, err := all[group].Find([]string{"prune"}); err == nil {
			a.extendPrune(docker, prune)
		}
	}
	a.addListFormats(root)
	a.addListFormats(all["container"])
	if df, _, err := all["system"].Find([]string{"df"}); err == nil {
		a.extendDiskUsage(df)
	}
	all["pull"].Args = cobra.MatchAll(all["pull"].Args, checkRegistryName)
	all["push"].Args = cobra.MatchAll(all["push"].Args, checkRegistryName)
	all["pull"].Short = "Download an image from another host or a registry"
	all["system"].Short = "Show disk usage, events and information, or remove unused data"
}

// extend adds to docker's commands what only a cluster can do.
func (a *app) extend(docker command.Cli, cp, container, image *cobra.Command) {
	a.extendCopy(docker, cp)
	for _, c := range container.Commands() {
		switch c.Name() {
		case "cp":
			a.extendCopy(docker, c)
		case "stats":
			container.RemoveCommand(c)
			container.AddCommand(newStats(a))
		}
	}
	own := a.imageCommands()
	for _, c := range image.Commands() {
		if slices.ContainsFunc(own, func(o *cobra.Command) bool { return o.Name() == c.Name() }) {
			image.RemoveCommand(c)
		} else if c.Name() == "pull" || c.Name() == "push" {
			c.Args = cobra.MatchAll(c.Args, checkRegistryName)
		}
	}
	image.AddCommand(own...)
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
func (a *app) ready(c *cobra.Command, docker *command.DockerCli, prepare func() error) error {
	if _, err := a.hosts(); err != nil {
		return err
	}
	a.onlyShows = c.Name() == "port" || c.Name() == "inspect"
	if printsRaw(c) {
		// These options cannot fail.
		command.WithOutputStream(raw(a.Stdout))(docker)
		command.WithErrorStream(raw(a.Stderr))(docker)
	}
	if c.Name() == "cp" { // its summary names the target of a link in the container
		command.WithErrorStream(lineEscaper{a.Stderr})(docker)
	}
	// Docker's commands log the error of a wait. Without colours, the logger quotes it.
	logrus.SetFormatter(&logrus.TextFormatter{DisableColors: true, DisableTimestamp: true})
	if err := prepare(); err != nil {
		return err
	}
	go exitOnThirdSignal(c.Context(), docker)
	return supported(c, docker.CurrentVersion)
}

// adopt adapts a command of docker to this program: its name in texts, its handling of subcommands,
// and -H.
func (a *app) adopt(c *cobra.Command) {
	c.Use = strings.ReplaceAll(c.Use, "docker ", "ddocker ")
	c.Long = strings.ReplaceAll(c.Long, "docker ", "ddocker ")
	c.Example = strings.ReplaceAll(c.Example, "docker ", "ddocker ")
	if c.HasSubCommands() {
		c.Args, c.RunE, c.PreRunE = cobra.ArbitraryArgs, runGroup, nil
	}
	if c.Flags().ShorthandLookup("H") != nil {
		c.Flags().StringVar(&a.host, "host", "", "Agent to connect to; the short form -H works before the command only: ddocker -H HOST "+c.Name())
	}
}

// visit calls do for a command and for all commands below it.
func visit(c *cobra.Command, do func(*cobra.Command)) {
	do(c)
	for _, sub := range c.Commands() {
		visit(sub, do)
	}
}
