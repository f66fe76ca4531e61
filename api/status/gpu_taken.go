package status

import (
	"fmt"
	"slices"

	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/sched"
)

// findTakenGPU returns a GPU of the container that another program uses, or nil.
func findTakenGPU(p *ledger.Placement, l *ledger.Ledger) *sched.GPU {
	if len(p.Grant.GPUs) == 0 || l.Node(p.Node) == nil {
		return nil
	}
	for _, g := range l.Host(p.Node).GPUs {
		g.Unavailable = l.Node(p.Node).BeneathDrain(&g)
		isOnlyMemory := g.Unavailable == sched.BusyWithLeak() || g.Unavailable == sched.BusyWithOveruse()
		if g.Unavailable.Fault == sched.GPUBusy && !isOnlyMemory && slices.Contains(p.Grant.GPUs, g.UUID) {
			return &g
		}
	}
	return nil
}

func checkGPUTaken(s *Status, l *ledger.Ledger) protocol.Condition {
	if findTakenGPU(s.Placement, l) == nil {
		return protocol.Condition{}
	}
	return protocol.Condition{Code: protocol.ConditionGPUTaken, Text: "another program uses its GPU"}
}

func (e *explainer) gpuTaken(protocol.Condition) string {
	g := findTakenGPU(e.Placement, e.ledger)
	if g == nil { // the status is older than the ledger
		return ""
	}

	use := g.Unavailable
	if !e.Sees("") {
		use = use.Nameless()
	}
	return fmt.Sprintf(`GPU %s of host %s is also %s. So it may slow down or run out of GPU memory: see "ddocker nvidia-smi".`, g.Index, e.Host, use.Reason())
}
