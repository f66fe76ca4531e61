package manual

import (
	"errors"
	"io"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/creack/pty"
)

// patience limits one command.
const patience = 2 * time.Minute

// Type runs a command on a terminal of that width, and returns what the screen shows at its end.
// Whenever more has appeared, react gets the screen, and returns the keys to press, if any.
func Type(cmd *exec.Cmd, width uint16, react func(screen string) (keys string)) (_ string, err error) {
	terminal, err := pty.StartWithSize(cmd, &pty.Winsize{Rows: 50, Cols: width})
	if err != nil {
		return "", err
	}
	// The command has a session of its own, and its children may hold the terminal open.
	timedOut := make(chan error, 1)
	limit := time.AfterFunc(patience, func() {
		timedOut <- errors.Join(errors.New("the command does not end"), syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL))
	})

	var raw []byte
	for part := make([]byte, 4096); err == nil; {
		var n int
		n, err = terminal.Read(part)
		raw = append(raw, part[:n]...)
		if n > 0 && err == nil {
			_, err = io.WriteString(terminal, react(render(string(raw))))
		}
	}
	if errors.Is(err, syscall.EIO) { // a terminal ends so when its last process has gone
		err = nil
	}

	err = errors.Join(err, cmd.Wait(), terminal.Close())
	if !limit.Stop() {
		err = <-timedOut
	}
	return render(string(raw)), err
}

// token matches a control sequence, with its number and its letter, or else one character.
var token = regexp.MustCompile(`(?s)\x1b\[\??(\d*)[\d;]*([A-Za-z])|.`)

// render returns what a terminal shows after this output, so that a progress bar leaves only its last state.
// It does not wrap long lines.
func render(raw string) string {
	lines, row, column := [][]rune{nil}, 0, 0
	for _, t := range token.FindAllStringSubmatch(raw, -1) {
		n, err := strconv.Atoi(t[1])
		if err != nil {
			n = 1
		}

		switch {
		case t[0] == "\r":
			column = 0
		case t[0] == "\n":
			row, column = row+1, 0
		case t[2] == "A":
			row = max(0, row-n)
		case t[2] == "B":
			row += n
		case t[2] == "G":
			column = max(0, n-1)
		case t[2] == "K" && n == 2:
			lines[row] = nil
		case t[2] == "K":
			lines[row] = lines[row][:min(column, len(lines[row]))]
		case t[2] == "": // other sequences set colours or hide the cursor
			for len(lines[row]) <= column {
				lines[row] = append(lines[row], ' ')
			}
			lines[row][column] = []rune(t[0])[0]
			column++
		}
		for len(lines) <= row {
			lines = append(lines, nil)
		}
	}

	texts := make([]string, len(lines))
	for i, line := range lines {
		texts[i] = string(line)
	}
	return strings.Join(texts, "\n")
}
