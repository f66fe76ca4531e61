package nodetest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/gossip/silence"
	"ddocker/machine/disk"
	"ddocker/machine/engine"
	"ddocker/machine/engine/enginetest"
	"ddocker/sched"
	"ddocker/test/recording"
	"ddocker/test/vnet"
)

// World is a cluster of nodes with simulated engines and one log.
type World struct {
	*testing.T
	Log      *Log
	Hosts    []*Host
	dying    sync.Mutex      // guards Down while agents run
	Down     map[string]bool // nodes that gossip reports as dead
	Machines *Machines
	net      *vnet.Net
	desk     *vnet.Host // the machine of the clients
	Loads    map[string]sched.Load
	made     int
	// Asking, unless nil, is called with the ID of a host that is about to be asked for a copy of
	// an image or a dataset. If it fails, the host is not asked.
	Asking func(ctx context.Context, id string) error
}

// InWorld runs play in virtual time, with n registered nodes n1, n2, … of four cores and 16 GiB
// each. Their agents do nothing by themselves until Run is called.
func InWorld(t *testing.T, n int, play func(w *World)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		w := &World{T: t, Log: NewLog(), net: vnet.New(1), Down: map[string]bool{}, Loads: map[string]sched.Load{}}
		w.Machines = NewMachines(Peers{w}.Alive)
		w.desk = w.net.Boot("10.2.0.1")
		for i := range n {
			w.Add(fmt.Sprintf("n%d", i+1))
		}
		play(w)
		recording.Save(t, w.Log.Walk)
	})
}

// Add adds a host that has registered and reported everything.
func (w *World) Add(name string) *Host {
	w.Helper()
	h := w.Boot(name)
	h.Look()
	return h
}

// Boot adds a host of which the cluster knows nothing yet.
func (w *World) Boot(name string) *Host {
	w.Helper()
	h := &Host{W: w, ID: "id-" + name, Machine: &Machine{}, Replica: w.Log.Replica(), dir: w.TempDir()}
	h.Disk.Root = w.TempDir()
	h.net = w.net.Boot(w.IP(len(w.Hosts)))
	h.Twin = enginetest.New(enginetest.Config{Name: name, GPUs: []string{"GPU-a"}})
	h.Twin.AddImage(Busybox)
	pipe := enginetest.Listen()
	ctx, cancel := context.WithCancel(context.Background())
	served := make(chan error, 1)
	go func() { served <- h.Twin.Serve(ctx, pipe) }()
	w.Cleanup(func() {
		h.Twin.Unhang()
		h.End()
		h.Docker.Close()
		cancel()
		if err := <-served; err != nil {
			w.Error(err)
		}
		for _, v := range h.Twin.Violations() {
			w.Error(v)
		}
	})
	var err error
	resume := func(string) { h.Resumes.Add(1) }
	if h.Docker, err = engine.New(engine.Config{Dial: pipe.Dial, Witnessed: h.Twin.Witnessed, Resume: resume}); err != nil {
		w.Fatal(err)
	}
	h.Live()
	w.Hosts = append(w.Hosts, h)
	return h
}

// IP returns the address of the host with this index in Hosts.
func (w *World) IP(i int) string { return fmt.Sprintf("10.0.0.%d", i+1) }

// address returns the address of the host with this ID.
func (w *World) address(id string) (string, bool) {
	i := slices.IndexFunc(w.Hosts, func(h *Host) bool { return h.ID == id })
	return w.IP(i), i >= 0
}

// Die makes gossip report the node as dead, while agents run. Its machine is silent.
func (w *World) Die(id string) {
	defer w.Machines.Set(id, silence.Answers) // which follows gossip
	w.dying.Lock()
	defer w.dying.Unlock()
	w.Down[id] = true
}

// Within waits until the condition holds, and fails the test if that takes longer than d.
func (w *World) Within(d time.Duration, what string, holds func() bool) {
	w.Helper()
	for end := time.Now().Add(d); ; time.Sleep(10 * time.Millisecond) {
		synctest.Wait()
		if holds() {
			return
		}
		if time.Now().After(end) {
			w.Fatalf("not within %v: %s", d, what)
		}
	}
}

// Propose sends the ledger a command, and fails the test if the ledger refuses.
func (w *World) Propose(c ledger.Command) (index uint64) {
	w.Helper()
	_, index, err := w.Log.Replica().Propose(w.Context(), c)
	if err != nil {
		w.Fatal(err)
	}
	return index
}

// Placement returns a placement as the newest ledger has it, or nil.
func (w *World) Placement(id string) *ledger.Placement {
	return ledger.See(w.Log.Replica(), func(l *ledger.Ledger) *ledger.Placement { return l.Placement(id) })
}

// Peers is the host.Peers of all nodes.
type Peers struct{ W *World }

// Host returns the host with this ID.
func (p Peers) Host(id string) *Host {
	return p.W.Hosts[slices.IndexFunc(p.W.Hosts, func(h *Host) bool { return h.ID == id })]
}

// Alive reports whether the node is not in Down.
func (p Peers) Alive(id string) bool {
	p.W.dying.Lock()
	defer p.W.dying.Unlock()
	return !p.W.Down[id]
}

// Load returns the node's load from Loads.
func (p Peers) Load(id string) sched.Load { return p.W.Loads[id] }

// ErrUnplugged is the error of a request to a node that cannot be reached.
var ErrUnplugged = errors.New("no route to host")

// HasImage asks the host's engine.
func (p Peers) HasImage(ctx context.Context, id, ref string) bool {
	has, err := p.Host(id).Docker.HasImage(ctx, ref)
	return err == nil && has
}

// Bring makes the host bring the image.
func (p Peers) Bring(ctx context.Context, id, imageID, name string, purpose disk.Purpose) error {
	if !p.Alive(id) {
		return ErrUnplugged
	}
	if p.W.Asking != nil {
		if err := p.W.Asking(ctx, id); err != nil {
			return err
		}
	}
	done := make(chan error, 1)
	go func() { done <- p.Host(id).Images.Bring(ctx, imageID, name, purpose, nil) }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done(): // the request ends then, but the host continues
		return ctx.Err()
	}
}

// WantList checks that two lists are equal.
func WantList(t *testing.T, what string, got []string, want ...string) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Errorf("%s: got %q, want %q", what, got, want)
	}
}

// WantRefusal checks that err is a refusal with this code, and with these words in its message.
func WantRefusal(t *testing.T, err error, code ledger.Code, words string) {
	t.Helper()
	r, ok := err.(*ledger.Refusal)
	if !ok || r.Code != code || words != "" && !Contains(r.Message, words) {
		t.Errorf("got %v, want a refusal of code %s with %q", err, code, words)
	}
}

// Contains reports whether part is in s.
func Contains(s, part string) bool { return strings.Contains(s, part) }
