package containers

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/docker/docker/api/types/container"

	"ddocker/api/fleet"
	"ddocker/api/request"
	"ddocker/api/status"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/protocol"
)

// During a move, engines have an old container under another name, and a new one that has never run. Clients see one
// container, under its own name and with its own past.

// showMoves returns a host's rows without what only belongs to a move, and with the state that the ledger knows better.
func (a *Containers) showMoves(node string, rows []containerRow) []containerRow {
	shown := make([]containerRow, 0, len(rows))
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		busy := len(l.Remnants(node)) > 0 || slices.ContainsFunc(l.Migrating(), func(p *ledger.Placement) bool { return p.Target() == node })
		for _, row := range rows {
			p := l.PlacementOf(row.id)
			if p == nil && busy {
				label := wire.Label(wire.Field(row.Data, "Labels"), engine.LabelPlacement)
				if l.InTransit(node, label, row.id, row.state == container.StateCreated) {
					continue
				}
			}
			if p == nil && isNextAttempt(l, node, row) {
				continue
			}
			if p.HidesRecreate() || p != nil && p.Job != nil {
				if !showMoveInRow(l, p, node, &row) {
					continue
				}
				row.placement = p.ID
			}
			shown = append(shown, row)
		}
	})
	return shown
}

// isNextAttempt reports whether a row is that of an unconfirmed container for an attempt or a remount. The old one stands for it.
func isNextAttempt(l *ledger.Ledger, node string, row containerRow) bool {
	if row.state != container.StateCreated {
		return false
	}
	var names []string
	json.Unmarshal(wire.Field(row.Data, "Names"), &names) // it stays empty
	p := l.Placement(wire.Label(wire.Field(row.Data, "Labels"), engine.LabelPlacement))
	return p.IsMade() && (p.Job != nil || p.NeedsRemount()) && p.Node == node && slices.Contains(names, "/"+p.Name)
}

// startingAfterMove is the status of a container between the end of its move and its start.
const startingAfterMove = "Starting after its move"

// showMoveInRow corrects the row of a container that a placement has or had. It reports false if another container stands for
// the placement.
func showMoveInRow(l *ledger.Ledger, p *ledger.Placement, node string, row *containerRow) bool {
	aside := false
	row.Data = wire.EditString(row.Data, "Names/*", func(name string) string {
		own, is := ledger.CutAside(strings.TrimPrefix(name, "/"), row.id)
		aside = aside || is
		return "/" + own
	})
	if _, shown := findShown(p); row.id != shown && row.state != container.StateRunning {
		if aside || l.InTransit(node, p.ID, row.id, false) {
			return false
		}
	}
	if !p.HidesRecreate() {
		return true
	}
	s := status.Of(l, status.Facts{Record: l.Record(ledger.TargetOf(p)), EngineState: row.state})
	row.state = s.State
	row.Data = wire.Set(row.Data, "State", s.State)
	row.Data = wire.EditString(row.Data, "Status", func(engines string) string { return formatMove(&s, engines) })
	return true
}

// formatMove returns the status in the row of a container that moves or has moved. Words is the engine's.
func formatMove(s *status.Status, words string) string {
	switch {
	case s.Phase == status.Moving:
		return "Moving to " + s.MovesTo
	case s.State == s.EngineState:
	case s.State == container.StateRestarting && s.Placement.WasStoppedForRemount():
		words = "Restarting with its restored volume"
	case s.State == container.StateRestarting:
		words = startingAfterMove
	case s.State == container.StateExited:
		words = status.DescribeExit(s.End, time.Now())
	}
	if s.MovesTo != "" {
		words += " (moving to " + s.MovesTo + ")"
	}
	return words
}

// findShown returns the container that stands for a placement. During a move that is the old one, until the new one is confirmed.
func findShown(p *ledger.Placement) (node, id string) {
	if p.IsMigrating() && !p.IsMade() {
		return p.Source(), p.Migration.Other.Container
	}
	return p.Node, p.Container
}

// widenForMoves makes the filters of a list find containers that have moved by their old IDs.
func (a *Containers) widenForMoves(f wire.Filters) {
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, ref := range f["id"] {
			t, _ := l.Resolve(ref)
			if p := t.Placement; p.IsMade() && slices.ContainsFunc(p.Was, func(was ledger.Instance) bool { return strings.HasPrefix(was.ID, ref) }) {
				f["id"] = append(f["id"], p.Container)
			}
		}
	})
}

// listQuery is what a list asks for, as far as rows from the ledger must meet it.
type listQuery struct {
	filters wire.Filters
	all     bool
	nodes   fleet.HostFilter
	sees    func(owner string) bool

	positions Positions // for those rows
	figures   *preemptionFigures
}

// admitsState reports whether the filters let a container in this state through.
func (q *listQuery) admitsState(state container.ContainerState) bool {
	states := q.filters["status"]
	return (len(states) == 0 || slices.Contains(states, state)) && (len(q.filters["exited"]) == 0 || state != container.StateRestarting)
}

// admitsEnd is admitsState for the exit code that a container had before its move. End may be nil.
func (q *listQuery) admitsEnd(end *ledger.End) bool {
	codes := q.filters["exited"]
	return len(codes) == 0 || end != nil && slices.Contains(codes, strconv.Itoa(end.Code))
}

