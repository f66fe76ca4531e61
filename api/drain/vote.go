package drain

import (
	"slices"

	"ddocker/consensus"
	"ddocker/consensus/copyplan"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// describeVote returns nil unless a drained node is among the voters.
func describeVote(hosts copyplan.Hosts, drained *ledger.Node, voters []string) *protocol.DrainedVote {
	if !slices.Contains(voters, drained.Node) {
		return nil
	}

	objectors, staying, hasSubstitute := 0, 0, false
	for _, n := range hosts.Ledger.Nodes() {
		switch {
		case n.Vote == ledger.Never:
			objectors++
		case n.Drained != "" || !hosts.Alive(n.Node):
		case slices.Contains(voters, n.Node):
			staying++
		default:
			hasSubstitute = true
		}
	}

	// A substitute gets its vote before the drained host loses its own.
	hasSurplus := len(voters) > consensus.Seats(hosts.Ledger.NodeCount(), objectors)
	canPass := hasSubstitute || hasSurplus
	return &protocol.DrainedVote{MayPass: canPass && drained.Vote != ledger.Always, IsNeeded: staying <= len(voters)/2}
}
