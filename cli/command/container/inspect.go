package container

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"text/template"

	"github.com/containerd/errdefs"
	"github.com/docker/cli/templates"
	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/image"
	"github.com/spf13/cobra"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/command/completion"
	"ddocker/cli/syntax"
)

// NewInspect returns the command "ddocker inspect".
func NewInspect(a *command.App) *cobra.Command {
	format := ""
	c := &cobra.Command{
		Use:   "inspect [OPTIONS] NAME [NAME...]",
		Short: "Show all details of containers and images",
		Example: "  ddocker inspect abc\n" +
			"  ddocker inspect --format '{{.State.Status}}' abc def",
		Args:              syntax.Named(1, -1, -1),
		ValidArgsFunction: completion.Names(a, 0, completion.ContainerNames),
		RunE: func(c *cobra.Command, args []string) error {
			return RunInspect(c.Context(), a, format, args, inspectAny)
		},
	}
	c.Flags().StringVarP(&format, "format", "f", "", "Format output: 'json' for one line, or a Go template")
	return c
}

// RunInspect prints the object that find returns for each name, like "docker inspect".
func RunInspect(ctx context.Context, a *command.App, format string, names []string,
	find func(context.Context, *apiclient.Connection, string) (apiclient.Object, error)) error {
	return RunInspectGroups(ctx, a, format, names, func(ctx context.Context, c *apiclient.Connection, name string) ([]apiclient.Object, error) {
		found, err := find(ctx, c, name)
		if err != nil {
			return nil, err
		}
		return []apiclient.Object{found}, nil
	})
}

// RunInspectGroups is [RunInspect] for names that stand for several objects. It also prints those that come with an error.
func RunInspectGroups(ctx context.Context, a *command.App, format string, names []string,
	find func(context.Context, *apiclient.Connection, string) ([]apiclient.Object, error)) error {
	view, err := templates.Parse(format)
	if err != nil {
		return command.ExitError{Code: 64, Err: fmt.Errorf("understand --format: %w", err)}
	}
	cluster, err := a.Connect()
	if err != nil {
		return err
	}
	var array [][]byte
	err = a.Each(ctx, names, func(name string) error {
		group, failed := find(ctx, cluster, name)
		for _, found := range group {
			if format == "" || format == "json" {
				array = append(array, found.Raw)
			} else if err := writeObject(a, view, found); err != nil {
				return err
			}
		}
		return failed
	})
	if format == "" || format == "json" {
		writeArray(a, array, format == "")
	}
	return err
}

// writeObject applies the template to the typed value. If that lacks a field, it applies the
// template to the JSON.
func writeObject(a *command.App, view *template.Template, found apiclient.Object) error {
	var text bytes.Buffer
	if view.Execute(&text, found.Typed) != nil {
		text.Reset()
		var fields any
		decoder := json.NewDecoder(bytes.NewReader(found.Raw))
		decoder.UseNumber()
		if err := decoder.Decode(&fields); err != nil {
			return fmt.Errorf("understand the object: %w", err)
		}
		if err := view.Option("missingkey=error").Execute(&text, fields); err != nil {
			return fmt.Errorf("apply --format: %w", err)
		}
	}
	fmt.Fprintln(a.Stdout, text.String())
	return nil
}

func writeArray(a *command.App, array [][]byte, indent bool) {
	text := append(append([]byte{'['}, bytes.Join(array, []byte{','})...), ']')
	var out bytes.Buffer
	if indent {
		json.Indent(&out, text, "", "    ")
	} else {
		json.Compact(&out, text)
	}
	fmt.Fprintln(a.Stdout, out.String())
}

// inspectAny looks for a container with that name, then for an image.
func inspectAny(ctx context.Context, c *apiclient.Connection, name string) (apiclient.Object, error) {
	found, missing := c.Object(ctx, "/containers/"+name+"/json", apiclient.AcceptUnreachable(), &container.InspectResponse{})
	if !errdefs.IsNotFound(missing) {
		return found, missing
	}
	found, err := inspectImage(ctx, c, name)
	if !errdefs.IsNotFound(err) {
		return found, err
	}
	if lost := strings.TrimPrefix(missing.Error(), "No such container: "+name+": "); lost != missing.Error() {
		return apiclient.Object{}, fmt.Errorf("%s: %s: %s", apiclient.NoSuchObject, name, lost)
	}
	return apiclient.Object{}, fmt.Errorf("%s: %s", apiclient.NoSuchObject, name)
}

func inspectImage(ctx context.Context, c *apiclient.Connection, name string) (apiclient.Object, error) {
	return c.Object(ctx, "/images/"+name+"/json", nil, &image.InspectResponse{})
}
