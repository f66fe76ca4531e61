package status

import (
	"fmt"

	"ddocker/protocol"
	"ddocker/sched"
)

// lastRunAndLimit also tells the owner of a container without --memory where the limit came from at which it was killed.
func (e *explainer) lastRunAndLimit(c protocol.Condition) string {
	says := e.lastRun(c)
	_, memory := e.ledger.DefaultLimits(e.Placement, e.Placement.Node)
	if says == "" || c.Code != protocol.ConditionOutOfMemory || memory == 0 {
		return says
	}
	return fmt.Sprintf("%s Without --memory, it has the lab's default of %s.", says, sched.Bytes(memory))
}
