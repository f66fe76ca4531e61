package table

import (
	"fmt"
	"io"

	"ddocker/cli/console"
)

// TellFolded counts the rows that a list has left out, if any, and names the command that shows them.
func TellFolded(w io.Writer, count int, thing, command string) {
	if count > 0 {
		fmt.Fprintf(w, "Not shown: %s. %q lists all.\n", console.Count(count, thing), command)
	}
}
