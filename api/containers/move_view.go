package containers

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/go-units"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/api/wish"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/protocol"
)

// During a move, engines have an old container under another name, and a new one that has never run. Clients see one
// container, under its own name and with its own past.

// showMoves returns a host's rows without what only belongs to a move, and with the state that the ledger knows better.
func (a *Containers) showMoves(node string, rows []containerRow) (shown []containerRow) {
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		busy := len(l.Remnants(node)) > 0 || slices.ContainsFunc(l.Migrating(), func(p *ledger.Placement) bool { return p.Target() == node })
		for _, row := range rows {
			p := l.PlacementOf(row.id)
			if p == nil && busy {
				label := wire.Label(wire.Field(row.Data, "Labels"), engine.LabelPlacement)
				if l.InTransit(node, label, row.id, readState(row.Data) == container.StateCreated) {
					continue
				}
			}
			if p == nil && isNextAttempt(l, node, row) {
				continue
			}
			if p.IsMigrating() || p != nil && (p.Migrated != nil || p.Job != nil) {
				if row.Data = showMoveInRow(l, p, node, row); row.Data == nil {
					continue
				}
				row.placement = p.ID
			}
			shown = append(shown, row)
		}
	})
	return shown
}

// isNextAttempt reports whether a row is that of a member's new container, which is not confirmed yet. The old one stands for it.
func isNextAttempt(l *ledger.Ledger, node string, row containerRow) bool {
	if readState(row.Data) != container.StateCreated {
		return false
	}
	var names []string
	json.Unmarshal(wire.Field(row.Data, "Names"), &names) // it stays empty
	p := l.Placement(wire.Label(wire.Field(row.Data, "Labels"), engine.LabelPlacement))
	return p.IsMade() && p.Job != nil && p.Node == node && slices.Contains(names, "/"+p.Name)
}

func readState(row []byte) (state container.ContainerState) {
	json.Unmarshal(wire.Field(row, "State"), &state) // it stays empty
	return state
}

// showMoveInRow returns the row of a container that a placement has or had, or nil if another one stands for the placement.
func showMoveInRow(l *ledger.Ledger, p *ledger.Placement, node string, row containerRow) []byte {
	state, aside := readState(row.Data), false
	data := wire.EditString(row.Data, "Names/*", func(name string) string {
		own, is := ledger.CutAside(strings.TrimPrefix(name, "/"), row.id)
		aside = aside || is
		return "/" + own
	})
	standsIn := p.HasReached(ledger.MigrationSwitched) && !p.IsMade() && row.id == p.Migration.Other.Container
	switch end := p.EndBeforeMove(); {
	case row.id != p.Container && !standsIn && state != container.StateRunning && (aside || l.InTransit(node, p.ID, row.id, false)):
		return nil
	case state == container.StateRunning:
	case p.IsPausedByMove():
		data = wire.Set(wire.Set(data, "State", container.StateRestarting), "Status", "Starting after its move")
	case state == container.StateCreated && end != nil:
		data = wire.Set(wire.Set(data, "State", container.StateExited), "Status", DescribeExit(end))
	}
	if !p.IsMigrating() {
		return data
	}
	return wire.EditString(data, "Status", func(status string) string {
		if p.IsFrozen() {
			return "Moving to " + nameTarget(l, p)
		}
		return status + " (moving to " + nameTarget(l, p) + ")"
	})
}

// DescribeExit returns the status of a container that has ended so, in the words of engines.
func DescribeExit(end *ledger.End) string {
	return fmt.Sprintf("Exited (%d) %s ago", end.Code, units.HumanDuration(time.Since(end.At)))
}

// nameTarget returns the name of the host to which a placement is moving.
func nameTarget(l *ledger.Ledger, p *ledger.Placement) string {
	if n := l.Node(p.Target()); n != nil {
		return n.Name
	}
	return p.Target()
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

// movesQuery is what a list asks for, as far as rows from the ledger must meet it.
type movesQuery struct {
	filters wire.Filters
	all     bool
	nodes   []string
	sees    func(owner string) bool

	positions Positions // for those rows
}

// admitsState reports whether the filters let a container in this state through.
func (q *movesQuery) admitsState(state container.ContainerState) bool {
	states := q.filters["status"]
	return (len(states) == 0 || slices.Contains(states, state)) && (len(q.filters["exited"]) == 0 || state != container.StateRestarting)
}

// admitsEnd is admitsState for the exit code that a container had before its move. End may be nil.
func (q *movesQuery) admitsEnd(end *ledger.End) bool {
	codes := q.filters["exited"]
	return len(codes) == 0 || end != nil && slices.Contains(codes, strconv.Itoa(end.Code))
}

// listMovedEnds returns the rows of a host that the filters "status" and "exited" miss: of containers that had ended before
// they moved. To their new engine they are created.
func (a *Containers) listMovedEnds(c *fleet.Call, on fleet.Answer, q *movesQuery, figures *turnFigures) []containerRow {
	f := maps.Clone(q.filters)
	if on.Err != nil || !slices.Contains(f["status"], container.StateExited) && (len(f["status"]) > 0 || len(f["exited"]) == 0 || !q.all) {
		return nil
	}
	ended := map[string]bool{}
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, p := range l.Placed(on.ID) {
			if end := p.EndBeforeMove(); end != nil && q.admitsEnd(end) {
				ended[p.ID] = true
			}
		}
	})
	if len(ended) == 0 {
		return nil
	}
	delete(f, "exited")
	f["status"] = []string{container.StateCreated}
	query := url.Values{"filters": {f.String()}, "size": c.URL.Query()["size"]}
	ctx, cancel := context.WithTimeout(c.Context(), decideTimeout)
	defer cancel()
	on.Body, on.Err = a.Hosts.Do(ctx, wire.Get, on.ID, c.EnginePath(""), query)
	rows, _ := a.HostRows(on, f, q.positions, figures) // it has accepted the other filters
	return slices.DeleteFunc(rows, func(r containerRow) bool { return !ended[r.placement] })
}

