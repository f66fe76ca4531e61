package ledger

import "slices"

func isScratch(m DataMount) bool { return m.Scratch }

// HasScratch reports whether the placement, which may be nil, has a mount with [DataMount.Scratch].
func (p *Placement) HasScratch() bool { return p != nil && slices.ContainsFunc(p.Data, isScratch) }

// ofScratch reports whether the command has a mount that a node below level 34 would take for a read-only one.
func (c *Command) ofScratch() bool { return slices.ContainsFunc(c.dataMounts(), isScratch) }

// dataMounts returns the mounts of the containers that the command adds.
func (c *Command) dataMounts() (mounts []DataMount) {
	switch {
	case c.Inherit != nil:
		for _, lost := range c.Inherit.Containers {
			mounts = append(mounts, lost.Placement.Data...)
		}
	case c.Enlist != nil:
		return c.Enlist.Data
	case c.Move != nil && c.Move.Beside != nil:
		return c.Move.Beside.Data
	case c.Reserve != nil:
		return c.Reserve.Data
	}
	return mounts
}
