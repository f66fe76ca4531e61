package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"ddocker/machine/engine/enginetest"
	"ddocker/test/lab"
)

// loopback has real agents, at first three, on this machine, each with an engine in memory. So the time that
// Docker takes does not count.
type loopback struct {
	agents   []*site // the leader comes first
	bin, dir string
	founder  string // address of the first agent
	life     context.Context
	end      context.CancelFunc
	engines  sync.WaitGroup
	running  []*exec.Cmd
	groups   []string // directories of the agents' control groups
	asked    sync.Map // the times when an engine got the request for a container, by the container's name
}

func newLoopback(ctx context.Context, bin, dir string) (*loopback, error) {
	l := &loopback{bin: bin, dir: dir}
	l.life, l.end = context.WithCancel(ctx)
	err := l.grow(3)
	if err == nil {
		err = leaderFirst(ctx, l.agents)
	}
	if err != nil {
		return nil, errors.Join(err, l.stop())
	}
	return l, nil
}

// grow adds agents until there are n.
func (l *loopback) grow(n int) error {
	for i := len(l.agents); i < n; i++ {
		name := fmt.Sprintf("n%d", i)
		if err := l.serveEngine(l.life, name); err != nil {
			return err
		}
		at, err := freePort()
		if err != nil {
			return err
		}
		var join []string
		if i == 0 {
			l.founder = at
		} else {
			token, err := exec.CommandContext(l.life, l.bin, "-H", "unix://"+l.socket("n0"), "token").Output()
			if err != nil {
				return fmt.Errorf("make a token: %w", err)
			}
			join = []string{"--join", l.founder, "--token", strings.TrimSpace(string(token))}
		}
		if err := l.startAgent(l.life, l.bin, name, at, join); err != nil {
			return err
		}
	}
	return nil
}

func (l *loopback) path(name, file string) string { return filepath.Join(l.dir, name+"."+file) }
func (l *loopback) socket(name string) string     { return l.path(name, "sock") }

func (l *loopback) serveEngine(ctx context.Context, name string) error {
	twin := enginetest.New(enginetest.Config{Name: name, NCPU: 16, Memory: 64 << 30})
	twin.AddImage(busybox)
	ln, err := net.Listen("unix", l.path(name, "engine"))
	if err != nil {
		return err
	}
	l.engines.Go(func() { twin.Serve(ctx, watched{ln, &l.asked}) })
	return nil
}

// freePort returns a free address of the loopback interface.
func freePort() (string, error) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	return ln.Addr().String(), ln.Close()
}

func (l *loopback) startAgent(ctx context.Context, bin, name, at string, join []string) error {
	logs, err := os.Create(l.path(name, "log"))
	if err != nil {
		return err
	}
	defer logs.Close()
	args := []string{
		"agent", "--name", name, "--listen", at, "--advertise", at, "--data-dir", l.path(name, "state"),
		"--socket", l.socket(name), "--docker-host", "unix://" + l.path(name, "engine"),
	}
	cmd := exec.Command(bin, append(args, join...)...)
	cmd.Stdout, cmd.Stderr = logs, logs
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		return err
	}
	l.running = append(l.running, cmd)
	agent, err := newSite(name, "unix://"+l.socket(name))
	if err != nil {
		return err
	}
	l.agents = append(l.agents, agent)
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	err = lab.Poll(ctx, func() error { _, err := agent.nodes(ctx); return err })
	if err != nil {
		text, _ := os.ReadFile(logs.Name())
		return fmt.Errorf("start agent %s: %w\n%s", name, err, text)
	}
	return nil
}

// separateAgents gives each agent a control group of its own, as systemd does. The kernel then shares
// the cores among agents, not among threads.
func (l *loopback) separateAgents() error {
	root := "/sys/fs/cgroup/cpu" // of version 1
	if _, err := os.Stat(root); err != nil {
		root = filepath.Dir(root)
	}
	for _, cmd := range l.running {
		group := filepath.Join(root, fmt.Sprint("ddocker-bench-", cmd.Process.Pid))
		if err := os.Mkdir(group, 0o755); err != nil {
			return err
		}
		l.groups = append(l.groups, group)
		if err := os.WriteFile(filepath.Join(group, "cgroup.procs"), fmt.Append(nil, cmd.Process.Pid), 0); err != nil {
			return err
		}
	}
	return nil
}

// stop ends the agents, and then their engines.
func (l *loopback) stop() (err error) {
	for _, cmd := range l.running {
		err = errors.Join(err, cmd.Process.Signal(syscall.SIGTERM))
	}
	for _, cmd := range l.running {
		err = errors.Join(err, cmd.Wait())
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	for _, group := range l.groups { // a child of an agent may end a moment later
		err = errors.Join(err, lab.Poll(ctx, func() error { return os.Remove(group) }))
	}
	l.end()
	l.engines.Wait()
	return err
}

// watched records when the engine behind a listener gets the request for a container. At that
// moment the container's place is decided and its host knows it.
type watched struct {
	net.Listener
	asked *sync.Map
}

// Accept waits for the next connection.
func (w watched) Accept() (net.Conn, error) {
	c, err := w.Listener.Accept()
	return &watchedConn{c, w.asked}, err
}

type watchedConn struct {
	net.Conn
	asked *sync.Map
}

// Read reads and looks for the first line of a create. A request arrives in one piece.
func (c *watchedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	line, _, _ := bytes.Cut(p[:n], []byte(" HTTP/"))
	if _, name, ok := bytes.Cut(line, []byte("/containers/create?name=")); ok {
		c.asked.Store(string(name), time.Now())
	}
	return n, err
}
