package images

import (
	"maps"
	"slices"
	"sync"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/machine/disk"
)

const (
	// copiesAtOnce is how many copies a node manages at a time, each to another host.
	copiesAtOnce = 2
	// After a try, a host is not asked for the same image again for firstPause. The pause doubles
	// with every further try, up to longestPause.
	firstPause   = 5 * time.Second
	longestPause = 2 * time.Minute
	// fullPause is how long a host without room for an image is not asked for that image, or for a larger one.
	fullPause = longestPause
	// refusalLife is how long such a refusal explains a missing copy. The host is asked again before that.
	refusalLife = 2 * fullPause
)

// Replica is one copy to make: of the image with this ID, by this name, on the host with the ID
// Target.
type Replica struct {
	ID, Name, Target string
	Purpose          disk.Purpose
}

func (r Replica) key() [2]string { return [2]string{r.ID, r.Target} }

// copies are those that a node manages at present, and those that it recently tried. Open and tried
// belong to CopyLoop.
type copies struct {
	open  map[string]try    // running copies by target
	tried map[[2]string]try // recent tries by the replica's key

	mu      sync.Mutex            // guards what follows; it is taken after the ledger's lock
	refused map[Replica]time.Time // when the target last had no room
	used    map[string]bool       // IDs of the images of which this agent has made containers
}

// try is how many times in a row a host was asked for a copy of an image, and when it may be asked
// again.
type try struct {
	image string
	times int
	again time.Time
}

// NewCopies returns copies of which none was tried.
func NewCopies() *copies {
	return &copies{open: map[string]try{}, tried: map[[2]string]try{}, refused: map[Replica]time.Time{}, used: map[string]bool{}}
}

// coming returns how many copies of an image are under way.
func (c *copies) coming(image string) (count int) {
	for _, t := range c.open {
		if t.image == image {
			count++
		}
	}
	return count
}

// putOff reports whether the host must not be asked for this copy now.
func (c *copies) putOff(r Replica) bool {
	_, busy := c.open[r.Target]
	return busy || c.wasRefused(r, fullPause) || time.Now().Before(c.tried[r.key()].again)
}

// Begin records that a copy is under way.
func (c *copies) Begin(r Replica) {
	maps.DeleteFunc(c.tried, func(_ [2]string, t try) bool { return time.Since(t.again) >= longestPause })
	c.open[r.Target] = try{image: r.ID, times: c.tried[r.key()].times + 1}
}

// End records that a copy has ended. The ledger shows whether it was made.
func (c *copies) End(r Replica) {
	t := c.open[r.Target]
	delete(c.open, r.Target)
	pause := firstPause
	for range t.times - 1 {
		pause = min(2*pause, longestPause)
	}
	t.again = time.Now().Add(pause)
	c.tried[r.key()] = t
}

// refuse records that the targets have no room for these copies.
func (c *copies) refuse(list []Replica) {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.refused, func(_ Replica, at time.Time) bool { return time.Since(at) >= refusalLife })
	for _, r := range list {
		c.refused[r] = time.Now()
	}
}

func (c *copies) wasRefused(r Replica, within time.Duration) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	at, found := c.refused[r]
	return found && time.Since(at) < within
}

// noteUse records that a container is made from an image here.
func (n *Images) noteUse(id string) {
	n.Cfg.Images.Used(id)
	n.copies.mu.Lock()
	defer n.copies.mu.Unlock()
	n.copies.used[id] = true
}

// purposeOf tells images that were made or run through the cluster from those that an engine merely has. Placed are the
// placements of this host.
func (c *copies) purposeOf(l *ledger.Ledger, id string, placed []*ledger.Placement) disk.Purpose {
	c.mu.Lock()
	defer c.mu.Unlock()
	hasOwner := slices.ContainsFunc(l.ImageNames(id), func(name string) bool { return l.Image(name).Owner != "" })
	if hasOwner || c.used[id] || slices.ContainsFunc(placed, func(p *ledger.Placement) bool { return p.UsesImage(id) }) {
		return disk.ForReplica
	}
	return disk.ForUnused
}
