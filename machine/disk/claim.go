package disk

import "context"

// Claim is space that is promised to one writer, and not written yet. It is safe for concurrent use.
type Claim struct {
	room    *Room
	purpose Purpose
	held    amounts
}

// Claim returns an empty claim, for a writer that does not know its size yet. It needs no release unless it grows.
func (r *Room) Claim(purpose Purpose) *Claim {
	return &Claim{room: r, purpose: purpose, held: amounts{}}
}

// Grow adds to the claim as [Room.Reserve] would. After an error the claim is unchanged.
func (c *Claim) Grow(ctx context.Context, needs ...Need) error {
	return c.grow(ctx, Request{Purpose: c.purpose, Needs: needs})
}

func (c *Claim) grow(ctx context.Context, request Request) error {
	return c.room.obtain(ctx, request, func(demands []demand) shortfall {
		short := c.room.findShortNow(demands)
		if len(short) == 0 {
			for _, d := range demands {
				c.hold(d.space.Device, c.held[d.space.Device].Plus(d.need))
			}
		}
		return short
	})
}

// Spend takes off the claim what was written below a directory since the last call. If the disk has become too full for the purpose,
// Spend evicts spare copies, or returns a [*Lack]. A writer calls it every few megabytes, and may write more than it has claimed.
func (c *Claim) Spend(ctx context.Context, dir string, written Mark) error {
	return c.room.obtain(ctx, Request{Purpose: c.purpose, Needs: []Need{{Dir: dir}}}, func(demands []demand) shortfall {
		device := demands[0].space.Device
		c.hold(device, c.held[device].minus(written).atLeast(Mark{}))
		written = Mark{} // this runs again after evictions

		if c.held[device].Bytes > 0 { // a writer within its claim does not yield to others
			return findShort(demands, nil)
		}
		return c.room.findShortNow(demands)
	})
}

// Release gives back what is left of the claim.
func (c *Claim) Release() {
	c.room.mu.Lock()
	defer c.room.mu.Unlock()
	for device := range c.held {
		c.hold(device, Mark{})
	}
}

// hold sets the claim on one disk. The caller has the room's lock.
func (c *Claim) hold(device uint64, size Mark) {
	c.room.claimed[device] = c.room.claimed[device].minus(c.held[device]).Plus(size)
	c.held[device] = size
}
