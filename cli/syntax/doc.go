// Package syntax checks the arguments of commands, and explains a command line that cannot be parsed.
package syntax
