package probe

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/moby/sys/mountinfo"

	"ddocker/consensus/ledger"
	"ddocker/doctor"
	"ddocker/machine/engine"
	"ddocker/machine/engine/survey"
)

// Machine looks at the machine on which the program runs, one look at a time.
type Machine struct {
	Engine   *engine.Engine
	Contents *survey.Contents
	DataDir  string     // the agent's
	Address  netip.Addr // likewise; may be zero
	Since    time.Time  // from when on Notice gets the engine's events
	// NetworkTypes are the types of network file systems, and Describe returns one as the ledger has it.
	NetworkTypes []string
	Describe     func(*mountinfo.Info) ledger.Mount

	running sync.Map // the keys name the calls of within that have not returned
	kills   kills
}

const (
	// lookTime limits a look, stepTime a step in it whose silence is a fact of its own.
	lookTime = 5 * time.Second
	stepTime = 3 * time.Second
)

// A part gathers some facts, and returns a function that stores them. So a part that was left behind
// changes nothing. It may return both that function and an error.
type part func(context.Context) (func(*doctor.Facts), error)

// Gather adds the machine's facts to f, which has those of the agent already. Elsewhere are the paths
// of other hosts' network directories. It returns within five seconds.
func (m *Machine) Gather(ctx context.Context, f *doctor.Facts, elsewhere []string) {
	ctx, cancel := context.WithTimeout(ctx, lookTime)
	defer cancel()
	f.WithoutRoot = os.Geteuid() != 0
	parts := map[string]part{ // by the check that needs them
		"cards": gpuFiles(f.GPUs, slices.Clone(f.Leaks)), "driver-updates": selfUpdating(f.GPUs.Driver), "disk": m.disks(f),
		"mounts": m.mounts(elsewhere), "user-ids": users, "mtu": m.network, "versions": replaced, "toolkit": platform(f.GPUs.GPUs),
	}
	if m.Address.IsValid() { // without an agent there are no relays
		parts["relay-ports"], parts["relay-rules"] = zonePorts, forwardTables
	}
	if !f.EngineSilent {
		parts["engine"], parts["memory"], parts["card-access"] = m.engineSettings, m.killed, m.denied(f.GPUs.GPUs)
	}
	f.Unread, f.Snap = map[string]string{}, isSnap()
	failed := map[string]error{}
	var all sync.WaitGroup
	var storing sync.Mutex
	for check, gather := range parts {
		all.Go(func() {
			store, err := within(ctx, &m.running, check, gather)
			storing.Lock()
			defer storing.Unlock()
			if store != nil {
				store(f)
			}
			if check == "engine" && isLate(err) {
				f.EngineStalls = true
			}
			failed[check] = err
		})
	}
	all.Wait()
	for check, err := range failed {
		explained := f.EngineStalls && isLate(err) && slices.Contains([]string{"engine", "disk", "memory", "card-access"}, check)
		if err != nil && !explained {
			f.Unread[check] = err.Error()
		}
	}
}

var errHangs = errors.New("no answer in time")

// isLate reports whether a part has failed for lack of time.
func isLate(err error) bool {
	return errors.Is(err, errHangs) || errors.Is(err, context.DeadlineExceeded)
}

// within returns the results of do, or errHangs if ctx ends first or an earlier call with this key has
// not returned yet.
func within[T any](ctx context.Context, running *sync.Map, key string, do func(context.Context) (T, error)) (none T, _ error) {
	if _, hangs := running.LoadOrStore(key, true); hangs {
		return none, errHangs
	}
	var value T
	done := make(chan error, 1)
	go func() {
		var err error
		value, err = do(ctx)
		running.Delete(key)
		done <- err
	}()
	select {
	case err := <-done:
		return value, err
	case <-ctx.Done():
		return none, errHangs
	}
}

// output runs a program and returns what it prints. If none is not 0, it is the exit code by which the
// program says that it has not found everything, which is no error.
func output(ctx context.Context, none int, name string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Env = append(os.Environ(), "LC_ALL=C")
	out, err := cmd.Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		if exit.ExitCode() == none {
			return string(out), nil
		}
		return "", fmt.Errorf("%s: %w: %s", name, err, strings.TrimSpace(string(exit.Stderr)))
	}
	return string(out), err
}

// text returns the content of a file without the space around it, or "" if it cannot be read.
func text(file string) string {
	content, _ := os.ReadFile(file)
	return strings.TrimSpace(string(content))
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// self is this program, even after an upgrade has replaced its file.
const self = "/proc/self/exe"

func replaced(context.Context) (func(*doctor.Facts), error) {
	file, err := os.Readlink(self)
	return func(f *doctor.Facts) { f.Replaced = strings.HasSuffix(file, " (deleted)") }, err
}
