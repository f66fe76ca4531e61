package ledger

import "cmp"

// runTransfer carries out a command of a script about volumes that move. Its first word is the volume.
func (s *script) runTransfer(verb string, a args) string {
	var c Command
	var t Transfer
	if o := s.ledger.Object(Volume, a.word(0)); o != nil && o.Transfer != nil {
		t = *o.Transfer
	}
	switch verb {
	case "fate":
		host := a.key("host")
		var node string
		if n := s.ledger.NodeNamed(host); n != nil {
			node = n.Node
		}
		return []string{"keep", "unseal", "delete"}[s.ledger.FateOfSealed(a.word(0), s.sealed[host], node, host)]
	case "transfer":
		c.StartTransfer = &StartTransfer{Volumes: a.words, To: a.key("to"), For: a.key("for"), Drain: a.key("by") == "drain"}
	case "advancetransfer":
		if t.Stage == TransferSealing {
			s.sealed[s.ledger.NodeName(t.From)] = t.ID
		}
		c.AdvanceTransfer = &AdvanceTransfer{Volume: a.word(0), Transfer: t.ID, Node: cmp.Or(a.key("on"), t.Turn()), To: TransferStage(a.word(1))}
	default:
		c.AbortTransfer = &AbortTransfer{Volume: a.word(0), Transfer: t.ID, Node: a.key("on"), Why: a.key("why")}
	}
	data, err := Encode(c)
	if err != nil {
		s.t.Fatal(err)
	}
	defer func() { s.ledger = s.restarted() }()
	return s.apply(data)
}
