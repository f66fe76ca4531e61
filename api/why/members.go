package why

import (
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"sync"

	"ddocker/api/fleet"
	"ddocker/api/local"
	"ddocker/api/status"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// askedMember is a member with the question to its host.
type askedMember struct {
	*protocol.Member
	question     local.MemberDetails
	readOnlyData string // as in [protocol.LabelData]
	isReadable   bool   // for the caller
}

// addDetails asks the hosts for the peaks and the work of the members that run, and for the last lines of those that have failed. With
// wantsResults, it asks for the last lines and metrics of all that have run, and marks those that it does not get. No log is
// read that the caller may not read.
func (a *Explainer) addDetails(c *fleet.Call, members []protocol.Member, wantsResults bool) {
	byNode := map[string][]askedMember{}
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for i := range members {
			m := &members[i]
			m.IsUnread = wantsResults && m.HasRun // until its host has answered
			hasFailedRun := m.State == protocol.JobFailed && m.ExitCode != nil
			wantsLog := m.IsUnread || hasFailedRun
			if !wantsLog && m.State != protocol.JobRuns {
				continue
			}
			t, refusal := l.Resolve(m.ID)
			isReadable := c.Caller.Reads(l.ContentsOf(t))
			readsLog := wantsLog && isReadable
			if m.ID == "" || refusal != nil || !readsLog && m.State != protocol.JobRuns {
				continue
			}

			asked := askedMember{Member: m, isReadable: isReadable}
			if hasFailedRun && t.Placement != nil {
				asked.readOnlyData = ledger.FormatData(slices.DeleteFunc(slices.Clone(t.Placement.Data), func(d ledger.DataMount) bool { return d.Scratch }))
			}
			// Libraries write to stderr when a program exits, after its own last print. After a failure, stderr has the cause.
			asked.question = local.MemberDetails{Container: m.ID, ReadsLog: readsLog, PrefersObject: m.State != protocol.JobFailed, SeeksComplaint: asked.readOnlyData != ""}
			byNode[t.Node] = append(byNode[t.Node], asked)
		}
	})

	ctx, cancel := context.WithTimeout(c.Context(), local.MembersPatience(wantsResults)+fleet.Patience)
	defer cancel()
	var asking sync.WaitGroup
	for node, asked := range byNode {
		if a.Hosts.Answers(node) {
			asking.Go(func() { a.askHolder(ctx, node, asked, wantsResults) })
		}
	}
	asking.Wait()
}

// askHolder is addDetails for the members on one node. A node that is late adds nothing.
func (a *Explainer) askHolder(ctx context.Context, node string, members []askedMember, wantsResults bool) {
	var questions []local.MemberDetails
	for _, m := range members {
		questions = append(questions, m.question)
	}

	for i, details := range a.askMembers(ctx, node, questions, wantsResults) {
		m := members[i]
		m.LastLine = details.LastLine
		if m.State == protocol.JobRuns {
			m.PeakMemory, m.PeakGPUMemory = details.Peak.Memory, details.Peak.GPUMemory
			setWork(m.Member, details.Work)
			if details.Recent != nil && m.isReadable {
				m.Limit = details.Recent.Limit
			}
		}
		if details.HasComplaint {
			m.ReadOnlyData = m.readOnlyData
		}
		if wantsResults {
			m.Metrics, m.IsUnread = details.Metrics, m.IsUnread && !details.IsRead
		}
	}
}

// askMembers returns a node's answer to each question, or nil.
func (a *Explainer) askMembers(ctx context.Context, node string, questions []local.MemberDetails, wantsResults bool) (told []local.MemberDetails) {
	query := url.Values{protocol.QueryResults: {strconv.FormatBool(wantsResults)}}
	answer, err := a.Request(ctx, wire.Post, node, local.PathMembers, query, wire.Raw(questions))
	if err != nil || json.Unmarshal(answer.Body.Bytes(), &told) != nil || len(told) != len(questions) {
		return nil
	}
	return told
}

// explainReadOnlyData returns a sentence if a member has failed with a complaint about read-only files, and otherwise "".
func (a *Explainer) explainReadOnlyData(c *fleet.Call, s *status.Status) string {
	p := s.Placement
	if p.Job == nil || len(p.Data) == 0 || !s.Has(protocol.ConditionExitCode) || s.End == nil || p.HasQueueEntry() {
		return ""
	}

	member := []protocol.Member{{ID: p.Container, State: protocol.JobFailed, ExitCode: &s.End.Code}}
	a.addDetails(c, member, false)
	if member[0].ReadOnlyData == "" {
		return ""
	}
	return fmt.Sprintf(`Its log complains of read-only files, and datasets are read-only: "ddocker jobs %s" says how to add a writable layer.`, p.Name)
}
