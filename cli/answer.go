package cli

import (
	"fmt"
	"io"

	"github.com/docker/cli/templates"
	"github.com/spf13/cobra"
)

// answerFormat is the --format of a command whose usual output is no table. It is empty for the usual output.
type answerFormat string

func (f *answerFormat) flag(c *cobra.Command) {
	c.Flags().Var(f, "format", "Format output: 'json', or a Go template")
}

// Set takes "table" for the usual output, as lists do.
func (f *answerFormat) Set(text string) error {
	if *f = answerFormat(text); text == "table" {
		*f = ""
	}
	return nil
}

// String returns the format.
func (f *answerFormat) String() string { return string(*f) }

// Type names the value in help texts.
func (*answerFormat) Type() string { return "string" }

// printer returns a function that prints a value as one line on w. Call it first, so that a bad template changes nothing.
func (f answerFormat) printer(w io.Writer) (func(value any) error, error) {
	if f == "json" {
		f = "{{json .}}"
	}
	view, err := templates.Parse(string(f))
	if err != nil {
		return nil, exitError{64, fmt.Errorf("understand --format: %w", err)}
	}
	return func(value any) error {
		if err := view.Execute(w, value); err != nil {
			return fmt.Errorf("apply --format: %w", err)
		}
		_, err := fmt.Fprintln(w)
		return err
	}, nil
}

// print prints a single value.
func (f answerFormat) print(w io.Writer, value any) error {
	print, err := f.printer(w)
	if err != nil {
		return err
	}
	return print(value)
}
