package syntax_test

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"ddocker/cli/clitest"
	"ddocker/cli/syntax"
)

func TestAdviceIsForWhatIsMissingAndNamesWhatExists(t *testing.T) {
	root := clitest.WholeTree()
	for _, guess := range syntax.CommandGuesses() {
		clitest.WantRealCommands(t, root, guess.Advice)
		for typed := range strings.SplitSeq(guess.Typed, ",") {
			if _, rest, _ := root.Find(strings.Fields(typed)); len(rest) == 0 {
				t.Errorf("%q is a command", typed)
			}
		}
	}
	for _, guess := range syntax.FlagGuesses() {
		clitest.WantRealCommands(t, root, guess.Advice)
		applies := false
		syntax.Visit(root, func(c *cobra.Command) { applies = applies || c.Flag(guess.Beside) != nil || guess.IsFor(c) })
		if !applies {
			t.Errorf("no command has --%s", guess.Beside)
		}
	}
}
