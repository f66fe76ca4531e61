package networks

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"reflect"
	"sync"
	"sync/atomic"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
	"ddocker/internal/durable"
	"ddocker/machine/engine"
	"ddocker/node/host"
)

// Networks is this host's part in the networks that spread. With no Mesh in its host's configuration it does nothing.
type Networks struct {
	*host.Host

	syncing host.Mutex // guards the fields below
	stored  *stored    // nil until the file was read
	unsaved bool
	applied time.Time // when the devices were last compared with it
	// meshFault and namesFault are the errors of the last tries to make devices and names agree with it.
	meshFault, namesFault error

	current atomic.Pointer[plan] // the stored plan, for readers
	stale   atomic.Bool          // the engine may have recreated its bridges
	wake    chan struct{}
	resync  chan struct{}
	// portsChanged wakes [Networks.Isolate].
	portsChanged chan struct{}
	bridgeStale  atomic.Bool // the engine may have another default bridge
	// attachmentsStale says that the engine may have other attachments than the stored ones.
	attachmentsStale atomic.Bool

	mu       sync.Mutex           // guards the fields below
	awake    map[string]bool      // containers that were started and have not ended, although they may rest
	idle     map[string]time.Time // see muteEnded
	engine   engine.Capacity      // see NoteEngine
	exposure string               // see Exposure
}

// stored is the plan on disk. A replica that starts without a quorum may be older than it.
type stored struct {
	Node  string `json:"node"`
	Index uint64 `json:"index"` // of the ledger from which it was made
	// Attached is what the engine has last said about the networks of its containers, by ID.
	Attached map[string]engine.Attachments `json:"attached,omitempty"`
	plan
}

// New returns a Networks that does nothing in the background until [Networks.Run] is called.
func New(h *host.Host) *Networks {
	n := &Networks{Host: h, syncing: make(host.Mutex, 1), wake: make(chan struct{}, 1), awake: map[string]bool{}, idle: map[string]time.Time{}}
	n.resync, n.portsChanged = make(chan struct{}, 1), make(chan struct{}, 1)
	n.attachmentsStale.Store(true)
	n.current.Store(&plan{})
	return n
}

const (
	// syncPause is the shortest pause between two looks at the ledger. After a slow look it is syncShare times
	// as long as the look took, but at most a second.
	syncPause = 50 * time.Millisecond
	syncShare = 20
	// applyTimeout limits one change of devices and names.
	applyTimeout = time.Minute
)

// Run follows the ledger until ctx ends. The devices stay then, so that packets go on flowing.
func (n *Networks) Run(ctx context.Context) {
	if n.Cfg.Mesh == nil {
		return
	}
	var muting sync.WaitGroup
	defer muting.Wait()
	muting.Go(func() { n.muteLoop(ctx) })
	for reported := ""; ; {
		changed, began, next := n.Cfg.Changed(), time.Now(), host.ReconcileEvery
		err := n.Sync(ctx)
		if err != nil {
			next = host.RetryEvery
		}
		if text := fmt.Sprint(err); text != reported && ctx.Err() == nil {
			if reported = text; err != nil {
				n.Log.Warn("multi-host networks are not set up correctly on this host", "err", err)
			}
		}
		if ledger.See(n.Cfg.Log, n.lacksSurvey) {
			n.Kick()
		}
		if !clock.Sleep(ctx, min(max(syncPause, syncShare*time.Since(began)), time.Second)) {
			return
		}
		again := time.NewTimer(next)
		select {
		case <-changed:
		case <-n.resync:
		case <-again.C:
		case <-ctx.Done():
		}
		again.Stop()
	}
}

