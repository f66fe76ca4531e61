package manual

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"ddocker/test/lab"
)

// Reader is the person who follows a page.
type Reader struct {
	Page   *Page
	Width  uint16                       // of the terminal
	Update bool                         // write the real output into the page, where the page shows something else
	Shell  func(*Step) *exec.Cmd        // prepares a step's command
	Look   func(s *Step, screen string) // if set, is called before Ctrl-C is pressed

	next int
}

// looking matches commands that change nothing. They are repeated until the cluster has got as far as the page, as a
// person would repeat them. All others get one try.
var looking = regexp.MustCompile(`^ddocker (nodes|ps|nvidia-smi|why|whoami|logs|images|notices|usage|inspect|raft status|(\w+ )+(ls|inspect))\s|` +
	`^ddocker (queue|jobs)( -.*)?\n|^ddocker jobs [\w.-]+\n`)

// settling is how long an update repeats such a command, before it takes the page for outdated.
const settling = 5 * time.Second

// Upto types all commands before the next one that begins with a text.
func (r *Reader) Upto(t *testing.T, beginning string) {
	t.Helper()
	for i, s := range r.Page.Steps[r.next:] {
		if strings.HasPrefix(s.Command, beginning) {
			for range i {
				r.play(t, false)
			}
			return
		}
	}
	t.Fatalf("%s has no further command that begins with %q", r.Page.Path, beginning)
}

// Fails is like Upto, and types that command too, which must fail.
func (r *Reader) Fails(t *testing.T, beginning string) {
	t.Helper()
	r.Upto(t, beginning)
	r.play(t, true)
}

// Finish types the remaining commands, and saves an update.
func (r *Reader) Finish(t *testing.T) {
	t.Helper()
	for r.next < len(r.Page.Steps) {
		r.play(t, false)
	}
	if err := r.Page.save(); err != nil {
		t.Fatal(err)
	}
}

var errDiffers = errors.New("the page shows")

// play types the next command.
func (r *Reader) play(t *testing.T, fails bool) {
	t.Helper()
	s, began := r.Page.Steps[r.next], time.Now()
	r.next++

	var screen string
	try := func() (err error) {
		screen, err = r.typeIn(s, fails)
		if err == nil && steady(screen) != steady(s.Output) {
			err = fmt.Errorf("%w:\n%s", errDiffers, s.Output)
		}
		return err
	}

	limit := time.Minute
	if r.Update {
		limit = settling
	}
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	err := try()
	if err != nil && looking.MatchString(s.Command) {
		err = lab.Poll(ctx, try)
	}

	if r.Update && errors.Is(err, errDiffers) {
		s.Output, err = screen, nil
	}
	said := fmt.Sprintf("%s:%d: %s@%s: %s%s", r.Page.Path, s.line, s.User, s.Machine, s.Command, screen)
	if err != nil {
		t.Fatalf("%s\n%v", said, err)
	}
	t.Logf("%.1f s: %s", time.Since(began).Seconds(), said)
}

var (
	question      = regexp.MustCompile(`(?:\[y/N\]|\[Y/n\]|\(default: .*?\):) ?(.*)`)
	trailingSpace = regexp.MustCompile(`(?m)[ \t]+$`)
)

// typeIn runs a step, and returns the screen as a page would show it.
func (r *Reader) typeIn(s *Step, fails bool) (string, error) {
	answers, answered := question.FindAllStringSubmatch(s.Output, -1), 0
	before, interrupts := strings.CutSuffix(s.Output, "^C\n")
	interrupted := false

	screen, err := Type(r.Shell(s), r.Width, func(screen string) string {
		if len(question.FindAllString(screen, -1)) > answered && strings.HasSuffix(screen, " ") {
			answered++
			if answered > len(answers) { // the page does not show the question yet
				return "y\n"
			}
			return answers[answered-1][1] + "\n"
		}
		if interrupts && !interrupted && strings.Count(screen, "\n") >= strings.Count(before, "\n") {
			interrupted = true
			if r.Look != nil {
				r.Look(s, screen)
			}
			return "\x03"
		}
		return ""
	})

	screen = strings.TrimRight(trailingSpace.ReplaceAllString(screen, ""), "\n")
	if screen != "" {
		screen += "\n"
	}

	var exit *exec.ExitError
	switch failed := errors.As(err, &exit); {
	case failed && (fails || interrupted):
		return screen, nil
	case err == nil && fails:
		return screen, errors.New("the command should have failed")
	}
	return screen, err
}