// listMovedEnds returns the rows of a host that the filters "status" and "exited" miss: of containers that had ended before
// they moved. To their new engine they are created.
func (a *Containers) listMovedEnds(c *fleet.Call, on fleet.Answer, q *listQuery) []containerRow {
	f := maps.Clone(q.filters)
	if on.Err != nil || !slices.Contains(f["status"], container.StateExited) && (len(f["status"]) > 0 || len(f["exited"]) == 0 || !q.all) {
		return nil
	}
	ended := map[string]bool{}
	for _, p := range ledger.See(a.Cfg.Log, func(l *ledger.Ledger) []*ledger.Placement { return l.MovedEnds(on.ID) }) {
		if q.admitsEnd(p.EndBeforeMove()) {
			ended[p.ID] = true
		}
	}
	if len(ended) == 0 {
		return nil
	}
	delete(f, "exited")
	f["status"] = []string{container.StateCreated}
	query := url.Values{"filters": {f.String()}, "size": c.URL.Query()["size"]}
	ctx, cancel := context.WithTimeout(c.Context(), decideTimeout)
	defer cancel()
	on.Body, on.Err = a.Hosts.Do(ctx, wire.Get, on.ID, c.EnginePath(""), query)
	rows, _ := a.HostRows(on, f, true, q.positions, q.figures) // it has accepted the other filters
	return slices.DeleteFunc(rows, func(r containerRow) bool { return !ended[r.placement] })
}

// completeMoves leaves one row for each container that has moved while the hosts were asked. Moving has the placements that
// were moving before. One that no engine has listed, because of its other name or its pause, gets a row from the ledger.
func (a *Containers) completeMoves(rows []containerRow, moving []*ledger.Placement, q *listQuery) []containerRow {
	listed := map[string]bool{}
	rows = slices.DeleteFunc(rows, func(r containerRow) bool {
		if r.placement != "" && listed[r.placement] {
			return true
		}
		listed[r.placement] = true
		return r.placement != "" && !q.admitsState(r.state)
	})
	for _, before := range moving {
		if listed[before.ID] {
			continue
		}
		if row, ok := a.movingRow(before, q); ok {
			rows = append(rows, row)
		}
	}
	return rows
}

// movingRow returns the row of a container that was moving when the hosts were asked, if its move has hidden it from them.
func (a *Containers) movingRow(before *ledger.Placement, q *listQuery) (_ containerRow, ok bool) {
	p := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) *ledger.Placement { return l.Placement(before.ID) })
	if p == nil || !q.sees(p.Owner) {
		return containerRow{}, false
	}
	s, x := a.holdings(p.Node, q.positions, q.figures).describe(p, status.Facts{WhenAsked: before})
	node, id := findShown(p)
	state, is := cmp.Or(s.State, container.StateExited), factsOf(p, id)
	x.Node = a.Hosts.Name(node)

	wasHidden := s.Phase == status.Moving || s.Resumes || p.Container != before.Container
	wantsStopped := q.all || len(q.filters["status"]) > 0
	switch {
	case !wasHidden, p.IsRestoring() && !a.Hosts.Answers(p.Node): // absentRows has the latter
		return containerRow{}, false
	case !s.Resumes && !wantsStopped, !q.admitsState(state), !q.admitsEnd(p.EndBeforeMove()):
		return containerRow{}, false
	case !q.nodes.Admits(x.Node), !q.filters.MayMatch(is):
		return containerRow{}, false
	}
	row := bareRow(is, p.Image, p.Created.Unix(), x)
	row["State"], row["Status"] = wire.Raw(state), wire.Raw("Moving to "+a.Hosts.Name(before.Target()))
	if wasAborted := p.Migrated != nil && p.Migrated.Why != ""; wasAborted && s.MovesTo == "" {
		row["Status"] = wire.Raw(startingAfterMove)
	}
	return containerRow{id: id, placement: p.ID, state: state, created: p.Created.Unix(), Owner: p.Owner, account: p.Account, Data: wire.Raw(row)}, true
}

// showMoveInInspection is showMoveInRow for the inspection of a placement's container on a host. It also corrects the
// label by which the container was created on another one.
func showMoveInInspection(text []byte, s status.Status) []byte {
	p := s.Placement
	hasRunElsewhere := s.EngineState == container.StateCreated && s.State == container.StateExited
	if !p.HidesRecreate() && !hasRunElsewhere {
		return text
	}
	text = wire.Set(text, "Name", "/"+p.Name)
	text = wire.EditString(text, "Config/Labels/"+protocol.LabelNode, func(value string) string {
		if rule, err := request.ParseRule(request.Constraint + ":node==" + value); err == nil && rule.NamesHost() && !strings.ContainsAny(value, "=!") {
			return s.Host
		}
		return value
	})
	set := func(values map[string]any) {
		for key, value := range values {
			text = wire.Set(text, "State/"+key, value)
		}
	}
	switch {
	case s.Resumes && s.State == container.StateRestarting:
		set(map[string]any{"Status": container.StateRestarting, "Running": true, "Restarting": true, "ExitCode": 0})
	case hasRunElsewhere:
		set(map[string]any{"Status": container.StateExited, "ExitCode": s.End.Code, "FinishedAt": s.End.At, "OOMKilled": s.Has(protocol.ConditionOutOfMemory)})
		if p.Job != nil {
			set(map[string]any{"StartedAt": p.Woke})
			text = wire.EditString(text, "Config/Env/*", protocol.RewindAttempt)
		}
	}
	return text
}