// Sync makes the devices and names agree with this replica of the ledger, or with the stored plan if that is newer.
func (n *Networks) Sync(ctx context.Context) error {
	if n.Cfg.Mesh == nil {
		return nil
	}
	if err := n.syncing.Acquire(ctx); err != nil {
		return err
	}
	defer n.syncing.Release()
	if n.stored == nil {
		n.stored = n.load()
		n.current.Store(&n.stored.plan)
	}
	n.mu.Lock()
	awake := maps.Clone(n.awake)
	n.mu.Unlock()
	next := n.stored
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		if l.Index() >= next.Index && l.Node(n.Cfg.ID) != nil {
			next = &stored{Node: n.Cfg.ID, Index: l.Index(), plan: makePlan(l, n.Cfg.ID, awake)}
		}
	})
	var engineFault error
	if len(next.Names.Clients) == 0 {
		n.attachmentsStale.Store(true) // a plan without clients is stored without them
	} else if next != n.stored {
		next.Attached, engineFault = n.readAttachments(n.stored.Attached)
		followEngine(&next.Names, next.Attached)
		n.stored.Attached = next.Attached // also if the plan stays the same
	}
	was := n.stored.plan
	due := n.stale.Swap(false) || time.Since(n.applied) >= host.ReconcileEvery
	newMesh, newNames := !reflect.DeepEqual(was.Mesh, next.Mesh), !reflect.DeepEqual(was.Names, next.Names)
	if newMesh || newNames {
		n.stored, n.unsaved = next, true
		n.current.Store(&next.plan)
		n.lookForEnded()
	}
	if n.unsaved && (newMesh || newNames || due) {
		err := n.save(n.stored)
		if n.unsaved = err != nil; n.unsaved { // a full disk must not stop the networks
			n.Log.Warn("cannot save the plan of multi-host networks", "err", err)
		}
	}
	// A client that gives up must not leave the work half done for all others.
	work, cancel := context.WithTimeout(n.Life, applyTimeout)
	defer cancel()
	if newNames || due || n.namesFault != nil {
		n.namesFault = n.Cfg.Names.Set(work, next.Names)
	}
	if newMesh || due || n.meshFault != nil {
		n.meshFault, n.applied = n.Cfg.Mesh.Apply(work, next.Mesh), time.Now()
	}
	if n.meshFault != nil {
		return errors.Join(fmt.Errorf("%w: %w", errDevices, n.meshFault), n.namesFault)
	}
	return errors.Join(n.namesFault, engineFault)
}

var errDevices = errors.New("set up the devices")

// load returns the plan on disk, or an empty one.
func (n *Networks) load() *stored {
	var s stored
	text, err := os.ReadFile(n.Cfg.NetworksFile)
	if err == nil {
		err = json.Unmarshal(text, &s)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		n.Log.Warn("cannot read the saved plan of multi-host networks; using the cluster's", "err", err)
	}
	if err != nil || s.Node != n.Cfg.ID {
		return &stored{}
	}
	return &s
}

// save writes a plan to disk. An empty one is written, too: it is newer than a replica that still has networks.
func (n *Networks) save(s *stored) error {
	text, err := json.Marshal(s)
	if err != nil {
		return err
	}
	return durable.Write(n.Cfg.NetworksFile, text)
}

// Notice handles an event of the engine. It does not block.
func (n *Networks) Notice(e engine.Event) {
	switch e.Action {
	case "create", "destroy", "rename", "connect", "disconnect":
		n.lookAtAttachments()
	}
	if n.Cfg.Mesh == nil || e.Kind != "container" || e.Action != "start" && e.Action != "die" && e.Action != "destroy" {
		return
	}
	served := n.current.Load().serves(e.ID)
	n.mu.Lock()
	if delete(n.awake, e.ID); served && e.Action == "start" {
		n.awake[e.ID] = true
	}
	if served && e.Action == "die" {
		n.idle[e.ID] = time.Now()
	}
	n.mu.Unlock()
	if served {
		n.lookForEnded()
		n.Go(func() { n.Cfg.Names.Notice(n.Life, e.ID) })
	}
}

// NoticeGap looks at devices and clients again, because events of the engine may have been missed. It does not block.
func (n *Networks) NoticeGap() {
	n.bridgeStale.Store(true)
	n.lookAtPorts()
	n.lookAtAttachments()
	if n.Cfg.Mesh == nil || len(n.current.Load().Mesh.Networks) == 0 {
		return
	}
	n.stale.Store(true)
	n.lookForEnded()
	n.Go(func() {
		n.Sync(n.Life) // Run repeats it after a failure, and reports that
		n.Cfg.Names.Notice(n.Life, "")
	})
}
