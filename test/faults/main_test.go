//go:build faults

package faults

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"ddocker/test/judge"
	"ddocker/test/lab"
)

const (
	// agreement is how long the nodes may take to agree after everything was repaired.
	agreement = time.Minute
	// graceOfReservations is how long a reservation may outlast the client that asked for it: an
	// engine may still carry out a create that it has accepted.
	graceOfReservations = 4 * time.Minute
	// onePs is how long a list may take while the nodes do not know yet that a host is away.
	// nextPs is the limit once they know.
	onePs, nextPs = 1500 * time.Millisecond, time.Second
	// onePatience limits the time that a client waits for something that happens in the
	// background.
	onePatience = 30 * time.Second
)

// shared is the lab of this test binary.
var shared *lab.Lab

func TestMain(m *testing.M) {
	code, err := run(m)
	if err != nil {
		fmt.Fprintln(os.Stderr, "faults:", err)
		code = 1
	}
	os.Exit(code)
}

func run(m *testing.M) (code int, err error) {
	dir, err := os.MkdirTemp("", "ddocker-faults-")
	if err != nil {
		return 0, err
	}
	defer os.RemoveAll(dir)
	if err := lab.Build(dir); err != nil {
		return 0, err
	}
	if shared, err = lab.Start(3); err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, shared.Stop()) }()
	return m.Run(), nil
}

// world is the lab with one cluster, for one test.
type world struct {
	*lab.Lab
	*judge.Judge
	t    *testing.T
	told map[string]string // acknowledged containers, IDs by name
	// strangers are containers of a removed node. The ledger does not know them any more.
	strangers []string
}

// faulty matches messages that no agent may ever write.
var faulty = regexp.MustCompile(`(?m)^(WARNING: DATA RACE|panic: |fatal error: )`)

// raise creates one cluster of all three hosts, in which all of them vote. before gets the lab
// before the agents start.
func raise(t *testing.T, before ...func(*lab.Lab)) *world {
	t.Helper()
	if err := shared.Clean(); err != nil {
		t.Fatal(err)
	}
	w := &world{Lab: shared, Judge: judge.New(shared), t: t, told: map[string]string{}}
	t.Cleanup(func() {
		for _, h := range w.Hosts() {
			text := h.AgentLog()
			if at := faulty.FindStringIndex(text); at != nil {
				t.Errorf("the agent of %s wrote:\n%s", h.Name(), text[at[0]:])
			} else if t.Failed() {
				t.Logf("the agent of %s wrote last:\n%s", h.Name(), tail(text, 25))
			}
		}
	})
	for _, f := range before {
		f(w.Lab)
	}
	w.Cluster(t)
	w.settle()
	return w
}

func tail(text string, lines int) string {
	all := strings.Split(strings.TrimSpace(text), "\n")
	return strings.Join(all[max(0, len(all)-lines):], "\n")
}

// settle waits until all nodes agree, and returns how long that took.
func (w *world) settle() time.Duration {
	w.t.Helper()
	ctx, cancel := context.WithTimeout(w.t.Context(), agreement)
	defer cancel()
	took, err := w.WaitForAgreement(ctx)
	if err != nil {
		w.t.Fatalf("after %v: %v", took.Round(time.Millisecond), err)
	}
	return took
}

// over judges the cluster after everything was repaired.
func (w *world) over(before map[string]judge.Container) {
	w.t.Helper()
	w.t.Logf("all nodes agree %v after the last repair", w.settle().Round(time.Millisecond))
	wrong := w.sound()
	now := w.containers()
	for _, what := range slices.Concat(wrong, judge.Touched(before, now), judge.Missing(w.told, now)) {
		w.t.Error(what)
	}
}

// sound waits until the remains of interrupted requests are released. It returns everything that
// is still wrong. It does not wait if something is held twice.
func (w *world) sound() (wrong []string) {
	w.t.Helper()
	ctx, cancel := context.WithTimeout(w.t.Context(), graceOfReservations)
	defer cancel()
	began := time.Now()
	err := lab.Poll(ctx, func() (err error) {
		if wrong, err = w.Violations(ctx); err != nil {
			return err
		}
		wrong = slices.DeleteFunc(wrong, func(what string) bool {
			return slices.ContainsFunc(w.strangers, func(name string) bool { return strings.Contains(what, " has "+name+" of placement ") })
		})
		if len(wrong) == 0 || strings.Contains(strings.Join(wrong, "\n"), "is held by") {
			return nil
		}
		return fmt.Errorf("%q", wrong)
	})
	if len(wrong) == 0 && err != nil {
		w.t.Error(err)
	}
	if took := time.Since(began); took > 2*time.Second {
		w.t.Logf("the remains of interrupted requests were held for %v", took.Round(time.Second))
	}
	return wrong
}

func (w *world) containers() map[string]judge.Container {
	w.t.Helper()
	all, err := w.Containers(w.t.Context())
	if err != nil {
		w.t.Fatal(err)
	}
	return all
}

// request describes a container that a test creates.
type request struct {
	name, on, port string
	cpus           float64
	ports          int
	command        string // empty means sleep
}

// create creates a container through host i and starts it. It records the container if the create
// was acknowledged.
func (w *world) create(ctx context.Context, i int, want request) error {
	id, err := w.make(ctx, i, want)
	if err != nil {
		return err
	}
	w.told[want.name] = id
	return w.Agent(i).Ask(ctx, http.MethodPost, "/containers/"+id+"/start", nil, nil)
}

