package gpu

import (
	"context"
	"os/exec"
	"time"

	"ddocker/internal/clock"
)

const (
	// patience is how long the child may be silent. It writes a line every two seconds, or every
	// four while the driver keeps it waiting. A longer limit would let containers be placed
	// meanwhile on GPUs whose use is unknown.
	patience    = 10 * time.Second
	grace       = 5 * time.Second // how long a killed child may take to end
	firstRetry  = time.Second
	lastRetry   = time.Minute
	absentRetry = time.Hour // GPUs are rarely added to a running host
)

// Config configures a [Reader]. All fields are optional.
type Config struct {
	// Command returns a process that runs [Child] on its standard output. It is called for each
	// start, and must not set the outputs itself. The default is this binary with the single
	// argument "nvml-child".
	Command func() *exec.Cmd
	// Drained reports whether the host takes no new containers. While that is so and no process
	// uses a GPU, the reader does not keep the driver open. The default is never.
	Drained func() bool
	// Dir has a file for each GPU that waits for a reset. It is made when needed. Without it, a new Reader
	// knows of no Xid.
	Dir string
}

// Reader reads the GPUs through a child process. It is a [Source], and safe for concurrent use.
type Reader struct {
	command  func() *exec.Cmd
	patience time.Duration
	retry    time.Duration
	changed  func() // called after each change of the state
	drained  func() bool

	unused bool // no process used a GPU at the last reading; used only in Run
	last   lastState
	resets resets // used only in Run
}

// New returns a reader. The GPUs are unknown until [Reader.Run] has read them.
func New(cfg Config) *Reader {
	r := &Reader{
		command:  cfg.Command,
		patience: patience,
		retry:    firstRetry,
		changed:  func() {},
		drained:  cfg.Drained,
		resets:   resets{dir: cfg.Dir, boot: bootID(), byUUID: map[string]*reset{}},
	}
	if r.drained == nil {
		r.drained = func() bool { return false }
	}
	if r.command == nil {
		r.command = self
	}
	r.last.set(State{Reason: NotRead, Fault: FaultNotRead})
	return r
}

// self returns this binary as the child process. /proc/self/exe is right even after an upgrade has
// replaced the file.
func self() *exec.Cmd {
	return &exec.Cmd{Path: "/proc/self/exe", Args: []string{"ddocker", "nvml-child"}}
}

// State returns the result of the latest reading. The GPUs are unknown if the child has failed
// since.
func (r *Reader) State() State { return r.last.get() }

// Run keeps the child running until ctx ends, and then returns nil. It starts a new child when one
// has died, was silent for ten seconds or has met a call that hangs: after a second at first, and
// after up to a minute if children keep failing. If the child has found no NVIDIA GPU, the next one
// starts after an hour.
//
// Run waits for the end of the child. At the end of ctx it waits at most five seconds, as a hung
// driver can keep a killed child from ending. No other child is started before that child is gone.
//
// There is no child either while the host is drained and no process uses a GPU. While any process
// has the driver open, the driver cannot be unloaded and a GPU cannot be reset.
func (r *Reader) Run(ctx context.Context) error {
	wait := pace{first: r.retry}
	for ctx.Err() == nil {
		if r.leaveDriverAlone() {
			r.set(State{Reason: LeftAlone, Fault: FaultLeftAlone})
			clock.Sleep(ctx, r.retry)
			continue
		}
		r.unused = false
		started := time.Now()
		went := r.session(ctx)
		if went == worked && time.Since(started) < lastRetry {
			went = failed // the same problem may end each child after some readings
		}
		clock.Sleep(ctx, wait.after(went))
	}
	return nil
}

// leaveDriverAlone reports whether the reader must not keep the driver open.
func (r *Reader) leaveDriverAlone() bool { return r.unused && r.drained() }

// pace determines the pauses between children.
type pace struct {
	first time.Duration // the pause after a child that worked
	last  time.Duration // the previous pause; 0 before the first
}

// after returns how long to wait after a child that ended like this. The pause doubles with each
// failure in a row.
func (p *pace) after(went outcome) time.Duration {
	switch {
	case went == absent:
		return absentRetry
	case went == worked || p.last == 0:
		p.last = p.first
	default:
		p.last = min(2*p.last, lastRetry)
	}
	return p.last
}

func (r *Reader) set(s State) {
	r.last.set(s)
	r.changed()
}

func (r *Reader) lose(reason string) { r.set(State{Reason: reason}) }
