package cli

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"ddocker/cli/syntax"
)

// flagGroup is a purpose of the flags that describe a container. The names are separated by spaces.
type flagGroup struct {
	title, common string
	rare          string // only "help --all" lists them
}

// flagGroups returns the sections of the help of run, create, submit and why. They have all flags that docker lacks.
func flagGroups() []flagGroup {
	return []flagGroup{
		{"Running", "name follow dry-run detach interactive tty rm publish like", "rerun image ports format no-trunc"},
		{"Resources", "gpus cpus memory type node", ""},
		{"Code and data", "code packages data output volume env secret", "no-code yes workdir private-output keep-credentials"},
		{"Sweeps", "each runs parallel", ""},
		{"Multi-node jobs", "nodes", "mpi rdma end-with-rank0"},
		{"The queue and time", "wait after retries time-limit time spare", "after-any"},
		{"Failing hosts", "", "backup keep failover"},
	}
}

// flagSection is a title in the help, and the flags under it.
type flagSection struct {
	title string
	flags []*pflag.Flag
}

// groupRunFlags sorts the flags of a command that describes a container by their purpose. Without all, it leaves out docker's other
// flags, and the rare ones that the command's description and examples do not use.
func groupRunFlags(c *cobra.Command, all bool) (sections []flagSection) {
	rest := syntax.ShownFlags(c.LocalFlags())
	used := strings.Fields(c.Long + " " + c.Example)
	for _, group := range flagGroups() {
		section, rare := flagSection{title: group.title}, strings.Fields(group.rare)
		for _, name := range append(strings.Fields(group.common), rare...) {
			at := slices.IndexFunc(rest, func(f *pflag.Flag) bool { return f.Name == name })
			isWanted := all || !slices.Contains(rare, name) || slices.Contains(used, "--"+name)
			if at >= 0 && isWanted {
				section.flags = append(section.flags, rest[at])
				rest = slices.Delete(rest, at, at+1)
			}
		}
		sections = append(sections, section)
	}

	if all {
		sections = append(sections, flagSection{"Other Docker options", rest}, flagSection{"Global options", syntax.ShownFlags(c.InheritedFlags())})
	}
	return sections
}
