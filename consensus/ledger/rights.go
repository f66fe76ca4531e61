package ledger

// MayPropose refuses a command that node from may not propose. Only the node itself can report on
// its machine, its engine and its containers. Any node may propose what users ask for, because
// users may contact any node. No node may propose an entry that other nodes cannot read.
//
// The leader calls it before it appends the command to the log.
func (l *Ledger) MayPropose(from string, c *Command) *Refusal {
	if need := max(c.Version, since(c)); need > l.level {
		return &Refusal{Code: Invalid, Message: "node " + l.nodeName(from) + " proposed a command that not all nodes can read"}
	}
	nodes, rest := l.soleProposers(withoutCommon(*c))
	if rest != (Command{}) || *c == (Command{Version: c.Version, ID: c.ID}) {
		return &Refusal{Code: Invalid, Message: "node " + l.nodeName(from) + " proposed a command that nodes may not propose"}
	}
	for _, node := range nodes {
		if node != from {
			return &Refusal{Code: Invalid, Message: "node " + l.nodeName(from) + " proposed a command that only node " + l.nodeName(node) + " may propose"}
		}
	}
	return nil
}

// withoutCommon returns the command without the verbs that every node may propose.
func withoutCommon(c Command) Command {
	c.Version, c.ID = 0, ""
	c.Reserve, c.Rename, c.Move, c.Attach, c.Forget = nil, nil, nil, nil, nil
	c.Configure, c.Drain, c.LabelNode, c.Vote, c.Raise = nil, nil, nil, nil, nil
	c.AddToken, c.UseToken, c.Revoke = nil, nil, nil
	c.AddUser, c.ChangeUser, c.RemoveUser, c.AddKey, c.AddLogin, c.RevokeKey = nil, nil, nil, nil, nil, nil
	c.Claim, c.Unclaim, c.Unname, c.Define, c.Undefine, c.ForgetVolume = nil, nil, nil, nil, nil, nil
	c.First, c.Terms, c.TakeStart, c.Chown, c.Halt = nil, nil, nil, nil, nil
	c.Inherit, c.Keep, c.Migrate, c.Abort, c.Displace = nil, nil, nil, nil, nil
	c.SetBackup, c.RestoreVolume, c.Stop, c.Announce = nil, nil, nil, nil
	c.Unblock, c.ExpectStart, c.Recode, c.CountClient = nil, nil, nil, nil
	c.StartTransfer, c.AllowFollow, c.AllowRoam = nil, nil, nil
	if c.AbortTransfer != nil && c.AbortTransfer.Node == "" {
		c.AbortTransfer = nil
	}
	if c.Revive != nil && c.Revive.Standby == "" {
		c.Revive = nil
	}
	// Only the leader proposes these, but the leader may have changed since.
	c.Call, c.Arrange, c.Rotate, c.Advance = nil, nil, nil, nil
	if c.Preempt = nil; c.Reprieve != nil && c.Reprieve.Node == "" {
		c.Reprieve = nil
	}
	if c.Release != nil && c.Release.Expired && c.Release.Node == "" {
		c.Release = nil // its proposer gives up its own reservation; the ledger checks that there is no container
	}
	if c.Remove != nil && !c.Remove.Left {
		c.Remove = nil
	}
	if c.NameImage != nil && c.NameImage.Image.Node == "" {
		c.NameImage = nil // the ledger checks that some node has listed the image
	}
	return c
}

