package cli_test

import (
	"context"
	"os"
	"strings"

	"ddocker/cli"
	"ddocker/cli/command"
)

func ExampleExecute() {
	cli.Execute(context.Background(), command.Env{
		Args:    []string{"--version"},
		Stdin:   strings.NewReader(""),
		Stdout:  os.Stdout,
		Stderr:  os.Stderr,
		Getenv:  func(string) string { return "" },
		Version: "1.2.3",
	})
	// Output: ddocker version 1.2.3
}
