package job

import (
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/docker/docker/api/types/container"

	"ddocker/cli/command"
)

const (
	previewTime = "0001-01-01T00:00:00.000000000Z "
	firstTime   = "1970-01-01T00:00:05.000000000Z "
	secondTime  = "1970-01-01T00:00:06.000000000Z "
)

func TestTheBarsOfSeveralMembersKeepApart(t *testing.T) {
	const erase = "\r\033[2A\033[J"
	for terminal, want := range map[bool]string{
		false: "a | 1%\ra | 2%\nb | 7%\nb | 8%\na | done\n",
		true:  "a | 2%\nb | 7%\n" + erase + "b | 8%\na | 2%\n\r\033[1A\033[Ja | 2%\na | done\n",
	} {
		synctest.Test(t, func(t *testing.T) {
			var out strings.Builder
			f := newFollower(&command.App{Env: command.Env{Stdout: &out, Stderr: &out}}, nil)
			f.screen.terminal = terminal
			a, b := f.logOf("a"), f.logOf("b")
			a.resume("a | ", container.LogsOptions{})
			b.resume("b | ", container.LogsOptions{})
			io.WriteString(a.stderr, previewTime+"\r1%")
			io.WriteString(b.stderr, previewTime+"\r7%")
			io.WriteString(a.stderr, previewTime+"\r2%")
			time.Sleep(2 * drawElsewhere)
			io.WriteString(b.stderr, firstTime+"\r8%\n")
			io.WriteString(a.stderr, firstTime+"\n")
			io.WriteString(a.stdout, secondTime+"done\n")
			if out.String() != want {
				t.Errorf("on a terminal: %t: got %q, want %q", terminal, &out, want)
			}
		})
	}
}
