package system

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"runtime"
	"slices"

	dockertypes "github.com/docker/docker/api/types"
	"github.com/spf13/cobra"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/syntax"
	"ddocker/cli/table"
)

// versions is the value that templates of "version" see.
type versions struct {
	Client struct{ Version, APIVersion, GoVersion, OS, Arch string }
	Server *dockertypes.Version
}

// NewVersion returns the command "ddocker version".
func NewVersion(a *command.App) *cobra.Command {
	var format table.AnswerFormat
	c := &cobra.Command{
		Use:   "version [OPTIONS]",
		Short: "Show the version of this program and of the cluster",
		Example: "  ddocker version\n" +
			"  ddocker version --format '{{.Server.APIVersion}}'",
		Args:              syntax.Arguments(0, 0),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              func(c *cobra.Command, _ []string) error { return runVersion(c.Context(), a, format) },
	}
	c.Flags().StringVarP((*string)(&format), "format", "f", "", "Format output: 'json', or a Go template")
	return c
}

// runVersion prints this program's version even if no agent answers. In that case it also returns the
// error.
func runVersion(ctx context.Context, a *command.App, format table.AnswerFormat) error {
	print, err := format.Printer(a.Stdout)
	if err != nil {
		return err
	}
	var v versions
	v.Client.Version, v.Client.GoVersion = a.Version, runtime.Version()
	v.Client.OS, v.Client.Arch = runtime.GOOS, runtime.GOARCH
	var head apiclient.AnswerHead
	failed := askVersion(head.Record(ctx), a, &v)
	if format == "" {
		v.print(a.Stdout)
		v.printDifference(a.Stderr, head.Header)
		return failed
	}
	return cmp.Or(print(v), failed)
}

func askVersion(ctx context.Context, a *command.App, v *versions) error {
	cluster, err := a.Connect()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, apiclient.ReadTimeout)
	defer cancel()
	server, err := cluster.Docker.ServerVersion(ctx)
	v.Client.APIVersion = cluster.Docker.ClientVersion()
	if err != nil {
		return err
	}
	v.Server = &server
	return nil
}

func (v versions) print(w io.Writer) {
	field := func(name, value string) { fmt.Fprintf(w, " %-18s %s\n", name+":", value) }
	fmt.Fprintln(w, "Client:")
	field("Version", v.Client.Version)
	field("API version", v.Client.APIVersion)
	field("Go version", v.Client.GoVersion)
	field("OS/Arch", v.Client.OS+"/"+v.Client.Arch)
	if v.Server == nil {
		return
	}
	fmt.Fprintln(w, "\nServer:")
	field("Version", v.Server.Version)
	field("API version", v.Server.APIVersion+" (minimum version "+v.Server.MinAPIVersion+")")
	field("OS/Arch", v.Server.Os+"/"+v.Server.Arch)
	for _, part := range v.Server.Components {
		field(part.Name, part.Version)
	}
}

// printDifference says if the agent has another version than this program, and what to do if they cannot work together.
func (v versions) printDifference(w io.Writer, answer http.Header) {
	if v.Server == nil {
		return
	}
	at := slices.IndexFunc(v.Server.Components, func(part dockertypes.ComponentVersion) bool { return part.Name == "ddocker" })
	if at < 0 {
		return
	}

	agent := v.Server.Components[at]
	if err := apiclient.CompareLevel("", answer); err != nil {
		fmt.Fprintf(w, "\nWARNING: %v\n", err)
	} else if agent.Version != v.Client.Version {
		fmt.Fprintf(w, "\nThis program is ddocker %s, and the agent on %s is %s. They work together.\n", v.Client.Version, agent.Details["Node"], agent.Version)
	}
}
