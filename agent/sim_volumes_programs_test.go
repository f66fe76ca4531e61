package agent

import (
	"context"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
	"ddocker/machine/engine/enginetest"
)

// depot is what a simulation of volumes knows. It shares the tools of the moves, whose lock guards its fields.
type depot struct {
	*caravan
	stashes []*stash
	lodgers []*lodger
	hidden  map[*simHost]bool // see hideDisk
}

// stash is a named volume, as its owner sees it. Its name is used once.
type stash struct {
	name, owner string
	// lines are the volumes that engines have had for it: the first one, and one more after a restore.
	lines []*lineage
	// saved are its acknowledged backups, oldest first.
	saved []savedPoint
	restoreState
	// copied are the records of a cp that may have reached any of the lines.
	copied   []string
	removals []*span // also prunes; without those that were refused
}

// lineage is a volume by its name on the engines.
type lineage struct {
	name string
	// files has what must be in it, by name. An empty text stands for a file that must be gone.
	files map[string]string
	// carried says that the move of a container has made a second directory, and has not removed one of the two yet.
	carried bool
	read    time.Duration // when a container has last started with it
}

// lodger is a container. Its name is used once.
type lodger struct {
	name, owner string
	stashes     []*stash
	names       []string // by which it mounts them
	terms
	made            time.Duration // when its create was acknowledged, or never
	visits          []*visit
	stops, removals []*span
	outside         int // starts by a host's own engine that are under way
}

// terms are what a lodger is made with.
type terms struct {
	Size          lodgerSize
	Host          string
	Waits, Always bool
	Job, Spare    bool
	Fails         int // so many runs of a job fail, and it has as many retries
	After         *lodger
}

// lodgerSize says what a container needs. A host has space for one container with a GPU, and one with much memory.
type lodgerSize uint8

const (
	sizeUnlimited lodgerSize = iota
	sizeGPU
	sizeMemory
	sizeHost // both
)

// visit is a run of a lodger.
type visit struct {
	span
	host *simHost
	id   string
	// byEngine says that the cluster had no part in its start, own that its program has ended it, and fell that its machine has.
	byEngine, own, fell bool
	code                int
	// mounts are open from the start on, so that writes follow a directory that is renamed.
	mounts  []*mounted
	working bool
}

// mounted is a volume in a run.
type mounted struct {
	*stash
	line  *lineage
	root  *os.Root
	spare string // a file that the next write deletes
	// isByName is false if the container was created with a name such as NAME-on-HOST.
	isByName bool
}

// mountPoints are where a container has its volumes.
func mountPoints() []string { return []string{inVolume, "/more"} }

var (
	stashName  = regexp.MustCompile(`vol[0-9]+`)
	lodgerName = regexp.MustCompile(`box[0-9]+`)
)

func newDepot(s *simulation) *depot {
	s.caravan = &caravan{simulation: s, book: ledger.New(), rng: rand.New(rand.NewPCG(s.plan.Seed, 17)), reboots: map[*simHost]time.Duration{}}
	s.depot = &depot{caravan: s.caravan, hidden: map[*simHost]bool{}}
	s.admitUsers(simUsers()...)
	s.onStep = s.depot.meetStep
	return s.depot
}

// findStash returns the stash of a volume with any of its names, or nil. The caller must hold the lock.
func (d *depot) findStash(name string) *stash {
	if at := slices.IndexFunc(d.stashes, func(v *stash) bool { return v.name == stashName.FindString(name) }); at >= 0 {
		return d.stashes[at]
	}
	return nil
}

// findLodger is findStash for a container.
func (d *depot) findLodger(name string) *lodger {
	if at := slices.IndexFunc(d.lodgers, func(l *lodger) bool { return l.name == lodgerName.FindString(name) }); at >= 0 {
		return d.lodgers[at]
	}
	return nil
}

// lastVisit returns its latest run, or nil.
func (l *lodger) lastVisit() *visit {
	if len(l.visits) == 0 {
		return nil
	}
	return l.visits[len(l.visits)-1]
}

func (l *lodger) runs() bool {
	return slices.ContainsFunc(l.visits, func(r *visit) bool { return r.isOpen() })
}

