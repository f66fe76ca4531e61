package disk

import (
	"context"
	"slices"
	"sync"

	"ddocker/protocol"
)

// Room applies the rule to all copies that arrive on one host. Copies of files ask [Room.Usable] while they write. The engine
// unpacks an image out of sight, so an image needs a [Claim] first. Room is safe for concurrent use.
type Room struct {
	monitor *Monitor
	rule    func() Rule

	mu     sync.Mutex // guards claims and their sizes
	claims map[*Claim]bool
}

// NewRoom returns the room on a monitor's disks. Rule returns the current rule.
func NewRoom(monitor *Monitor, rule func() Rule) *Room {
	return &Room{monitor: monitor, rule: rule, claims: map[*Claim]bool{}}
}

// Usable is [Rule.Usable] without what is claimed.
func (r *Room) Usable(purpose Purpose, s Space) Mark {
	usable := r.rule().Usable(purpose, s)
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.subtractClaims(usable, s.Device)
}

func (r *Room) subtractClaims(usable Mark, device uint64) Mark {
	for c := range r.claims {
		if slices.ContainsFunc(c.disks, func(d Disk) bool { return d.Device == device }) {
			usable.Bytes -= c.size.Bytes
			usable.Files -= c.size.Files
		}
	}
	return usable
}

// DataDir returns the engine's data directory, or "" for a remote engine. If the engine does not answer, its last directory counts.
func (r *Room) DataDir(ctx context.Context) (string, error) {
	err := r.monitor.Locate(ctx)
	if dirs := *r.monitor.dirs.Load(); len(dirs) > 0 {
		return dirs[0].Path, nil
	}
	return "", err
}

// IsCrowded reports whether a disk with images is fuller than unasked copies may make it.
func (r *Room) IsCrowded(ctx context.Context) bool {
	return slices.ContainsFunc(r.readImageDisks(ctx), func(d Disk) bool {
		usable := r.rule().Usable(ForReplica, d.Space)
		return usable.Bytes < 0 || usable.Files < 0
	})
}

func (r *Room) readImageDisks(ctx context.Context) []Disk {
	r.monitor.Locate(ctx) // if the engine does not answer, its last directories count
	return slices.DeleteFunc(r.monitor.Read(), func(d Disk) bool { return !d.HasImages })
}

// Claim is the space that is promised to an arriving image, on each disk with images.
type Claim struct {
	room    *Room
	purpose Purpose
	disks   []Disk
	size    Mark
}

// Lack says why a claim cannot grow.
type Lack struct {
	Shortage     protocol.DiskShortage
	Free, Usable int64 // bytes
}

// Claim returns an empty claim, which the caller must release.
func (r *Room) Claim(ctx context.Context, purpose Purpose) *Claim {
	c := &Claim{room: r, purpose: purpose, disks: r.readImageDisks(ctx)}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.claims[c] = true
	return c
}

// GrowTo raises the claim to at least a size and returns nil, or changes nothing. A disk that cannot be measured has room.
func (c *Claim) GrowTo(size Mark) *Lack {
	rule := c.room.rule()
	c.room.mu.Lock()
	defer c.room.mu.Unlock()
	for _, d := range c.disks {
		now, err := c.room.monitor.source.Space(d.Path)
		if err != nil {
			continue
		}
		usable := c.room.subtractClaims(rule.Usable(c.purpose, now), d.Device).atLeast(Mark{})
		switch {
		case size.Bytes-c.size.Bytes > usable.Bytes:
			return &Lack{protocol.ShortOfSpace, now.Free, usable.Bytes}
		case size.Files-c.size.Files > usable.Files:
			return &Lack{protocol.ShortOfInodes, now.Free, usable.Bytes}
		}
	}
	c.size = c.size.atLeast(size)
	return nil
}

// Release gives the space back.
func (c *Claim) Release() {
	c.room.mu.Lock()
	defer c.room.mu.Unlock()
	delete(c.room.claims, c)
}