// make creates a container through host i.
func (w *world) make(ctx context.Context, i int, want request) (id string, err error) {
	labels := map[string]string{}
	if want.ports > 0 {
		labels["ddocker.ports"] = fmt.Sprint(want.ports)
	}
	if want.on != "" {
		labels["ddocker.node"] = want.on
	}
	host, exposed := map[string]any{}, map[string]any{}
	if want.cpus > 0 {
		host["NanoCpus"] = int64(want.cpus * 1e9)
	}
	if want.port != "" {
		exposed["80/tcp"] = struct{}{}
		host["PortBindings"] = map[string]any{"80/tcp": []map[string]string{{"HostPort": want.port}}}
	}
	command := want.command
	if command == "" {
		command = "sleep 100000"
	}
	var made struct{ ID string }
	err = w.Agent(i).Ask(ctx, http.MethodPost, "/containers/create?name="+want.name, map[string]any{
		"Image": "busybox", "Cmd": []string{"sh", "-c", command}, "Labels": labels, "ExposedPorts": exposed, "HostConfig": host,
	}, &made)
	return made.ID, err
}

// stock starts two containers on each host and returns their state. One of the two has a port and
// a core of its own.
func (w *world) stock() map[string]judge.Container {
	w.t.Helper()
	return w.stockWith(request{name: "pinned", cpus: 1, ports: 1}, request{name: "shared"})
}

// shared starts two containers on each host that share its cores.
func (w *world) shared() map[string]judge.Container {
	w.t.Helper()
	return w.stockWith(request{name: "limited", cpus: 0.1, ports: 1}, request{name: "shared"})
}

func (w *world) stockWith(requests ...request) map[string]judge.Container {
	w.t.Helper()
	for i, h := range w.Hosts() {
		for _, want := range requests {
			want.name, want.on = want.name+"-"+h.Name(), h.Name()
			if err := w.create(w.t.Context(), i+1, want); err != nil {
				w.t.Fatalf("create %s: %v", want.name, err)
			}
		}
	}
	return w.containers()
}

// leader returns the host that leads, and the other two.
func (w *world) leader() (leader *lab.Host, others []*lab.Host) {
	w.t.Helper()
	ctx, cancel := context.WithTimeout(w.t.Context(), onePatience)
	defer cancel()
	err := lab.Poll(ctx, func() error {
		leader, others = nil, nil
		for _, h := range w.Hosts() {
			if strings.Contains(h.Run("ddocker", "raft", "status").Stdout, "State:         Leader") {
				leader = h
			} else {
				others = append(others, h)
			}
		}
		if leader == nil || len(others) != 2 {
			return errors.New("there is no leader, or more than one")
		}
		return nil
	})
	if err != nil {
		w.t.Fatal(err)
	}
	return leader, others
}

// lists lists all containers on a host several times. The first list may have to find out that a
// host is away. The others must be faster.
func (w *world) lists(h *lab.Host, times int, contains ...string) {
	w.t.Helper()
	var most time.Duration
	for n := range times {
		r := h.Run("ddocker", "ps", "-a")
		if r.Code != 0 || slices.ContainsFunc(contains, func(s string) bool { return !strings.Contains(r.Stdout, s) }) {
			w.t.Errorf("ddocker ps on %s: exit code %d, want all of %q:\n%s%s", h.Name(), r.Code, contains, r.Stdout, r.Stderr)
		}
		if n == 0 {
			w.t.Logf("the first ddocker ps on %s took %v", h.Name(), r.Took.Round(time.Millisecond))
			if r.Took > onePs {
				w.t.Errorf("the first ddocker ps on %s took %v", h.Name(), r.Took)
			}
			continue
		}
		most = max(most, r.Took)
	}
	w.t.Logf("the slowest of %d further lists on %s took %v", times-1, h.Name(), most.Round(time.Millisecond))
	if most > nextPs {
		w.t.Errorf("ddocker ps on %s took %v", h.Name(), most)
	}
}

// refused fails the test unless the command fails within this time, with an error that contains
// all of says.
func (w *world) refused(within time.Duration, h *lab.Host, says []string, args ...string) {
	w.t.Helper()
	r := h.Run(args...)
	if r.Code == 0 || r.Took > within {
		w.t.Errorf("%s on %s: exit code %d after %v:\n%s%s", strings.Join(args, " "), h.Name(), r.Code, r.Took, r.Stdout, r.Stderr)
	}
	for _, word := range says {
		if !strings.Contains(r.Stderr, word) {
			w.t.Errorf("%s on %s does not say %q: %s", strings.Join(args, " "), h.Name(), word, r.Stderr)
		}
	}
	w.t.Logf("%s on %s, after %v: %s", strings.Join(args, " "), h.Name(), r.Took.Round(time.Millisecond), strings.TrimSpace(r.Stderr))
}

// on returns the containers on the host, or those on the other hosts if there is false.
func on(all map[string]judge.Container, host string, there bool) map[string]judge.Container {
	some := maps.Clone(all)
	maps.DeleteFunc(some, func(_ string, c judge.Container) bool { return (c.Host == host) != there })
	return some
}
