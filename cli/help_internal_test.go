package cli

import (
	"os/exec"
	"strings"
	"testing"
)

func TestAFoldedExampleMeansTheSameToAShell(t *testing.T) {
	example := "  echo " + strings.Repeat("word 'two  words' ", 9) + "\\\n      last # a comment\n  echo second"
	folded := foldCommands(example)
	want, _ := exec.Command("sh", "-c", example).Output()
	if got, err := exec.Command("sh", "-c", folded).Output(); err != nil || string(got) != string(want) || !fitsHelp(folded) {
		t.Errorf("%s\nprints %q (%v), want %q", folded, got, err, want)
	}
}

func TestAListInTheHelpKeepsItsItems(t *testing.T) {
	long := strings.Repeat("word ", 15)
	if got, want := fill("States:\n  a   one\n  "+long+"more"), "States:\n  a   one\n  "+strings.TrimSpace(long)+"\n  more"; got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}
