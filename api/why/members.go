package why

import (
	"context"
	"encoding/json"
	"sync"

	"ddocker/api/fleet"
	"ddocker/api/local"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// addDetails asks the hosts for the peaks of the members that run, and for the last lines of those that have failed. The
// caller sees these members, and so may read their logs. A host that is late or too old adds nothing.
func (a *Explainer) addDetails(ctx context.Context, members []protocol.Member) {
	byID, asked := map[string]*protocol.Member{}, map[string][]local.MemberDetails{}
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for i, m := range members {
			failed := m.State == protocol.JobFailed && m.ExitCode != nil
			if t, refusal := l.Resolve(m.ID); m.ID != "" && refusal == nil && (failed || m.State == protocol.JobRuns) {
				byID[m.ID], asked[t.Node] = &members[i], append(asked[t.Node], local.MemberDetails{Container: m.ID, Failed: failed})
			}
		}
	})
	ctx, cancel := context.WithTimeout(ctx, local.MembersPatience+fleet.Patience)
	defer cancel()
	var asking sync.WaitGroup
	for node, list := range asked {
		if !a.Hosts.Answers(node) {
			continue
		}
		asking.Go(func() {
			var told []local.MemberDetails
			answer, err := a.Request(ctx, wire.Post, node, local.PathMembers, nil, wire.Raw(list))
			if err != nil || json.Unmarshal(answer.Body.Bytes(), &told) != nil || len(told) != len(list) {
				return
			}
			for i, details := range told {
				m := byID[list[i].Container]
				if m.LastLine = details.LastLine; m.State == protocol.JobRuns {
					m.PeakMemory, m.PeakGPUMemory = details.Peak.Memory, details.Peak.GPUMemory
				}
			}
		})
	}
	asking.Wait()
}
