package docker

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"ddocker/test/lab"
)

var (
	twin = flag.Bool("twin", false, "compare two plain engines, to test a script")
	kept = flag.String("steps", "", "write the results of all steps to files in this `directory`")
)

// generation selects the engines of a run, both the plain one and the cluster's.
type generation string

const (
	newest generation = "newest"
	oldest generation = "oldest"
)

// These are the hosts of a generation, counted from its first one. Clients of the cluster use the
// entry, which has no room for containers, so that all containers run on other hosts.
const (
	founder = iota
	entry
	third
	plain
	hosts
)

// shared is the lab of this test binary. standing has the sides that are ready for the next test.
// A script leaves nothing behind, so a test can reuse the sides of one that has passed.
var (
	shared   *lab.Lab
	standing = map[generation][2]side{}
)

// host returns a host of the generation.
func (g generation) host(i int) *lab.Host {
	if g == oldest {
		i += hosts
	}
	return shared.Host(i + 1)
}

func TestMain(m *testing.M) {
	flag.Parse()
	code, err := raised(m.Run)
	if err != nil {
		fmt.Fprintln(os.Stderr, "docker:", err)
		os.Exit(1)
	}
	os.Exit(code)
}

// raised calls run while the lab is up.
func raised(run func() int) (code int, err error) {
	dir, err := os.MkdirTemp("", "ddocker-docker-")
	if err != nil {
		return 0, err
	}
	defer os.RemoveAll(dir)
	if err := lab.Build(dir); err != nil {
		return 0, err
	}
	var engines []string
	for i := range hosts {
		engines = append(engines, fmt.Sprintf("h%d=installed", hosts+i+1))
	}
	if shared, err = lab.Start(2*hosts, engines...); err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, shared.Stop()) }()
	return run(), nil
}

// side is one of the two sides that run a script.
type side struct {
	host   *lab.Host
	socket string // address of the engine or the agent
	own    string // address of the engine on the agent's host
	other  string // address of another node of the cluster, or again of the engine
}

// sides returns the plain engine and the cluster. With -twin, the second one is another plain
// engine.
func (g generation) sides(t *testing.T) [2]side {
	t.Helper()
	t.Cleanup(func() {
		inspectLogs(t)
		if t.Failed() {
			clear(standing)
		}
	})
	if len(standing) == 0 {
		if err := shared.Clean(); err != nil {
			t.Fatal(err)
		}
	}
	both, ok := standing[g]
	if !ok {
		both = g.raise(t)
		standing[g] = both
	}
	return both
}

func (g generation) raise(t *testing.T) [2]side {
	t.Helper()
	a, b := g.host(plain), g.host(entry)
	if *twin {
		return [2]side{{host: a, socket: a.Engine(), other: a.Engine()}, {host: b, socket: b.Engine(), other: b.Engine()}}
	}
	first := g.host(founder)
	first.StartAgent(t)
	address, err := os.ReadFile(filepath.Join(shared.Dir, first.Name(), "address"))
	if err != nil {
		t.Fatal(err)
	}
	token := strings.TrimSpace(first.DDocker(t, "token"))
	for _, i := range []int{entry, third} {
		g.host(i).StartAgent(t, "--join", strings.TrimSpace(string(address)), "--token", token)
	}
	return [2]side{
		{host: a, socket: a.Engine(), other: a.Engine()},
		{host: b, socket: b.Agent(), own: b.Engine(), other: g.host(third).Agent()},
	}
}

// faulty matches messages that no agent may ever write.
var faulty = regexp.MustCompile(`(?m)^(WARNING: DATA RACE|panic: |fatal error: )`)

func inspectLogs(t *testing.T) {
	for _, h := range shared.Hosts() {
		text := h.AgentLog()
		if at := faulty.FindStringIndex(text); at != nil {
			t.Errorf("the agent of %s wrote:\n%s", h.Name(), text[at[0]:])
		}
	}
}

// run runs a client's script with each generation of engines.
func run(t *testing.T, client string, script func(context.Context, side, string) ([]step, error)) {
	for _, g := range []generation{newest, oldest} {
		t.Run(string(g), func(t *testing.T) { g.run(t, client, script) })
	}
}

// run runs a client's script on both sides at the same time and compares the results.
func (g generation) run(t *testing.T, client string, script func(context.Context, side, string) ([]step, error)) {
	both := g.sides(t)
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	defer cancel()
	var steps [2][]step
	done := make(chan error, 2)
	for i, s := range both {
		dir := t.TempDir()
		go func() {
			var err error
			steps[i], err = script(ctx, s, dir)
			if err != nil {
				err = fmt.Errorf("%s against %s: %w", client, s.socket, err)
			}
			done <- err
		}()
	}
	if err := errors.Join(<-done, <-done); err != nil {
		t.Error(err)
	}
	keep(t, client+"-"+string(g), steps)
	list, err := readList("differences.txt", client, g)
	if err != nil {
		t.Fatal(err)
	}
	if *twin {
		list = nil
	}
	found := compare(steps[0], steps[1])
	unlisted := slices.DeleteFunc(slices.Clone(found), list.allows)
	for _, d := range unlisted {
		t.Errorf("%s: %s", client, d)
	}
	for _, e := range list.idle() {
		t.Errorf("differences.txt:%d: no difference matches %s: remove the line", e.line, e.pattern)
	}
	t.Logf("%s: %d steps, %d differences", client, len(steps[0]), len(found))
	if len(unlisted) > 0 { // later differences mostly follow from this step, and a summary shows the end
		at := slices.IndexFunc(steps[1], func(s step) bool { return s.name == unlisted[0].step })
		if at >= 0 {
			t.Logf("first, after %.1f s: %.40s: %s", steps[1][at].took.Seconds(), steps[1][at].name, word(steps[1][at].fields))
		}
	}
}

// keep writes the results of all steps to files if -steps is set.
func keep(t *testing.T, client string, steps [2][]step) {
	if *kept == "" {
		return
	}
	if err := os.MkdirAll(*kept, 0o755); err != nil {
		t.Fatal(err)
	}
	for i, name := range []string{"plain", "cluster"} {
		var text strings.Builder
		for _, s := range steps[i] {
			fmt.Fprintf(&text, "=== %s (%.2f s)\n%s\n", s.name, s.took.Seconds(), pretty(s.fields))
		}
		if err := os.WriteFile(filepath.Join(*kept, client+"."+name), []byte(text.String()), 0o644); err != nil {
			t.Error(err)
		}
	}
}

func TestDockerCommand(t *testing.T) {
	run(t, "cli", func(ctx context.Context, s side, dir string) ([]step, error) {
		return shell(ctx, s, "testdata/cli.txt", dir)
	})
}

func TestNetworkOverHosts(t *testing.T) {
	for _, g := range []generation{newest, oldest} {
		t.Run(string(g), func(t *testing.T) {
			g.run(t, "networks", func(ctx context.Context, s side, dir string) ([]step, error) {
				const on = "--label ddocker.node="
				return shell(ctx, s, "testdata/networks.txt", dir, "A="+on+g.host(founder).Name(), "B="+on+g.host(third).Name())
			})
		})
	}
}

func TestPythonSDK(t *testing.T) {
	run(t, "sdk", func(ctx context.Context, s side, dir string) ([]step, error) {
		return program(ctx, s, dir, "/usr/bin/python3", "testdata/sdk.py")
	})
}
