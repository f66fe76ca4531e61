// Package command has what all commands share: the state of one invocation ([App]), the choice of an agent
// and the route to it, warnings and exit codes. The packages below it have the commands, grouped by noun.
package command
