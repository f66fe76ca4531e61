package ledger

// FailOver begins the failover of a placement's run, because a user asks for it. The proposer has checked that the holder's
// machine is silent or hangs. Any node may propose it.
type FailOver struct {
	Placement string `json:"placement"`
	Run       uint64 `json:"run,omitempty"`
	By        string `json:"by,omitempty"`
}

func (l *Ledger) failOverByHand(c *FailOver) Result {
	restore := RestoreContainer{Placement: c.Placement, Run: c.Run, By: c.By}
	if p := l.Placement(c.Placement); p != nil {
		if chosen := l.StandbyCopy(p); chosen != nil {
			restore.Standby, restore.Copy = chosen.Node, chosen.Index
		}
	}
	return l.failOver(&restore)
}
