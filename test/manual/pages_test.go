//go:build manual

package manual

import (
	"bufio"
	"errors"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"ddocker/test/lab"
)

var update = flag.Bool("update", false, "write the real output into the pages")

func TestPages(t *testing.T) {
	scripts, err := filepath.Glob("testdata/*/*.sh")
	if err != nil || len(scripts) == 0 {
		t.Fatalf("there are no scripts: %v", err)
	}

	// A page takes a lab that an earlier one has left, because cleaning is quicker than starting.
	free := make(chan *lab.Lab, len(scripts))
	t.Cleanup(func() {
		for len(free) > 0 {
			stop(t, <-free)
		}
	})
	for _, script := range scripts {
		name := strings.TrimSuffix(strings.TrimPrefix(script, "testdata/"), ".sh")
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			page, err := Read("../../docs/" + name + ".md")
			if err != nil {
				t.Fatal(err)
			}
			play(t, take(t, free), page, script)
		})
	}
}

func stop(t *testing.T, l *lab.Lab) {
	if err := l.Stop(); err != nil {
		t.Error(err)
	}
}

// take returns a clean lab, and frees it at the end of the test, unless the page has failed or spoiled it.
func take(t *testing.T, free chan *lab.Lab) (l *lab.Lab) {
	var err error
	select {
	case l = <-free:
		err = l.Clean()
	default:
		if l, err = lab.Start(4); err != nil {
			t.Fatal(err)
		}
	}

	t.Cleanup(func() {
		inspectLogs(t, l)
		if _, err := os.Stat(filepath.Join(l.Dir, "spoiled")); err == nil || t.Failed() {
			stop(t, l)
		} else {
			free <- l
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	return l
}

var crashed = regexp.MustCompile(`(?ms)^(panic|fatal error): .*`)

func inspectLogs(t *testing.T, l *lab.Lab) {
	for _, h := range l.Hosts() {
		if found := crashed.FindString(h.AgentLog()); found != "" {
			t.Errorf("the agent of %s wrote:\n%s", h.Name(), found)
		}
	}
}

var localAddress = regexp.MustCompile(`http://127\.0\.0\.1:\S+`)

// play runs a page's script, and types what the script asks for.
func play(t *testing.T, l *lab.Lab, page *Page, script string) {
	site := func(command string, args ...string) *exec.Cmd {
		cmd := exec.CommandContext(t.Context(), "bash", append([]string{"-c", ". ./site.sh; " + command, "site"}, args...)...)
		cmd.Env = append(os.Environ(), l.Env()...)
		return cmd
	}
	r := Reader{Page: page, Width: 120, Update: *update, Shell: func(s *Step) *exec.Cmd {
		return site(`become "$@"`, s.User+"@"+s.Machine, s.Command)
	}}
	r.Look = func(s *Step, screen string) {
		for _, address := range localAddress.FindAllString(screen, -1) {
			open := site(`become "$@"`, s.User+"@"+s.Machine, "curl -fsS '"+address+"'")
			if out, err := open.CombinedOutput(); err != nil {
				t.Errorf("%s: %s does not answer: %v\n%s", s.Command, address, err, out)
			}
		}
	}

	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	if err != nil {
		t.Fatal(err)
	}
	cmd := site(`run_script "$1"`, script)
	cmd.Stderr = log
	requests, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	replies, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(cmd.Start(), log.Close()); err != nil {
		t.Fatal(err)
	}

	// A script whose page has failed ends when it gets no reply.
	defer func() {
		if err := errors.Join(replies.Close(), cmd.Wait()); err != nil && !t.Failed() {
			said, unread := os.ReadFile(log.Name())
			t.Errorf("%s: %v\n%s", script, errors.Join(err, unread), said)
		}
	}()

	for lines := bufio.NewScanner(requests); lines.Scan(); {
		switch verb, beginning, _ := strings.Cut(lines.Text(), " "); verb {
		case "upto":
			r.Upto(t, beginning)
		case "fails":
			r.Fails(t, beginning)
		case "ended":
			r.Finish(t)
			return
		}
		if _, err := replies.Write([]byte("\n")); err != nil {
			t.Fatal(err)
		}
	}
}
