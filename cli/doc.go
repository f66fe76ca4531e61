// Package cli is ddocker's command line: every command except the agent, with its flags, help,
// questions and output. This package has the root command, the help and the manual pages; the commands
// are in the packages below cli/command. Only the program's main uses it:
//
//	os.Exit(cli.Execute(context.Background(), command.Env{
//		Args:     os.Args[1:],
//		Stdin:    os.Stdin,
//		Stdout:   os.Stdout,
//		Stderr:   os.Stderr,
//		Getenv:   os.Getenv,
//		Version:  version,
//		Template: template,
//		Extra:    []*cobra.Command{agentCommand},
//	}))
//
// The package may not import any package of this module outside cli, except protocol. Commands speak
// HTTP to an agent, over its unix socket, over TLS or through ssh. They use Docker's Engine API where it has a route,
// and /ddocker/ routes where it has none. So any other client of that API can do everything that a
// command can do.
//
// The commands that work differently on a cluster are in cli/command. All others are docker's own
// code, imported from its packages and run on the same connection (see docker.go). They behave the
// same through docker and through ddocker.
//
// Data goes to standard output. Progress, questions and warnings go to standard error. There are
// two exceptions: the dialogue of "ddocker create" on a terminal, and the messages of pull, push,
// load and import, which docker also prints to standard output.
//
// Both streams escape what could control a terminal: see package console. A command that passes on a container's own output
// asks for the raw stream.
//
// Exit codes are docker's:
//
//   - 0 for success
//   - 1 for a failed command
//   - 125 for a wrong flag, and for a create or exec that the cluster refused
//   - 126, 127 and all others from the process that exec or run started
//   - 130 and 143 after SIGINT and SIGTERM
package cli
