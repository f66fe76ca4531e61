package runner

import (
	"sync"
	"sync/atomic"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/node/create"
	"ddocker/node/gpus"
	"ddocker/node/host"
	"ddocker/node/images"
	"ddocker/node/networks"
	"ddocker/node/objects"
	"ddocker/node/ports"
)

// Runners has the runners of this host.
type Runners struct {
	*host.Host
	GPUs     *gpus.Inventory
	Images   *images.Images
	Networks *networks.Networks
	Objects  *objects.Objects
	Ports    *ports.Ports
	Creator  *create.Creator

	// limitMismatches has the placements that hold more than their containers may use, by ID. It belongs to the loop that
	// reconciles, and hadQueue, heldStopped and announced to the one that calls [Runners.FollowLedger].
	limitMismatches map[string]host.Mismatch
	hadQueue        bool
	heldStopped     bool // by the settings, when last seen
	announced       time.Time

	wasDiskFull atomic.Bool // at the last CorrectList

	saving sync.Mutex // held while the notes are written

	// mu guards the fields below, and those of each runner. The order of locks is: a turn, saving, mu, and
	// then Host.Mu or a view of the ledger.
	mu     sync.Mutex
	all    map[string]*runner // by key; nil until the notes are read
	stages map[string]stage   // of the preemptions on all hosts, by placement
	// These are about the connection of a standby: see checkConnected.
	connectionAsked, connectedSince, isolatedSince time.Time
}

// runner owns the containers of one placement.
type runner struct {
	key    string        // the ID of the placement, or of a container without one
	turn   host.Mutex    // held during a look and its action, and during a user's request
	ending host.Mutex    // held while the noted Ending is carried out
	woken  chan struct{} // has an entry when another look is due

	users   int  // its goroutine, tasks and requests
	looping bool // it has a goroutine
	memory  Memory
	seen    *ledger.Placement // when the ledger has last woken it
	stopped chan struct{}     // closed when its latest task of the kind Stopping has ended
	move    *migration
	round   *round

	last attempt // guarded by turn
}

// attempt is an action for one state of a placement.
type attempt struct {
	action    Action
	placement *ledger.Placement
	at        time.Time
}

// New returns the Runners of a host. They do nothing until they are woken.
func New(c *create.Creator) *Runners {
	return &Runners{Host: c.Host, GPUs: c.GPUs, Images: c.Images, Networks: c.Networks, Objects: c.Objects, Ports: c.Ports, Creator: c}
}

// find returns the runner with this key, and makes it if there is none. The caller must hold mu.
func (n *Runners) find(key string) *runner {
	n.loadNotes()
	if n.all[key] == nil {
		n.all[key] = &runner{key: key, turn: make(host.Mutex, 1), ending: make(host.Mutex, 1), woken: make(chan struct{}, 1)}
	}
	return n.all[key]
}

// use returns the runner with this key. The caller must call leave.
func (n *Runners) use(key string) *runner {
	n.mu.Lock()
	defer n.mu.Unlock()
	r := n.find(key)
	r.users++
	return r
}

func (n *Runners) leave(r *runner) {
	n.mu.Lock()
	defer n.mu.Unlock()
	r.users--
	n.dropIfUnused(r)
}

// dropIfUnused forgets a runner that has nothing on this host any more. The caller must hold mu.
func (n *Runners) dropIfUnused(r *runner) {
	remembers := r.memory.RepairFailed || r.memory.Notes != (Notes{}) || time.Since(r.memory.StartRepeated) < host.ReconcileEvery
	if r.users > 0 || r.move != nil || remembers {
		return
	}
	if p := n.Placement(r.key); p == nil || p.Node != n.Cfg.ID || p.IsDormant() {
		delete(n.all, r.key)
	}
}

func (n *Runners) recall(r *runner) Memory {
	n.mu.Lock()
	defer n.mu.Unlock()
	return r.memory
}

func (n *Runners) remember(r *runner, change func(*Memory)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	change(&r.memory)
}

// wake makes a runner look soon. The caller must hold mu.
func (n *Runners) wake(r *runner) {
	select {
	case r.woken <- struct{}{}:
	default:
	}
	if !r.looping && n.Go(func() { n.loop(r) }) {
		r.looping = true
		r.users++
	}
}

// tell changes the memory of a runner, and wakes it.
func (n *Runners) tell(key string, change func(*Memory)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	r := n.find(key)
	change(&r.memory)
	n.wake(r)
}

// loop is the goroutine of a runner. It ends when nothing is due, now or later.
func (n *Runners) loop(r *runner) {
	for n.Life.Err() == nil {
		select {
		case <-r.woken:
		default:
		}
		next := n.step(r)
		if next.IsZero() && n.retire(r) {
			return
		}
		if pause := time.Until(next); pause > 0 {
			timer := time.NewTimer(pause)
			select {
			case <-timer.C:
			case <-r.woken:
			case <-n.Life.Done():
			}
			timer.Stop()
		}
	}
}

// retire reports whether the goroutine of a runner may end, because nothing has woken the runner since its last look.
func (n *Runners) retire(r *runner) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(r.woken) > 0 {
		return false
	}
	r.looping = false
	r.users--
	n.dropIfUnused(r)
	return true
}

// step takes one look, and does what is due. It returns when to look again, or zero.
func (n *Runners) step(r *runner) time.Time {
	action, next := n.stepInTurn(r)
	if action == CatchUp && n.CatchUp() != nil { // without a leader this takes long, and users' requests need the turn
		return time.Now().Add(host.LookEvery)
	}
	return next
}

func (n *Runners) stepInTurn(r *runner) (action Action, next time.Time) {
	if r.turn.Acquire(n.Life) != nil {
		return Nothing, time.Time{}
	}
	defer r.turn.Release()
	l := n.look(n.Life, r)
	switch action = Next(l); action {
	case Nothing:
		return Nothing, l.NextLook()
	case CatchUp:
		return CatchUp, l.Now
	}
	// The same action for the same placement has failed, or has had no effect.
	if again := r.last.at.Add(host.LookEvery); r.last.action == action && r.last.placement.Same(l.Placement) && l.Now.Before(again) {
		return Nothing, again
	}
	n.act(r, l, action)
	r.last = attempt{action, l.Placement, time.Now()}
	return action, l.Now
}

// beside runs a task. The runner looks again when it has ended. The caller must have the turn.
func (n *Runners) beside(r *runner, kind Tasks, task func()) {
	ended := make(chan struct{})
	n.mu.Lock()
	defer n.mu.Unlock()
	r.users++
	r.memory.Tasks |= kind
	if kind == Stopping {
		r.stopped = ended
	}
	n.Go(func() {
		task()
		n.mu.Lock()
		defer n.mu.Unlock()
		r.users--
		r.memory.Tasks &^= kind
		close(ended)
		n.wake(r)
	})
}
