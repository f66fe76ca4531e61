package ledger

import "time"

// The ledger's level says by which rules the entries of its log are applied. It rises with [Raise], and never falls. An
// agent serves only at [Version], so lower levels occur only while the log of an earlier release is replayed.

// firstLevel is the version of everything that was written before there were levels.
const firstLevel = 4

// replaysBelow reports whether the ledger is replaying a log from before the level. Each such entry must keep the effect
// that it had, or the ledger would lose what its release had stored.
//
// Only what [Ledger.Apply] and [Read] reach may ask, and a comment beside each call says what old logs did. Do not remove a
// call because no recorded log notices: the recordings reach only some of them.
func (l *Ledger) replaysBelow(level int) bool { return l.level < level }

// Level returns the highest version that entries of the log may have. Only what waits for the level, raises it, or shows
// it may ask.
func (l *Ledger) Level() int { return l.level }

// RaiseInMemory brings a ledger that was read from a file to [Version], as a [Raise] at the time now would. Queries answer by
// the present rules, and misread a ledger of a lower level. It must not be called on a replica, which rises only by its log.
func (l *Ledger) RaiseInMemory(now time.Time) {
	l.at = now
	l.raise(&Raise{To: Version})
}

// raise does not check which versions the nodes read. The leader asks them before it proposes.
func (l *Ledger) raise(c *Raise) Result {
	if c.To > Version {
		return refuse(Invalid, "cannot raise the log version to %d: this ddocker reads only versions up to %d", c.To, Version)
	}
	before := l.level
	l.level = max(before, c.To)
	crosses := func(level int) bool { return before < level && l.level >= level }
	if crosses(7) { // the hosts depend on it
		for _, n := range l.nodes {
			l.putNode(n)
		}
	}
	if crosses(21) || crosses(29) { // for the labels of older volumes, and for the backups of their containers
		l.settleBackups()
	}
	if crosses(36) {
		for _, h := range l.hosts {
			h.IgnoresSizes = false
		}
	}
	if crosses(32) {
		l.upgradeDatasets()
		l.shareAdminImages()
	}
	if crosses(36) {
		l.closeImages()
		l.closeDatasets()
		l.noteStillShared()
		l.markPossibleHomes()
		l.sizeQueuedSweeps()
		l.markOwedOutputs()
		l.guardPendingInputs()
	}
	return Result{}
}
