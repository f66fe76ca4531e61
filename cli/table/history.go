package table

import (
	"fmt"
	"io"

	"ddocker/cli/console"
)

// MayFold reports whether a person reads the list on w, so that it may leave out old rows. Scripts get all rows.
func (l Listing) MayFold(w io.Writer) bool {
	return l.Format == "" && !l.Quiet && console.TerminalWidth(w) > 0
}

// TellFolded counts the rows that a list has left out, if any, and names the command that shows them.
func TellFolded(w io.Writer, count int, thing, command string) {
	if count > 0 {
		fmt.Fprintf(w, "Not shown: %s. %q lists all.\n", console.Count(count, thing), command)
	}
}
