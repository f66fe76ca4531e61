package table

import (
	"fmt"
	"io"

	"github.com/docker/cli/templates"
	"github.com/spf13/cobra"

	"ddocker/cli/command"
)

// AnswerFormat is the --format of a command whose usual output is no table. It is empty for the usual output.
type AnswerFormat string

// Flag adds --format to c.
func (f *AnswerFormat) Flag(c *cobra.Command) {
	c.Flags().Var(f, "format", "Format output: 'json', or a Go template")
}

// Set takes "table" for the usual output, as lists do.
func (f *AnswerFormat) Set(text string) error {
	if *f = AnswerFormat(text); text == "table" {
		*f = ""
	}
	return nil
}

// String returns the format.
func (f *AnswerFormat) String() string { return string(*f) }

// Type names the value in help texts.
func (*AnswerFormat) Type() string { return "string" }

// Printer returns a function that prints a value as one line on w. Call it first, so that a bad template changes nothing.
func (f AnswerFormat) Printer(w io.Writer) (func(value any) error, error) {
	if f == "json" {
		f = "{{json .}}"
	}
	view, err := templates.Parse(string(f))
	if err != nil {
		return nil, command.ExitError{Code: 64, Err: fmt.Errorf("understand --format: %w", err)}
	}
	return func(value any) error {
		if err := view.Execute(w, value); err != nil {
			return fmt.Errorf("apply --format: %w", err)
		}
		_, err := fmt.Fprintln(w)
		return err
	}, nil
}

// Print prints a single value.
func (f AnswerFormat) Print(w io.Writer, value any) error {
	print, err := f.Printer(w)
	if err != nil {
		return err
	}
	return print(value)
}
