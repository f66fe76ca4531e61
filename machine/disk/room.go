package disk

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/docker/go-units"

	"ddocker/protocol"
)

// Room hands out the space on one host's disks to all that ddocker writes there. When a disk is short, Room evicts spare copies,
// and deletes nothing else. It is safe for concurrent use.
type Room struct {
	monitor  *Monitor
	rule     func() Rule
	stores   []Store
	evicting chan struct{} // has an entry while a plan is made and carried out

	mu      sync.Mutex // guards claimed, and what each claim holds
	claimed amounts
}

// amounts has space by device.
type amounts map[uint64]Mark

// NewRoom returns the room on a monitor's disks. Rule returns the current rule.
func NewRoom(monitor *Monitor, rule func() Rule) *Room {
	return &Room{monitor: monitor, rule: rule, evicting: make(chan struct{}, 1), claimed: amounts{}}
}

// DataDir returns the engine's data directory, or "" for a remote engine. If the engine does not answer, its last directory counts.
func (r *Room) DataDir(ctx context.Context) (string, error) {
	err := r.monitor.Locate(ctx)
	if dirs := *r.monitor.dirs.Load(); len(dirs) > 0 {
		return dirs[0].Path, nil
	}
	return "", err
}

// ImageDirs returns one directory on each disk that has images and can be measured.
func (r *Room) ImageDirs(ctx context.Context) (dirs []string) {
	_ = r.monitor.Locate(ctx) // if the engine does not answer, its last directories count
	for _, d := range r.monitor.Read() {
		if d.HasImages {
			dirs = append(dirs, d.Path)
		}
	}
	return dirs
}

// Need is an amount that will be written to the disk of an existing directory.
type Need struct {
	Dir  string
	Size Mark
}

// Request asks for space. Needs on the same disk add up.
type Request struct {
	Purpose Purpose
	Needs   []Need
	// Keep is the ID of a copy that the work builds on, and that must not be evicted for it. It may be empty.
	Keep string
}

// Lack is the error for a request that does not fit. Hosts send it to each other.
type Lack struct {
	Shortage           protocol.DiskShortage
	Need, Free, Usable int64 // bytes
	UsableFiles        int64 `json:",omitempty"`
}

// Error is worded to follow the name of the host.
func (l *Lack) Error() string {
	size := func(bytes int64) string { return units.HumanSize(float64(bytes)) }
	switch {
	case l.Shortage == protocol.ShortOfInodes:
		return fmt.Sprintf("its disk has inodes for only %d more files", l.UsableFiles)
	case l.Usable == 0:
		return fmt.Sprintf("the last %s are reserved for Docker", size(l.Free))
	}
	return fmt.Sprintf("the files need %s, and only %s can be used", size(l.Need), size(l.Usable))
}

// Check returns the error that [Room.Reserve] would return. It evicts nothing, and holds no space.
func (r *Room) Check(ctx context.Context, request Request) error {
	short, err := r.attempt(request, r.findShortNow)
	mayEvict := len(short) > 0 && request.Purpose.mayEvict()
	if mayEvict && suffice(r.listSpares(ctx, r.stores, short, request.Keep), short.missing()) {
		return nil
	}
	return err
}

// CheckFree is like [Room.Check], but does not count spare copies as free.
func (r *Room) CheckFree(request Request) error {
	_, err := r.attempt(request, r.findShortNow)
	return err
}

// Reserve returns a claim that the caller must release, or a [*Lack]. If the purpose allows it, Reserve evicts spare copies, but
// only if that makes the request fit. The caller must hold no lock for which a [Store] would wait.
func (r *Room) Reserve(ctx context.Context, request Request) (*Claim, error) {
	c := r.Claim(request.Purpose)
	if err := c.grow(ctx, request); err != nil {
		return nil, err
	}
	return c, nil
}

// demand is what a request wants of one disk, and what the disk has.
type demand struct {
	dir          string
	space        Space
	need, usable Mark
}

func (d demand) missing() Mark {
	missing := d.need.minus(d.usable).atLeast(Mark{})
	if d.need.Bytes == 0 && d.need.Files > 0 { // an image claims its inodes while its claimed bytes fill the disk
		missing.Bytes = 0
	}
	return missing
}

// measure returns a demand for each disk of a request, without regard to claims.
func (r *Room) measure(request Request) (demands []demand, err error) {
	rule := r.rule()
	for _, need := range request.Needs {
		space, err := r.monitor.source.Space(need.Dir)
		if err != nil {
			return nil, err
		}

		if at := slices.IndexFunc(demands, func(d demand) bool { return d.space.Device == space.Device }); at >= 0 {
			demands[at].need = demands[at].need.Plus(need.Size)
		} else {
			demands = append(demands, demand{need.Dir, space, need.Size, rule.Usable(request.Purpose, space)})
		}
	}
	return demands, nil
}

// shortfall has the demands that their disks cannot meet.
type shortfall []demand

func findShort(demands []demand, claimed amounts) (short shortfall) {
	for _, d := range demands {
		d.usable = d.usable.minus(claimed[d.space.Device])
		if d.missing() != (Mark{}) {
			short = append(short, d)
		}
	}
	return short
}

// findShortNow is findShort with the present claims. The caller has the room's lock.
func (r *Room) findShortNow(demands []demand) shortfall { return findShort(demands, r.claimed) }

// attempt measures the disks of a request, and calls decide with the room's lock. A shortfall comes with its refusal.
func (r *Room) attempt(request Request, decide func([]demand) shortfall) (shortfall, error) {
	demands, err := r.measure(request)
	if err != nil {
		return nil, err
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	short := decide(demands)
	return short, short.refusal()
}

func (short shortfall) missing() amounts {
	missing := amounts{}
	for _, d := range short {
		missing[d.space.Device] = d.missing()
	}
	return missing
}

// refusal returns the [*Lack] of the first disk, or nil if no disk is short.
func (short shortfall) refusal() error {
	if len(short) == 0 {
		return nil
	}

	d := short[0]
	lack := &Lack{Shortage: protocol.ShortOfSpace, Need: d.need.Bytes, Free: d.space.Free, Usable: max(d.usable.Bytes, 0)}
	if d.missing().Bytes == 0 {
		lack.Shortage, lack.UsableFiles = protocol.ShortOfInodes, max(d.usable.Files, 0)
	}
	return lack
}
