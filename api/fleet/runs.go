package fleet

import (
	"context"

	"github.com/docker/docker/api/types/container"

	"ddocker/api/plans"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// DescribeRun is [plans.Run] for any container, and also tells apart the runs that only its engine knows of.
func (a *Fleet) DescribeRun(ctx context.Context, r ledger.Record) protocol.Effect {
	p := r.Placement
	e := protocol.Effect{Kind: protocol.ItemContainer, ID: r.Container, State: r.Container, Name: r.Name, Owner: r.Owner(), Hosts: plans.On(r.Host)}
	if p != nil {
		e = ledger.See(a.Cfg.Log, func(l *ledger.Ledger) protocol.Effect { return plans.Run(l, p) })
	}

	isStartedByLedger := p != nil && p.Job != nil || p.HasQueueEntry()
	if !isStartedByLedger && r.Container != "" && !r.Is(ledger.Lost) {
		e.State += " " + a.AskRuns(ctx)(r.Node, r.Container)
	}
	return e
}

// AskRuns returns a function that tells a container's runs apart, for its [protocol.Effect.State]. The ledger numbers only the runs
// for which it has granted something. A host that has failed to answer is not asked again.
func (a *Fleet) AskRuns(ctx context.Context) func(node, id string) string {
	isSilent := map[string]bool{}
	return func(node, id string) string {
		if isSilent[node] || !a.Hosts.Answers(node) {
			return "unknown"
		}

		var in struct {
			State struct {
				Running   bool
				StartedAt string
			}
			HostConfig struct{ RestartPolicy container.RestartPolicy }
		}
		if err := a.ReadInspection(ctx, node, id, &in); err != nil {
			isSilent[node] = !wire.IsEngineError(err)
			return "unknown"
		}
		if in.State.Running && !in.HostConfig.RestartPolicy.IsNone() { // its policy may start it again all the time
			return "running"
		}
		return in.State.StartedAt
	}
}
