package completion

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/syntax"
	"ddocker/cli/table"
	"ddocker/protocol"
)

// AddToFlags completes those flags of a command that mean the same everywhere, unless the command completes them itself.
func AddToFlags(a *command.App, c *cobra.Command) {
	c.Flags().VisitAll(func(f *pflag.Flag) {
		_, takesOwner := f.Annotations[table.AnnotationOwner]
		var complete cobra.CompletionFunc
		switch {
		case f.Name == "node":
			complete = Names(a, 0, NodeNames)
		case takesOwner:
			complete = Names(a, 0, UserNames)
		case f.Annotations[table.AnnotationKeys] != nil:
			complete = filters(a, f.Annotations[table.AnnotationKeys])
		case f.Name == "volume" && syntax.HasRunFlags(c):
			complete = Places(a, VolumeNames)
		case f.Name == "at":
			complete = points(a)
		default:
			return
		}
		_ = c.RegisterFlagCompletionFunc(f.Name, complete) // it only fails if the flag has a function already
	})
}

// filters completes the keys of --filter, and then the names of hosts or users.
func filters(a *command.App, keys []string) cobra.CompletionFunc {
	return func(c *cobra.Command, _ []string, typed string) ([]string, cobra.ShellCompDirective) {
		key, _, hasKey := strings.Cut(typed, "=")
		if !hasKey {
			return surround("", keys, "="), cobra.ShellCompDirectiveNoFileComp | cobra.ShellCompDirectiveNoSpace
		}

		source := map[string]NameSource{"node": NodeNames, "user": UserNames}[key]
		if source == nil {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		names, directive := Names(a, 0, source)(c, nil, "")
		return surround(key+"=", names, ""), directive
	}
}

// Places completes the NAME: before a path, and leaves paths of this machine to the shell.
func Places(a *command.App, source NameSource) cobra.CompletionFunc {
	return func(c *cobra.Command, _ []string, typed string) ([]string, cobra.ShellCompDirective) {
		names, _ := Names(a, 0, source)(c, nil, typed)
		names = slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, typed) })
		if len(names) == 0 {
			return nil, cobra.ShellCompDirectiveDefault
		}
		return surround("", names, ":"), cobra.ShellCompDirectiveNoSpace
	}
}

// points completes --at, with the restore points of the container or volume that the first argument names.
func points(a *command.App) cobra.CompletionFunc {
	return func(c *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
		words := []string{"latest", "yesterday"}
		if len(args) == 0 {
			return words, cobra.ShellCompDirectiveNoFileComp
		}

		path := protocol.PathBackup
		if c.Parent().Name() == "volume" {
			path = protocol.PathVolumeBackup
		}
		name, _, _ := strings.Cut(args[0], ":")
		numbers, _ := Names(a, 0, func(ctx context.Context, cluster *apiclient.Connection) (numbers []string, err error) {
			var backup protocol.Backup
			err = cluster.Get(ctx, protocol.FillPath(path, name), nil, &backup)
			for _, p := range backup.Points {
				numbers = append(numbers, cobra.CompletionWithDesc(strconv.FormatUint(p.Point, 10), p.At.Local().Format("2006-01-02 15:04")))
			}
			return numbers, err
		})(c, nil, typed)
		return append(numbers, words...), cobra.ShellCompDirectiveNoFileComp
	}
}

// Both returns the names of two sources. If the second fails, those of the first still help.
func Both(first, second NameSource) NameSource {
	return func(ctx context.Context, c *apiclient.Connection) ([]string, error) {
		names, err := first(ctx, c)
		more, _ := second(ctx, c)
		for _, name := range more {
			if !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
		return names, err
	}
}

func surround(before string, words []string, after string) (all []string) {
	for _, word := range words {
		all = append(all, before+word+after)
	}
	return all
}
