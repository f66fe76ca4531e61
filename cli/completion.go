package cli

import (
	"context"
	"io"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/spf13/cobra"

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

func newCompletion() *cobra.Command {
	shell := func(name string, generate func(c *cobra.Command) error) *cobra.Command {
		return &cobra.Command{
			Use:               name,
			Short:             "Print the completion script for " + name,
			Args:              arguments(0, 0),
			ValidArgsFunction: cobra.NoFileCompletions,
			RunE:              func(c *cobra.Command, _ []string) error { return generate(c) },
		}
	}
	group := newGroup("completion", "Print a shell's completion script",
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

// nameSource returns the cluster's names of one kind.
type nameSource func(ctx context.Context, c *connection) ([]string, error)

// completeNames completes the first most arguments, or all if most is 0, with names from the
// cluster. It leaves out names that are already typed.
func (a *app) completeNames(most int, source nameSource) cobra.CompletionFunc {
	return func(c *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
		if most > 0 && len(args) >= most {
			return nil, cobra.ShellCompDirectiveDefault
		}
		cluster, err := a.connect()
		if err != nil {
			return nil, cobra.ShellCompDirectiveError
		}
		ctx, cancel := context.WithTimeout(c.Context(), completionTimeout)
		defer cancel()
		names, err := source(ctx, cluster)
		if err != nil {
			return nil, cobra.ShellCompDirectiveError
		}
		names = slices.DeleteFunc(names, func(name string) bool { return slices.Contains(args, name) })
		return names, cobra.ShellCompDirectiveNoFileComp
	}
}

func containerNames(ctx context.Context, c *connection) ([]string, error) {
	return namesWhere(ctx, c, func(*containerSummary) bool { return true })
}

func runningNames(ctx context.Context, c *connection) ([]string, error) {
	return namesWhere(ctx, c, func(s *containerSummary) bool { return s.State == container.StateRunning })
}

func stoppedNames(ctx context.Context, c *connection) ([]string, error) {
	return namesWhere(ctx, c, func(s *containerSummary) bool { return s.State != container.StateRunning })
}

func stoppableNames(ctx context.Context, c *connection) ([]string, error) {
	return namesWhere(ctx, c, func(s *containerSummary) bool { return s.State == container.StateRunning || s.Ddocker.Waits > 0 })
}

// namesWhere returns the names of containers. Only an administrator gets those of other users.
func namesWhere(ctx context.Context, c *connection, want func(*containerSummary) bool) ([]string, error) {
	list, err := c.containers(ctx, url.Values{"all": {"1"}})
	var caller protocol.Now
	all := c.get(ctx, protocol.PathNow, nil, &caller) != nil || caller.Admin // an older agent does not say who asks
	var names []string
	for _, found := range list.rows {
		if want(&found) && (all || found.Ddocker.Owner == caller.User) {
			names = append(names, joinNames(found.Names))
		}
	}
	return names, err
}

// completeBackup completes a container or volume, and then what to do with its backup.
func (a *app) completeBackup(names nameSource) cobra.CompletionFunc {
	return func(c *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
		if len(args) == 1 {
			return []string{"now", "off", "24h"}, cobra.ShellCompDirectiveNoFileComp
		}
		return a.completeNames(1, names)(c, args, typed)
	}
}

// completeMove completes a container or volume, and then a host.
func (a *app) completeMove(names nameSource) cobra.CompletionFunc {
	return func(c *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
		if len(args) == 0 {
			return a.completeNames(1, names)(c, args, typed)
		}
		return a.completeNames(2, nodeNames)(c, args, typed)
	}
}

// gpuRequests returns a value of --gpus for one GPU of any model, and of each model in the cluster.
func gpuRequests(ctx context.Context, c *connection) ([]string, error) {
	nodes, err := c.nodes(ctx)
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

// imageNames returns the names of all images, in the order of the cluster's list.
func imageNames(ctx context.Context, c *connection) ([]string, error) {
	images, err := c.images(ctx, nil)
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

func nodeNames(ctx context.Context, c *connection) ([]string, error) {
	nodes, err := c.nodes(ctx)
	var names []string
	for _, n := range nodes {
		names = append(names, n.Name)
	}
	return names, err
}

// typeNames returns the cluster's service types in the order of the menu.
func typeNames(ctx context.Context, c *connection) ([]string, error) {
	var settings protocol.Settings
	err := c.get(ctx, protocol.PathSettings, nil, &settings)
	var names []string
	for _, t := range settings.Types {
		names = append(names, t.Name)
	}
	return names, err
}
