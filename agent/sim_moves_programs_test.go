package agent

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine/enginetest"
)

// caravan is what a simulation of moves knows: what users have asked, what programs have written, and what engines have seen.
type caravan struct {
	*simulation
	book *ledger.Ledger // repeats the log, for the summary

	lock       sync.Mutex // guards all below, and what it refers to; engines take it with their own lock held
	rng        *rand.Rand
	busy       bool       // users act, and programs write all the time
	abandoned  []*simHost // the machines that have lost their agent's disk in this schedule
	travellers []*traveller
	names      int // that were given, to containers and files
	orders     []*order
	pruned     bool // volumes may have been pruned
	ambushes   []*ambush
	outages    []outage
	meddling   int                        // requests of mishaps that are under way
	reboots    map[*simHost]time.Duration // the last one
}

// traveller is a container. Its name is used once.
type traveller struct {
	name, owner string
	kit
	id     string // its first one
	memory int64  // its limit when the schedule began
	// resized says that it may have been recreated on its host, which mounts an anonymous volume by its name.
	resized bool

	host  *simHost // where it was last seen
	trips []*trip
	// files has what must be in it, by path. An empty text stands for a file that must be gone.
	// Saved has those that its backup must have.
	files, saved map[string]string
	// A stop or a start that was refused is not listed. Prunes are also the removals without force.
	stops, starts, removals, prunes []*span
	halts                           []*span // the stops that must last
	requests                        []*moveRequest
}

// kit is what a container is made with.
type kit struct {
	Job, Always, Port, Network, GPU, Rests, Backup bool
	Volume                                         volumeKind
}

// volumeKind says which volume a container has.
type volumeKind uint8

const (
	volumeNone volumeKind = iota
	volumeNamed
	volumeAnonymous
)

// The directories in which files are written.
const (
	inLayer  = "/work"
	inVolume = "/data"
)

// trip is a run of a container.
type trip struct {
	span
	host  *simHost
	id    string
	dirs  map[string]string // on the host, by their paths in the container
	spare string            // a file that it deletes at its end
	// writes says that its program is at work, and own that it has ended by itself or with its machine.
	writes, own bool
}

// moveRequest is a request to move a container.
type moveRequest struct {
	to string // the host, or "" for any
	// id is that of the move, if the request was acknowledged.
	id     uint64
	memory int64 // the new size, or 0
	// relocates says that the container moves only while it waits, and restores that its copy takes its place.
	relocates, restores bool
	// The owner was told that the move is done, or that it was refused, cancelled or has failed. Seen says that the container
	// has appeared on its target since.
	done, failed, seen bool
}

// order is a drain that moves the containers of a host. Those that run must not be stopped before due.
type order struct {
	host *simHost
	due  time.Duration
}

func newCaravan(s *simulation) *caravan {
	s.caravan = &caravan{simulation: s, book: ledger.New(), rng: rand.New(rand.NewPCG(s.plan.Seed, 12)), reboots: map[*simHost]time.Duration{}}
	s.admitUsers(simUsers()...)
	s.onStep = s.caravan.meetStep
	return s.caravan
}

func (c *caravan) now() time.Duration { return time.Since(c.history.began) }

// change calls do with the lock held.
func (c *caravan) change(do func()) {
	c.lock.Lock()
	defer c.lock.Unlock()
	do()
}

// travellerName is a part of every name that the containers of a traveller get.
var travellerName = regexp.MustCompile(`box[0-9]+`)

// find returns the traveller that has a container of this name, or nil. The caller must hold the lock.
func (c *caravan) find(name string) *traveller {
	name = travellerName.FindString(name)
	if at := slices.IndexFunc(c.travellers, func(t *traveller) bool { return t.name == name }); at >= 0 {
		return c.travellers[at]
	}
	return nil
}

// running returns the present run of one of its containers, or nil.
func (t *traveller) running(id string) *trip {
	if at := slices.IndexFunc(t.trips, func(r *trip) bool { return r.isOpen() && r.id == id }); at >= 0 {
		return t.trips[at]
	}
	return nil
}

// dirs returns the directories in which its files are.
func (t *traveller) dirs() []string {
	if t.Volume == volumeNone {
		return []string{inLayer}
	}
	return []string{inLayer, inVolume}
}

