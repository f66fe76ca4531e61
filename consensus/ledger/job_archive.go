package ledger

// A host takes the ended members of jobs out of its engine, into its archive. While nothing is due for such a member, the
// member is dormant: loops and everyday commands leave it out.

// Archive says that a member's container is in its host's archive. Only the holder sends it.
type Archive struct {
	Node      string `json:"node"`
	Placement string `json:"placement"`
	Container string `json:"container"`
	Base      string `json:"base,omitempty"` // as in [Archived]
}

// Archived is what a placement has while its container is in its host's archive.
type Archived struct {
	// Base is the ID of the image that the member still needs in its host's engine.
	Base string `json:"base,omitempty"`
}

// archive also accepts a member that has been queued again meanwhile, because its container is in the archive all the same.
func (l *Ledger) archive(c *Archive) Result {
	if !l.Archives() {
		return refuse(Invalid, "members of jobs are archived only when all hosts have been upgraded")
	}
	old := l.Placement(c.Placement)
	if !old.IsMade() || old.Node != c.Node || old.Container != c.Container {
		return refuse(Unknown, goneWords, c.Placement)
	}

	p := *old
	p.Archive = &Archived{Base: c.Base}
	l.replace(&p)
	return Result{}
}

// MayArchive reports whether the holder may put a container into its archive. P may be nil, or archived already.
func (l *Ledger) MayArchive(p *Placement) bool {
	if !l.Archives() || !p.isOver() || l.at.Before(p.Job.Settles) {
		return false
	}

	// A large sweep would fill its engines long before its end, so its output is collected from the archive.
	const largeSweep = 50
	return !l.HasUncollectedOutput(p) || p.Job.Output.Size > largeSweep
}

// IsDormant reports whether the placement is archived, and nothing is due for it. P may be nil.
func (p *Placement) IsDormant() bool { return p.isOver() && p.Archive != nil }

// isOver reports whether the placement is a job's member on which no loop has to act. P may be nil.
func (p *Placement) isOver() bool {
	switch {
	case p.State() != StateResting, p.Job == nil, !p.IsMade():
		return false
	case p.IsMigrating(), p.Displaced, p.Remount != nil, p.StopOwed, p.IsStopping():
		return false
	case p.Backup != nil, p.Copying() != nil:
		return false
	case p.Gang() != nil:
		return p.Gang().Phase == "" && p.Gang().Outcome != nil
	}
	return !p.LacksEnd() || !p.HasRun() // otherwise its holder has yet to say how it has ended
}
