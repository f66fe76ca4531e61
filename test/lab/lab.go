package lab

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// patience limits every command that changes the lab. The waits in lab.sh itself are shorter.
const patience = 2 * time.Minute

// Lab is a number of hosts in one network. Its methods may be called concurrently, unless two
// calls change the same host.
type Lab struct {
	// Dir contains the hosts' state: hI/docker.sock, hI/ddocker.sock, hI/agent.log …
	Dir string

	hosts  []*Host
	script string
	held   *exec.Cmd
	leash  io.Closer // lab.sh takes the lab down when this is closed
}

// Start starts n hosts, each with an engine and the image busybox:latest, in a free directory and
// network. It returns when they answer; lab.sh limits how long that may take. The caller must
// call Down.
//
// By default, hosts have the newest engine. engines selects others: "h2=overlay2" gives the
// second host the newest engine with the storage driver overlay2, "h2=installed" the engine that
// is installed on this machine. With DDOCKER_ENGINES=installed, all hosts have that one.
func Start(n int, engines ...string) (*Lab, error) {
	l, err := newLab(n)
	if err != nil {
		return nil, err
	}
	l.held = exec.Command(l.script, "hold", fmt.Sprint(n))
	l.held.Env = append(os.Environ(), "DDOCKER_LAB_ENGINES="+strings.Join(engines, " "))
	l.held.Stderr = os.Stderr
	leash, err := l.held.StdinPipe()
	if err != nil {
		return nil, err
	}
	out, err := l.held.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := l.held.Start(); err != nil {
		return nil, fmt.Errorf("raise the lab: %w", err)
	}
	l.leash = leash
	line, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		return nil, fmt.Errorf("raise the lab: %w", errors.Join(err, l.Stop()))
	}
	l.Dir = strings.TrimSpace(line)
	return l, nil
}

// Open returns the first n hosts of the lab that "lab.sh up" has started in dir. Stop leaves that lab up.
func Open(dir string, n int) (*Lab, error) {
	if _, err := os.Stat(filepath.Join(dir, fmt.Sprint("h", n), "init")); err != nil {
		return nil, fmt.Errorf("%w: run DDOCKER_LAB=%s lab.sh up %d", err, dir, n)
	}

	l, err := newLab(n)
	if err == nil {
		l.Dir, err = filepath.Abs(dir)
	}
	return l, err
}

func newLab(n int) (*Lab, error) {
	root, err := Root()
	if err != nil {
		return nil, err
	}

	l := &Lab{script: filepath.Join(root, "test/lab/lab.sh")}
	for i := range n {
		l.hosts = append(l.hosts, &Host{lab: l, number: fmt.Sprint(i + 1)})
	}
	return l, nil
}

// StartForTest starts n hosts for one test and takes them down at its end. The test fails if they cannot be
// started.
func StartForTest(t testing.TB, n int, engines ...string) *Lab {
	t.Helper()
	l, err := Start(n, engines...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := l.Stop(); err != nil {
			t.Error(err)
		}
	})
	return l
}

// Stop ends all processes of the lab and removes its files.
func (l *Lab) Stop() error {
	if l.held == nil { // see [Open]
		return nil
	}
	if err := errors.Join(l.leash.Close(), l.held.Wait()); err != nil {
		return fmt.Errorf("bring the lab down: %w", err)
	}
	return nil
}

// BuildToolkit builds NVIDIA's toolkit if this lab's hosts will need it. The first host with GPUs does
// that too, but a script's environment may lack what the go command needs.
func (l *Lab) BuildToolkit() error {
	if os.Getenv("DDOCKER_ENGINES") == "installed" {
		return nil
	}
	if out, err := l.command(context.Background(), "build-toolkit").CombinedOutput(); err != nil {
		return fmt.Errorf("build NVIDIA's toolkit: %w\n%s", err, out)
	}
	return nil
}

// Clean brings all hosts back to the state after Raise: no agent, no container, no image except
// busybox:latest, every cable plugged in, and the original addresses.
func (l *Lab) Clean() error { return l.Do("clean") }

// Cluster creates one cluster of all hosts. Host 1 founds it, the others join.
func (l *Lab) Cluster(t testing.TB) {
	t.Helper()
	l.must(t, "agents")
}

// Host returns host i, counted from 1.
func (l *Lab) Host(i int) *Host { return l.hosts[i-1] }

// Hosts returns all hosts, in order.
func (l *Lab) Hosts() []*Host { return l.hosts }

// Env returns the environment variables that make lab.sh act on this lab.
func (l *Lab) Env() []string {
	env := []string{"DDOCKER_LAB=" + l.Dir}
	if engines, ok := os.LookupEnv("DDOCKER_ENGINES"); ok {
		env = append(env, "DDOCKER_ENGINES="+engines)
	}
	return env
}

// Script returns the path of lab.sh.
func (l *Lab) Script() string { return l.script }

// Split drops all traffic between two hosts in both directions, until Join.
func (l *Lab) Split(t testing.TB, a, b *Host) { t.Helper(); l.must(t, "split", a.number, b.number) }

// Join undoes Split.
func (l *Lab) Join(t testing.TB, a, b *Host) { t.Helper(); l.must(t, "join", a.number, b.number) }

// Deafen drops the packets that host who receives from host to, until Hear. The other direction
// keeps working.
func (l *Lab) Deafen(t testing.TB, who, to *Host) {
	t.Helper()
	l.must(t, "deafen", who.number, to.number)
}

// Hear undoes Deafen.
func (l *Lab) Hear(t testing.TB, who, to *Host) { t.Helper(); l.must(t, "hear", who.number, to.number) }

func (l *Lab) must(t testing.TB, args ...string) {
	t.Helper()
	if err := l.Do(args...); err != nil {
		t.Fatal(err)
	}
}

// Do runs a command of lab.sh on this lab, such as Do("cut", "2"). It is for programs that are
// not tests.
func (l *Lab) Do(args ...string) error {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	var out bytes.Buffer
	cmd := l.command(ctx, args...)
	cmd.Stdout, cmd.Stderr = &out, &out
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("lab.sh %s: %w\n%s", strings.Join(args, " "), err, out.String())
	}
	return nil
}

func (l *Lab) command(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, l.script, args...)
	cmd.Env = append(os.Environ(), l.Env()...)
	cmd.WaitDelay = time.Second
	return cmd
}
