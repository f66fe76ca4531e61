package agent

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"syscall"

	"ddocker/internal/crash"
)

// crashVariable is the environment variable that makes an agent kill itself at a step, for tests.
// Its value is STEP or STEP@FILE. With a file, the agent only does so if the file does not exist
// yet, and creates it: after a restart in the same environment it goes on.
const crashVariable = "DDOCKER_CRASH"

// crashPoint returns the function to call at each step, for a value of crashVariable. It is nil if
// the value is empty.
func crashPoint(value string) (crash.Point, error) {
	if value == "" {
		return nil, nil
	}
	name, file, _ := strings.Cut(value, "@")
	last := crash.Step(name)
	if !slices.Contains(crash.Steps(), last) {
		return nil, fmt.Errorf("%s=%s: unknown step %s; the steps are %v", crashVariable, value, last, crash.Steps())
	}
	return func(s crash.Step) {
		if s != last || file != "" && !createMarker(file) {
			return
		}
		syscall.Kill(os.Getpid(), syscall.SIGKILL)
		select {}
	}, nil
}

// createMarker creates the file and reports whether it did not exist before. It also returns true
// if it cannot create the file.
func createMarker(file string) bool {
	f, err := os.OpenFile(file, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return !errors.Is(err, fs.ErrExist)
	}
	f.Close()
	return true
}
