package lab

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
)

// Root returns the project's directory: the closest one with a go.mod, from the current one up.
func Root() (string, error) {
	dir, err := os.Getwd()
	for err == nil && dir != filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir, nil
		}
		dir = filepath.Dir(dir)
	}
	return "", errors.Join(err, errors.New("run this command inside the module"))
}

// ErrNoCommit means that the clone is too shallow to have a commit.
var ErrNoCommit = errors.New("the repository's history lacks it: git fetch --unshallow")

// BuildCommit builds the program as it was at a commit, in dir, and returns its path.
func BuildCommit(dir, commit string) (string, error) {
	root, err := Root()
	if err != nil {
		return "", err
	}
	if err := exec.Command("git", "cat-file", "-e", commit+"^{commit}").Run(); err != nil {
		return "", fmt.Errorf("commit %s: %w", commit, ErrNoCommit)
	}
	for _, args := range [][]string{
		{"git", "-C", root, "archive", "-o", dir + "/source.tar", commit},
		{"tar", "-C", dir, "-xf", dir + "/source.tar"},
		{"nice", "-n", "5", "go", "-C", dir, "build", "-ldflags=-w", "-o", "ddocker", "."},
	} {
		if out, err := exec.Command(args[0], args[1:]...).CombinedOutput(); err != nil {
			return "", fmt.Errorf("%s: %w\n%s", strings.Join(args, " "), err, out)
		}
	}
	return dir + "/ddocker", nil
}

// Build builds the program into dir and makes it that of all labs of this process. The program has
// the race detector if this process has it, so that both are made of the same compiled packages.
func Build(dir string) error {
	bin := filepath.Join(dir, "ddocker")
	self, ok := debug.ReadBuildInfo()
	race := ok && slices.Contains(self.Settings, debug.BuildSetting{Key: "-race", Value: "true"})
	build := exec.Command("go", "build", fmt.Sprint("-race=", race), "-ldflags=-w", "-o", bin, "ddocker")
	if out, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("build the program: %w\n%s", err, out)
	}
	// With the race detector, a program would sleep for a second before it exits.
	return errors.Join(os.Setenv("DDOCKER_BIN", bin), os.Setenv("GORACE", "atexit_sleep_ms=0"))
}
