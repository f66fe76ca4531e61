package cli

import (
	dockercommand "github.com/docker/cli/cli/command"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"ddocker/cli/syntax"
)

const EverydayHelp = everydayHelp

var (
	CommandHelp = commandHelp
	FitsHelp    = fitsHelp
)

// ListClusterFlags returns the flags of a command like run that mean more than in docker: the resources, and those that docker's run lacks.
func ListClusterFlags(c *cobra.Command) []*pflag.Flag {
	docker := dockerCommands(new(dockercommand.DockerCli))["run"].Flags()
	var resources, own []*pflag.Flag
	for _, f := range syntax.ShownFlags(c.LocalFlags()) {
		switch {
		case f.Name == "gpus", f.Name == "cpus", f.Name == "memory":
			resources = append(resources, f)
		case docker.Lookup(f.Name) == nil:
			own = append(own, f)
		}
	}
	return append(resources, own...)
}
