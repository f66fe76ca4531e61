package ledger

import "slices"

func isScratch(m DataMount) bool { return m.Scratch }

// HasScratch reports whether the placement, which may be nil, has a mount with [DataMount.Scratch].
func (p *Placement) HasScratch() bool { return p != nil && slices.ContainsFunc(p.Data, isScratch) }
