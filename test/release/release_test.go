//go:build release

// Package release upgrades clusters of earlier releases on real Docker Engines, and records their data for test/stored.
// story.sh has what happens in those clusters.
package release

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"ddocker/test/lab"
)

// lastRelease is the one from which test-release, test-systemd and test-vm upgrade.
const (
	lastRelease = "437d41ec"
	lastLevel   = 35
)

// release is a commit that counts as released, and the level of its ledger.
type release struct {
	commit string
	level  int
}

var releases = []release{
	{"30a0a64", 6},
	{"533faef", 11},
	{"f36cac6d", 15},
	{"60c747f5", 23},
	{"a3245096", 30},
	{lastRelease, lastLevel},
}

// hostsWithReader is the smallest cluster with a reader: three hosts vote, and two more follow the log.
const hostsWithReader = 6

// cluster is a lab whose agents began with an earlier release.
type cluster struct {
	*lab.Lab
	t       *testing.T
	release release
	// old is that release's program, and current today's.
	old, current string
}

// programs has a directory for today's program, and for each release that a test has needed.
var programs = filepath.Join(os.TempDir(), fmt.Sprint("ddocker-releases-", os.Getpid()))

func TestMain(m *testing.M) {
	code := m.Run()
	if err := os.RemoveAll(programs); err != nil {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	os.Exit(code)
}

// buildOnce returns the program of this name. The first call builds it.
func buildOnce(t *testing.T, name string, build func(dir string) error) string {
	t.Helper()
	program := filepath.Join(programs, name, "ddocker")
	if _, err := os.Stat(program); err == nil {
		return program
	}

	dir := filepath.Dir(program)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := build(dir); err != nil {
		t.Fatal(err)
	}
	return program
}

// found starts a cluster of a release. Until DDOCKER_BIN changes, clients and new agents have that release, too.
func found(t *testing.T, r release, hosts int) *cluster {
	t.Helper()
	current := buildOnce(t, "current", lab.Build)
	old := buildOnce(t, r.commit, func(dir string) error {
		_, err := lab.BuildCommit(dir, r.commit)
		return err
	})
	t.Setenv("DDOCKER_BIN", old)

	c := &cluster{Lab: lab.StartForTest(t, hosts), t: t, release: r, old: old, current: current}
	t.Cleanup(c.showLogsAfterFailure)
	c.play("found")
	return c
}

func (c *cluster) showLogsAfterFailure() {
	if !c.t.Failed() {
		return
	}
	for _, h := range c.Hosts() {
		log := h.AgentLog()
		c.t.Logf("the log of %s ends with:\n%s", h.Name(), log[max(0, len(log)-4000):])
	}
}

// play plays a step of story.sh, and returns its output.
func (c *cluster) play(step string) string {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), 15*time.Minute)
	defer cancel()
	dir, err := os.Getwd()
	if err != nil {
		c.t.Fatal(err)
	}

	var out, fault bytes.Buffer
	cmd := c.Host(1).Command(ctx, dir+"/story.sh", strconv.Itoa(c.release.level), step)
	cmd.Stdout, cmd.Stderr = &out, &fault
	began := time.Now()
	if err := cmd.Run(); err != nil {
		c.t.Fatalf("story.sh %s: %v\n%s%s", step, err, &out, &fault)
	}
	c.t.Logf("%s took %.0f s", step, time.Since(began).Seconds())
	return out.String()
}

// each runs a command of lab.sh for these hosts at the same time. Their numbers follow its first word.
func (c *cluster) each(hosts []*lab.Host, command string, args ...string) {
	c.t.Helper()
	var all errgroup.Group
	for _, h := range hosts {
		all.Go(func() error { return c.Do(append([]string{command, strings.TrimPrefix(h.Name(), "h")}, args...)...) })
	}
	if err := all.Wait(); err != nil {
		c.t.Fatal(err)
	}
}

// kill ends agents so that they cannot write a snapshot.
func (c *cluster) kill(hosts ...*lab.Host) {
	c.t.Helper()
	c.each(hosts, "halt", "KILL")
}