// soleProposers returns the nodes that alone may propose the verbs in the command, and the command
// without these verbs.
func (l *Ledger) soleProposers(c Command) (nodes []string, rest Command) {
	says := func(node string) { nodes = append(nodes, node) }
	if r := c.Register; r != nil {
		says(r.Node)
	}
	if o := c.Observe; o != nil {
		says(o.Node)
	}
	if a := c.Amend; a != nil {
		says(a.Node)
	}
	if r := c.Remove; r != nil {
		says(r.Node)
	}
	if s := c.Survey; s != nil {
		says(s.Node)
	}
	if m := c.Mute; m != nil {
		says(m.Node)
	}
	c.Register, c.Observe, c.Amend, c.Remove, c.Survey, c.Mute = nil, nil, nil, nil, nil, nil
	if o := c.Confirm; o != nil {
		nodes = append(nodes, l.holderOf(o.Placement, o.Node)...)
	}
	if all := c.Confirms; all != nil {
		for _, o := range *all {
			says(o.Node)
		}
	}
	if r := c.Release; r != nil {
		nodes = append(nodes, l.holderOf(r.Placement, r.Node)...)
	}
	if o := c.Limit; o != nil {
		nodes = append(nodes, l.holderOf(o.Placement, "")...)
	}
	if r := c.Rest; r != nil && !r.Quit {
		says(r.Node)
	}
	if w := c.Wake; w != nil && !w.Wait {
		says(w.Node)
	}
	if b := c.Begin; b != nil {
		says(b.Node)
	}
	if r := c.Ready; r != nil {
		says(r.Node)
	}
	c.Confirm, c.Confirms, c.Release, c.Limit, c.Rest, c.Wake, c.Begin, c.Ready = nil, nil, nil, nil, nil, nil, nil, nil
	if p := c.Policy; p != nil {
		says(p.Node)
	}
	if o := c.Outgrow; o != nil {
		says(o.Node)
	}
	c.Policy, c.Outgrow = nil, nil
	if y := c.Yield; y != nil {
		says(y.Node)
	}
	if r := c.Reprieve; r != nil {
		says(r.Node)
	}
	if p := c.Proceed; p != nil {
		says(p.Node)
	}
	if s := c.Sweep; s != nil {
		says(s.Node)
	}
	c.Yield, c.Reprieve, c.Proceed, c.Sweep = nil, nil, nil, nil
	if d := c.Detain; d != nil {
		says(d.Node)
	}
	if a := c.AbortTransfer; a != nil {
		says(a.Node)
	}
	if a := c.AdvanceTransfer; a != nil {
		says(a.Node)
	}
	c.Detain, c.AdvanceTransfer, c.AbortTransfer = nil, nil, nil
	if e := c.Entrust; e != nil {
		says(e.Node)
	}
	if d := c.Deposit; d != nil {
		says(d.Node)
	}
	if v := c.Verify; v != nil {
		says(v.Node)
	}
	if s := c.Shelve; s != nil {
		says(s.Node)
	}
	if e := c.Enlist; e != nil {
		says(e.Node)
	}
	c.Entrust, c.Deposit, c.Verify, c.Shelve, c.Enlist = nil, nil, nil, nil, nil
	if s := c.Sight; s != nil {
		says(s.Node)
	}
	if r := c.Revive; r != nil {
		says(r.Standby)
	}
	if lag := c.CountLag; lag != nil {
		says(lag.Node)
	}
	c.Sight, c.Revive, c.CountLag = nil, nil, nil
	if i := c.NameImage; i != nil {
		says(i.Image.Node)
	}
	if m := c.Merge; m != nil {
		says(m.Node)
	}
	if e := c.Evict; e != nil {
		says(e.Node)
	}
	c.NameImage, c.Merge, c.Evict = nil, nil, nil
	if m := c.Made; m != nil && !l.mayReportMade(m) {
		says(m.Node)
	}
	if u := c.Unmade; u != nil {
		says(u.Node)
	}
	c.Made, c.Unmade = nil, nil
	if m := c.Miss; m != nil {
		says(m.Node)
	}
	if a := c.Adopt; a != nil {
		says(a.Node)
	}
	if s := c.SettleLostImages; s != nil {
		says(s.Node)
	}
	c.Miss, c.Adopt, c.SettleLostImages = nil, nil, nil
	return nodes, c
}

// holderOf returns the node that holds the placement: node if it is not empty, otherwise the holder
// in the ledger. It returns none if the placement does not exist.
func (l *Ledger) holderOf(placement, node string) []string {
	if node != "" {
		return []string{node}
	}
	if p := l.placements[placement]; p != nil {
		return []string{p.Node}
	}
	return nil
}

// mayReportMade reports whether every node may report that an engine has made the object, because the
// report does not contradict the ledger. The report comes from the node that received the user's
// request, and the engine may be that of another node.
func (l *Ledger) mayReportMade(c *Made) bool {
	o := l.objects[objectKey{c.Kind, c.Name}]
	if o == nil || c.Found {
		return o == nil
	}
	i, has := o.Instance(c.Node)
	return !has && c.Block == 0 || has && i.ID == c.ID && i.Block == c.Block // only the node that requested it knows whether it was found there
}