// equip gives a machine its GPUs, and its containers their programs.
func (d *depot) equip(m *simHost, devices int) {
	m.plug(gpuUUIDs(m.member, devices)...)
	m.twin.Watch(func(e enginetest.Transition) {
		d.change(func() {
			switch l := d.findLodger(e.Name); {
			case l == nil:
			case e.Running:
				d.note(-3, "%s (%.12s) starts on %s", e.Name, e.ID, m.name)
				run := &visit{span: span{d.now(), never}, host: m, id: e.ID, byEngine: l.outside > 0 || d.reboots[m] == d.now(), working: true}
				l.visits = append(l.visits, run)
				go d.startProgram(l, run)
			default:
				d.note(-3, "%s (%.12s) ends on %s with %d", e.Name, e.ID, m.name, e.Code)
				run := l.visits[slices.IndexFunc(l.visits, func(r *visit) bool { return r.isOpen() && r.id == e.ID })]
				run.to, run.code, run.fell = d.now(), e.Code, d.reboots[m] == d.now()
				for _, at := range run.mounts {
					at.root.Close()
				}
			}
		})
	})
}

// startProgram opens the volumes of a run that begins, judges them, and runs its program.
func (d *depot) startProgram(l *lodger, run *visit) {
	for hidden := true; hidden; time.Sleep(time.Nanosecond) {
		d.change(func() { hidden = d.hidden[run.host] })
	}
	has, err := run.host.disks.Directories(context.Background(), run.id, mountPoints()[:len(l.stashes)])
	if err != nil {
		return // it was removed at once
	}
	d.change(func() {
		for i := 0; i < len(l.stashes) && run.isOpen(); i++ {
			dir := has.Volumes[mountPoints()[i]]
			at := &mounted{stash: l.stashes[i], line: d.findLineage(l.stashes[i], filepath.Base(filepath.Dir(dir)))}
			at.isByName = l.names[i] == at.name
			if d.judgeStart(l, run, at, dir) {
				at.root = must(os.OpenRoot(dir))
				run.mounts = append(run.mounts, at)
			}
		}
	})
	d.judgeWriters()
	d.runProgram(l, run)
}

// runProgram writes until the run has ended or the users have gone. A job ends by itself, and one that is spare only then.
func (d *depot) runProgram(l *lodger, run *visit) {
	for goesOn := true; goesOn; {
		var pause time.Duration
		d.write(run, d.drawWrites)
		d.change(func() {
			pause = between(d.rng, 0.02, 0.4)
			goesOn = run.isOpen() && d.busy && (!l.Job || l.Spare)
			run.working = goesOn
		})
		time.Sleep(pause)
	}
	code, exits := 0, false
	d.change(func() {
		exits = l.Job && run.isOpen()
		if run.own = exits; len(l.visits) <= l.Fails {
			code = 1
		}
	})
	if exits {
		run.host.twin.Exit(run.id, code)
	}
}

// resumePrograms makes the programs write again that have started before the users came.
func (d *depot) resumePrograms() {
	d.change(func() {
		for _, l := range d.lodgers {
			if run := l.lastVisit(); run != nil && run.isOpen() && !run.working {
				run.working = true
				go d.runProgram(l, run)
			}
		}
	})
}

// hurryPrograms makes all programs change a file again and again, so that a copy never finds it as it was, until stop is called.
func (d *depot) hurryPrograms() (stop func()) {
	ctx, stop := context.WithCancel(context.Background())
	go func() {
		for clock.Sleep(ctx, 15*time.Millisecond) {
			var runs []*visit
			d.change(func() {
				for _, l := range d.lodgers {
					runs = append(runs, l.visits...)
				}
			})
			for _, run := range runs {
				d.write(run, func(*mounted) map[string]string { return map[string]string{"latest": d.nextName(recordPrefix)} })
			}
		}
	}()
	return stop
}

// recordPrefix begins the names of the files that never change.
const recordPrefix = "record"

// drawWrites returns a new record, a change of a file that keeps its size, and a file that comes or goes. The caller must hold the lock.
func (d *depot) drawWrites(at *mounted) map[string]string {
	record := d.nextName(recordPrefix)
	files := map[string]string{record: record, "latest": record}
	if at.spare == "" {
		at.spare = d.nextName("spare")
		files[at.spare] = record
	} else {
		files[at.spare], at.spare = "", ""
	}
	return files
}

// write makes a program write to each of its volumes, unless it has ended or is frozen.
func (d *depot) write(run *visit, draw func(*mounted) map[string]string) {
	if run.host.twin.IsFrozen(run.id) {
		return
	}
	d.change(func() {
		for i := 0; i < len(run.mounts) && run.isOpen(); i++ {
			at := run.mounts[i]
			for name, text := range draw(at) {
				var err error
				if at.line.files[name] = text; text == "" {
					err = at.root.Remove(name)
				} else {
					err = at.root.WriteFile(name, []byte(text), 0o644)
				}
				if err != nil {
					d.wrong("a program on %s cannot write to %s: %v", run.host.name, at.line.name, err)
				}
			}
		}
	})
}
