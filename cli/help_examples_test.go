package cli

import (
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"ddocker/cli/command"
	"ddocker/cli/syntax"
)

var (
	// disruptive matches a command line that stops, moves, removes or gives away what may be another user's.
	disruptive = regexp.MustCompile(`docker (\w+ )*(stop|kill|restart|pause|rm|rmi|prune|move|drain|leave|chown|revoke|down|setup --remove)\b`)
	// placeholder matches a word that the reader has to replace. A real name may exist, and "abc" may begin an ID.
	placeholder = regexp.MustCompile(`[ =@][A-Z]{2,}\b`)
	// inBulk matches the ways to hand a list to a command.
	inBulk = regexp.MustCompile(`\$\(|xargs`)
)

func TestNoExampleOfTheHelpHarmsOthersWhenAnAdministratorPastesIt(t *testing.T) {
	root, seen := NewRoot(&command.App{Env: command.Env{Stdout: io.Discard, Stderr: io.Discard, Getenv: func(string) string { return "" }}}), 0
	syntax.Visit(root, func(c *cobra.Command) {
		for line := range strings.Lines(c.Example) {
			ownOnly := strings.Contains(line, "jobs prune") && !strings.Contains(line, "--all-users") || strings.Contains(line, "--dry-run")
			if !disruptive.MatchString(line) || ownOnly {
				continue
			}
			if seen++; inBulk.MatchString(line) || !placeholder.MatchString(line) {
				t.Errorf("%s has the example %s", c.CommandPath(), line)
			}
		}
		if disruptive.MatchString(c.Long) && inBulk.MatchString(c.Long) {
			t.Errorf("%s says %s", c.CommandPath(), c.Long)
		}
	})
	if seen < 10 {
		t.Errorf("only %d examples were looked at", seen)
	}
}

func TestNoCommandOfTheManualStopsOrRemovesInBulk(t *testing.T) {
	pages, _ := filepath.Glob("../docs/*/*.md")
	for _, page := range slices.Concat(pages, []string{"../README.md"}) {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for line := range strings.Lines(string(text)) {
			prunes := strings.HasPrefix(line, "    ") && strings.Contains(line, " prune") && !strings.Contains(line, "jobs prune")
			if disruptive.MatchString(line) && (inBulk.MatchString(line) || prunes) {
				t.Errorf("%s has %s", page, line)
			}
		}
	}
}