// equip gives a machine its GPUs, and its containers their programs.
func (c *caravan) equip(m *simHost, devices int) {
	m.plug(gpuUUIDs(m.member, devices)...)
	m.twin.Watch(func(e enginetest.Transition) {
		c.change(func() {
			switch t := c.find(e.Name); {
			case t == nil:
			case e.Running:
				c.note(-3, "%s (%.12s) starts on %s", e.Name, e.ID, m.name)
				run := &trip{span: span{c.now(), never}, host: m, id: e.ID}
				c.judgeStart(t, run)
				t.trips = append(t.trips, run)
				run.writes = true
				go c.runProgram(t, run)
			default:
				c.note(-3, "%s (%.12s) ends on %s with %d", e.Name, e.ID, m.name, e.Code)
				run := t.running(e.ID)
				run.to, run.own = c.now(), run.own || c.reboots[m] == c.now()
			}
		})
	})
	m.twin.HandleTerm(func(e enginetest.Term) {
		c.change(func() {
			linger, t := time.Duration(0), c.find(e.Name)
			var run *trip
			if t != nil {
				c.note(-3, "%s gets SIGTERM on %s", e.Name, m.name)
				linger, run = oneOf(c.rng, time.Millisecond, between(c.rng, 0.01, 0.3)), t.running(e.ID)
				c.judgeSignal(t, run)
			}
			time.AfterFunc(linger, func() {
				due := run == nil
				c.change(func() { due = due || c.writeLast(t, run) })
				if due {
					m.twin.Exit(e.ID, 143)
				}
			})
		})
	})
}

// runProgram writes files until the run has ended or the users have gone. Then it waits for its signal. Now and then it ends by
// itself.
func (c *caravan) runProgram(t *traveller, run *trip) {
	has, err := run.host.disks.Directories(context.Background(), run.id, t.dirs()[1:])
	if err != nil {
		return // it was removed at once
	}
	c.change(func() {
		run.dirs = map[string]string{inLayer: filepath.Join(has.Layer, inLayer), inVolume: has.Volumes[inVolume]}
	})
	for goesOn := true; goesOn; {
		var pause time.Duration
		ends := false
		c.change(func() {
			if goesOn = run.isOpen() && c.busy; run.isOpen() {
				c.writeSome(t, run, oneOf(c.rng, t.dirs()...))
			}
			run.writes = goesOn
			if pause = between(c.rng, 0.02, 0.6); goesOn && c.rng.IntN(100) == 0 {
				ends, run.own = true, true
			}
		})
		if ends {
			run.host.twin.Exit(run.id, 0)
		} else if goesOn {
			time.Sleep(pause)
		}
	}
}

// resumePrograms makes the programs write again that run since an earlier schedule.
func (c *caravan) resumePrograms() {
	c.change(func() {
		for _, t := range c.travellers {
			for _, run := range t.trips {
				if run.isOpen() && !run.writes {
					run.writes = true
					go c.runProgram(t, run)
				}
			}
		}
	})
}

// nextName returns a name that has not been used. The caller must hold the lock.
func (c *caravan) nextName(prefix string) string {
	c.names++
	return fmt.Sprintf("%s%05d", prefix, c.names)
}

// writeSome makes a program write a new file, and change another one without changing its size. With a backup that
// change is not recorded, because two containers may each have their own past. The caller must hold the lock.
func (c *caravan) writeSome(t *traveller, run *trip, dir string) {
	name := c.nextName("file")
	c.writeFile(t, run, dir+"/"+name, name)
	if c.writeFile(t, run, dir+"/latest", name); t.Backup {
		delete(t.files, dir+"/latest")
	}
	if run.spare == "" && !t.Backup {
		run.spare = dir + "/" + name
	}
}

// writeLast makes a program do what it does at SIGTERM, and reports whether it still runs. The caller must hold the lock.
func (c *caravan) writeLast(t *traveller, run *trip) bool {
	if run.isOpen() && run.dirs != nil {
		for _, dir := range t.dirs() {
			c.writeSome(t, run, dir)
		}
		if run.spare != "" {
			c.writeFile(t, run, run.spare, "")
		}
	}
	return run.isOpen()
}

// writeFile writes a file of a running container, or deletes it if the text is empty. The caller must hold the lock.
func (c *caravan) writeFile(t *traveller, run *trip, path, text string) {
	dir := run.dirs[filepath.Dir(path)]
	err := os.MkdirAll(dir, 0o755)
	if file := filepath.Join(dir, filepath.Base(path)); text == "" {
		err = os.RemoveAll(file)
	} else if err == nil {
		err = os.WriteFile(file, []byte(text), 0o644)
	}
	if t.files[path] = text; err != nil {
		c.wrong("%s cannot write %s: %v", t.name, strings.TrimPrefix(path, "/"), err)
	}
}
