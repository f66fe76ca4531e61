package main

import (
	"os"
	"regexp"
	"runtime/debug"
	"strings"
	"testing"
)

// rpm would sort a release 0.x below the packages 0+COUNT.
func TestTheReleaseHasANumberAndARowInTheManual(t *testing.T) {
	if got := programVersion(); !regexp.MustCompile(`^[1-9]\d*\.\d+\.\d+(\+\S+)?$`).MatchString(got) {
		t.Errorf("the version is %q", got)
	}
	page, err := os.ReadFile("docs/dev/formats.md")
	if row := "\n| " + strings.TrimSpace(release) + " |"; !strings.Contains(string(page), row) {
		t.Errorf("formats.md has no row %q (%v)", row, err)
	}
}

func TestAPlainBuildNamesItsCommit(t *testing.T) {
	commit := debug.BuildSetting{Key: "vcs.revision", Value: "0123456789abcdef"}
	for want, settings := range map[string][]debug.BuildSetting{
		"":                nil,
		"+01234567":       {commit, {Key: "vcs.modified", Value: "false"}},
		"+01234567-dirty": {commit, {Key: "vcs.modified", Value: "true"}},
	} {
		if got := commitSuffix(settings); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
