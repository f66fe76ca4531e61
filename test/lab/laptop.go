package lab

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

// Laptop is the machine of a user outside the cluster, after "ddocker login" and "ddocker ssh
// --install". It is this machine with another home.
type Laptop struct {
	Home string
	UID  string // of a user of a [Site]; otherwise empty, and scripts run as root

	env    []string
	become []string // the command that runs a script as that user
}

// NewLaptop adds a user to the cluster. The user's ddocker asks this host's agent only, over TLS.
func (h *Host) NewLaptop(t testing.TB, user string) *Laptop {
	t.Helper()
	l := &Laptop{Home: t.TempDir()}
	h.logIn(t, l, user, filepath.Dir(os.Getenv("DDOCKER_BIN")))
	return l
}

// logIn adds a user, and logs the laptop in with the ddocker that is in the directory bin.
func (h *Host) logIn(t testing.TB, l *Laptop, user, bin string) {
	t.Helper()
	address, err := os.ReadFile(filepath.Join(h.lab.Dir, h.Name(), "address"))
	if err != nil {
		t.Fatal(err)
	}
	l.env = []string{
		"HOME=" + l.Home, "TERM=xterm", "GORACE=" + os.Getenv("GORACE"), "DDOCKER_HOST=" + string(address),
		"PATH=" + l.Home + "/bin:" + bin + ":" + os.Getenv("PATH"),
	}

	h.DDocker(t, "user", "add", user, "-o", l.Home+"/login.tar")
	if l.UID != "" {
		h.ok(t, []string{"chown", l.UID, l.Home + "/login.tar"})
	}

	// OpenSSH looks for its settings in the home of /etc/passwd.
	l.Want(t, `ddocker login login.tar; ddocker ssh --install; mkdir bin
		for p in ssh scp sftp; do printf '#!/bin/sh\nexec /usr/bin/%s -F ~/.ssh/config "$@"\n' $p >bin/$p; done; chmod +x bin/*`, "")
}

// Command prepares a script of bash that stops at the first error.
func (l *Laptop) Command(ctx context.Context, script string) *exec.Cmd {
	words := slices.Concat(l.become, []string{"bash", "--norc", "-ec", script})
	cmd := exec.CommandContext(ctx, words[0], words[1:]...)
	cmd.Dir, cmd.Env, cmd.WaitDelay = l.Home, l.env, 10*time.Second
	return cmd
}

// Want runs a script, which must succeed and print something that matches the pattern. It returns
// the groups of the match.
func (l *Laptop) Want(t testing.TB, script, pattern string) []string {
	t.Helper()
	job := l.Start(t, script)
	code := job.Wait(t)
	groups, err := job.match(pattern)
	if code != 0 || err != nil {
		t.Fatalf("%s\nexit code %d; want %q, got:\n%s", script, code, pattern, job.Output())
	}
	return groups
}

// Job is a script that runs in the background, at most until the end of its test.
type Job struct {
	cmd   *exec.Cmd
	log   string
	ended chan struct{}
}

// Start starts a script.
func (l *Laptop) Start(t testing.TB, script string) *Job {
	t.Helper()
	log, err := os.CreateTemp(l.Home, ".job-")
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	j := &Job{l.Command(context.Background(), script), log.Name(), make(chan struct{})}
	j.cmd.Stdout, j.cmd.Stderr, j.cmd.SysProcAttr = log, log, &syscall.SysProcAttr{Setsid: true}
	if err := j.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	go func() {
		j.cmd.Wait()
		close(j.ended)
	}()
	t.Cleanup(func() {
		if j.Kill(); strings.Contains(j.Output(), "WARNING: DATA RACE") {
			t.Error(j.Output())
		}
	})
	return j
}

// Output returns what the job has written so far, to both streams.
func (j *Job) Output() string {
	text, _ := os.ReadFile(j.log)
	return string(text)
}

func (j *Job) match(pattern string) ([]string, error) {
	if groups := regexp.MustCompile(pattern).FindStringSubmatch(j.Output()); groups != nil {
		return groups, nil
	}
	return nil, fmt.Errorf("want %q, got:\n%s", pattern, j.Output())
}

// Expect waits until the output matches the pattern, and returns the groups of the match.
func (j *Job) Expect(t testing.TB, pattern string) (groups []string) {
	t.Helper()
	Eventually(t, patience, func() (err error) {
		groups, err = j.match(pattern)
		return err
	})
	return groups
}

// Wait returns the job's exit code.
func (j *Job) Wait(t testing.TB) int {
	t.Helper()
	select {
	case <-j.ended:
	case <-time.After(patience):
		t.Fatalf("%s does not end:\n%s", j.cmd, j.Output())
	}
	return j.cmd.ProcessState.ExitCode()
}

// Kill ends a running job and its children with SIGKILL.
func (j *Job) Kill() {
	select {
	case <-j.ended:
	default:
		syscall.Kill(-j.cmd.Process.Pid, syscall.SIGKILL)
		<-j.ended
	}
}
