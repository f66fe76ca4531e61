package table

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"text/template"

	"github.com/docker/cli/templates"
	"github.com/spf13/cobra"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
)

// Finder returns the objects that a name stands for. Those that come with an error are printed, too.
type Finder func(ctx context.Context, cluster *apiclient.Connection, name string) ([]apiclient.Object, error)

// FindOne returns the Finder for names that stand for one object each.
func FindOne(find func(context.Context, *apiclient.Connection, string) (apiclient.Object, error)) Finder {
	return func(ctx context.Context, cluster *apiclient.Connection, name string) ([]apiclient.Object, error) {
		found, err := find(ctx, cluster, name)
		if err != nil {
			return nil, err
		}
		return []apiclient.Object{found}, nil
	}
}

// NewObject returns a value that this program has put together as an object to inspect.
func NewObject(value any) apiclient.Object {
	text, _ := json.Marshal(value) // rows have only plain fields, and times that were read from JSON
	return apiclient.Object{Typed: value, Raw: text}
}

// AddInspect makes a command print what its arguments name, like "docker inspect".
func AddInspect(a *command.App, find Finder, c *cobra.Command) *cobra.Command {
	format := c.Flags().StringP("format", "f", "", "Format output: 'json' for one line, or a Go template")
	c.RunE = func(c *cobra.Command, names []string) error { return inspect(c.Context(), a, *format, names, find) }
	return c
}

func inspect(ctx context.Context, a *command.App, format string, names []string, find Finder) error {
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
	var err error
	if indent {
		err = json.Indent(&out, text, "", "    ")
	} else {
		err = json.Compact(&out, text)
	}
	if err != nil { // an answer that is no JSON is better shown than dropped
		out.Write(text)
	}
	fmt.Fprintln(a.Stdout, out.String())
}
