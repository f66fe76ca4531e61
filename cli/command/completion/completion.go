package completion

import (
	"context"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/syntax"
	"ddocker/protocol"
)

// completionTimeout bounds how long a press of the Tab key waits for the cluster.
const completionTimeout = 2 * time.Second

// plainBash follows cobra's script for bash. It splits the command line where the package bash-completion is missing.
const plainBash = `
declare -F _get_comp_words_by_ref >/dev/null || __ddocker_init_completion() {
    read -ra words <<<"${COMP_LINE:0:COMP_POINT}x" # the x keeps an empty last word
    cword=$((${#words[@]} - 1))
    cur=${words[cword]%x}
    words[cword]=$cur
}
`

// NewCommand returns the command "ddocker completion".
func NewCommand() *cobra.Command {
	shell := func(name string, generate func(c *cobra.Command) error) *cobra.Command {
		return &cobra.Command{
			Use:               name,
			Short:             "Print the completion script for " + name,
			Args:              syntax.Arguments(0, 0),
			ValidArgsFunction: cobra.NoFileCompletions,
			RunE:              func(c *cobra.Command, _ []string) error { return generate(c) },
		}
	}
	group := syntax.NewGroup("completion", "Print a shell's completion script",
		shell("bash", func(c *cobra.Command) error {
			defer io.WriteString(c.OutOrStdout(), plainBash)
			return c.Root().GenBashCompletionV2(c.OutOrStdout(), true)
		}),
		shell("zsh", func(c *cobra.Command) error { return c.Root().GenZshCompletion(c.OutOrStdout()) }),
		shell("fish", func(c *cobra.Command) error { return c.Root().GenFishCompletion(c.OutOrStdout(), true) }),
	)
	group.Example = "  source <(ddocker completion bash)\n" +
		"  ddocker completion fish > ~/.config/fish/completions/ddocker.fish"
	return group
}

// NameSource returns the cluster's names of one kind.
type NameSource func(ctx context.Context, c *apiclient.Connection) ([]string, error)

// Names completes the first most arguments, or all if most is 0, with names from the
// cluster. It leaves out names that are already typed.
func Names(a *command.App, most int, source NameSource) cobra.CompletionFunc {
	return func(c *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
		if most > 0 && len(args) >= most {
			return nil, cobra.ShellCompDirectiveDefault
		}
		cluster, err := a.Connect()
		if err != nil {
			return nil, cobra.ShellCompDirectiveError
		}
		ctx, cancel := context.WithTimeout(c.Context(), completionTimeout)
		defer cancel()
		names, err := source(context.WithValue(ctx, typedKey{}, typed), cluster)
		if err != nil {
			return nil, cobra.ShellCompDirectiveError
		}
		names = slices.DeleteFunc(names, func(name string) bool { return slices.Contains(args, name) })
		return names, cobra.ShellCompDirectiveNoFileComp
	}
}

// Backup completes a container or volume, and then what to do with its backup.
func Backup(a *command.App, names NameSource) cobra.CompletionFunc {
	return func(c *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
		if len(args) == 1 {
			return []string{"now", "off", "24h"}, cobra.ShellCompDirectiveNoFileComp
		}
		return Names(a, 1, names)(c, args, typed)
	}
}

// Move completes a container or volume, and then a host.
func Move(a *command.App, names NameSource) cobra.CompletionFunc {
	return func(c *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
		if len(args) == 0 {
			return Names(a, 1, names)(c, args, typed)
		}
		return Names(a, 2, NodeNames)(c, args, typed)
	}
}

// GPURequests returns a value of --gpus for one GPU of any model, and of each model in the cluster.
func GPURequests(ctx context.Context, c *apiclient.Connection) ([]string, error) {
	nodes, err := c.Nodes(ctx)
	requests := []string{"1"}
	for _, n := range nodes {
		for _, gpu := range n.GPUs {
			// A dash matches a space, and needs no quotes.
			request := "1:" + strings.ReplaceAll(strings.TrimPrefix(gpu.Model, "NVIDIA "), " ", "-")
			if gpu.Model != "" && !slices.Contains(requests, request) {
				requests = append(requests, request)
			}
		}
	}
	return requests, err
}

// ImageNames returns the names of all images, in the order of the cluster's list.
func ImageNames(ctx context.Context, c *apiclient.Connection) ([]string, error) {
	images, err := c.Images(ctx, nil)
	var names []string
	for _, image := range images {
		for _, name := range image.RepoTags {
			if name != "<none>:<none>" && !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
	}
	return names, err
}

// NodeNames lists the hosts.
func NodeNames(ctx context.Context, c *apiclient.Connection) ([]string, error) {
	nodes, err := c.Nodes(ctx)
	var names []string
	for _, n := range nodes {
		names = append(names, n.Name)
	}
	return names, err
}

// TypeNames returns the cluster's service types in the order of the menu.
func TypeNames(ctx context.Context, c *apiclient.Connection) ([]string, error) {
	var settings protocol.Settings
	err := c.Get(ctx, protocol.PathSettings, nil, &settings)
	var names []string
	for _, t := range settings.Types {
		names = append(names, t.Name)
	}
	return names, err
}

// VolumeNames lists the volumes.
func VolumeNames(ctx context.Context, c *apiclient.Connection) (names []string, err error) {
	var list struct{ Volumes []struct{ Name string } }
	err = c.Get(ctx, "/volumes", nil, &list)
	for _, v := range list.Volumes {
		names = append(names, v.Name)
	}
	return names, err
}

// DatasetNames lists the datasets, without versions. A name that several users have also comes as OWNER/NAME.
func DatasetNames(ctx context.Context, c *apiclient.Connection) (names []string, err error) {
	var list []protocol.Dataset
	err = c.Get(ctx, protocol.PathDatasets, nil, &list)
	for i, d := range list {
		names = append(names, d.Name)
		if before := list[max(0, i-1)]; before.Name == d.Name && before.Owner != d.Owner {
			names = append(names, before.Owner+"/"+d.Name, d.Owner+"/"+d.Name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names), err
}

// UserNames lists all who use the cluster.
func UserNames(ctx context.Context, c *apiclient.Connection) (names []string, err error) {
	users, err := c.Users(ctx)
	for _, u := range users {
		names = append(names, u.Name)
	}
	return names, err
}
