// Command ddocker makes the Docker Engines of many machines work as one.
//
//	ddocker agent               on every machine
//	ddocker create|ps|exec|…    from any of them, or from a laptop
//
// README.md says how to use it, docs/dev/architecture.md how it is built.
package main

import (
	"context"
	_ "embed"
	"os"

	"github.com/moby/term"

	"ddocker/cli"
	"ddocker/cli/command"
	"ddocker/cli/platform"
	"ddocker/settings"
)

//go:embed info_template.json
var infoTemplate string

func main() {
	stdin, stdout, stderr := term.StdStreams() // on Windows, this turns escape sequences on
	env := command.Env{
		Args: os.Args[1:], Stdin: stdin, Stdout: stdout, Stderr: stderr,
		Getenv: os.Getenv, Version: programVersion(), Template: infoTemplate, System: platform.This,
		CompareSettings: settings.Compare, EditSettings: settings.Edit, SettingNames: settings.Names(),
	}
	completeEnv(&env)
	os.Exit(cli.Execute(context.Background(), env))
}