// completeMoves leaves one row for each container that has moved while the hosts were asked. Moving has the placements that
// were moving before. One that no engine has listed, because of its other name or its pause, gets a row from the ledger.
func (a *Containers) completeMoves(rows []containerRow, moving []*ledger.Placement, q *movesQuery) []containerRow {
	listed := map[string]bool{}
	rows = slices.DeleteFunc(rows, func(r containerRow) bool {
		if r.placement != "" && listed[r.placement] {
			return true
		}
		listed[r.placement] = true
		return r.placement != "" && !q.admitsState(readState(r.Data))
	})
	for _, before := range moving {
		p := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) *ledger.Placement { return l.Placement(before.ID) })
		if p == nil || listed[p.ID] || p.IsReviving() && !a.Hosts.Answers(p.Node) || !q.sees(p.Owner) || !p.IsFrozen() && !p.IsPausedByMove() && p.Container == before.Container {
			continue
		}
		node, id, state := p.Node, p.Container, container.StateExited
		if !p.IsMade() && p.IsMigrating() {
			node, id = p.Source(), p.Migration.Other.Container
		}
		if p.IsPausedByMove() || p.WasResumed() && !p.Rests() && !p.IsFrozen() {
			state = container.StateRestarting
		}
		x, is := a.holdings(p.Node, q.positions).placement(p), factsOf(p, id)
		x.Node = a.Hosts.Name(node)
		if !q.admitsState(state) || !q.admitsEnd(p.EndBeforeMove()) || len(q.filters["status"]) == 0 && !q.all && state != container.StateRestarting ||
			len(q.nodes) > 0 && !slices.Contains(q.nodes, x.Node) || !q.filters.MayMatch(is) {
			continue
		}
		row := bareRow(is, p.Image, p.Created.Unix(), x)
		row["State"], row["Status"] = wire.Raw(state), wire.Raw("Moving to "+a.Hosts.Name(before.Target()))
		if !p.IsMigrating() && p.Migrated != nil && p.Migrated.Why != "" {
			row["Status"] = wire.Raw("Starting after its move")
		}
		rows = append(rows, containerRow{id: id, placement: p.ID, created: p.Created.Unix(), Owner: p.Owner, account: p.Account, Data: wire.Raw(row)})
	}
	return rows
}

// showMoveInInspection is showMoveInRow for the inspection of a placement's container on a host. It also corrects the
// label by which the container was created on another one.
func showMoveInInspection(text []byte, p *ledger.Placement, host string) []byte {
	if p == nil || !p.IsMigrating() && p.Migrated == nil {
		return text
	}
	text = wire.Set(text, "Name", "/"+p.Name)
	text = wire.EditString(text, "Config/Labels/"+protocol.LabelNode, func(value string) string {
		if rule, err := wish.ParseRule(wish.Constraint + ":node==" + value); err == nil && rule.NamesHost() && !strings.ContainsAny(value, "=!") {
			return host
		}
		return value
	})
	var state container.ContainerState
	json.Unmarshal(wire.Field(text, "State/Status"), &state) // it stays empty
	set := func(values map[string]any) {
		for key, value := range values {
			text = wire.Set(text, "State/"+key, value)
		}
	}
	switch end := p.EndBeforeMove(); {
	case state == container.StateRunning:
	case p.IsPausedByMove():
		set(map[string]any{"Status": container.StateRestarting, "Running": true, "Restarting": true, "ExitCode": 0})
	case state == container.StateCreated && end != nil:
		set(map[string]any{"Status": container.StateExited, "ExitCode": end.Code, "FinishedAt": end.At, "OOMKilled": end.Cause == ledger.CauseMemory})
	}
	return text
}
