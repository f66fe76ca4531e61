package containers

import (
	"cmp"
	"encoding/json"
	"maps"
	"path"
	"slices"
	"strconv"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/network"
	"github.com/docker/go-connections/nat"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/sched"
)

// What lists and inspections show of a container for which no engine answers.

// stateUnreachable is the state of such a container, unless it is lost or the ledger knows its exit code.
const stateUnreachable = "unreachable"

// unknownExit stands for the exit code of such a container. A script that takes "not running" for an end must not see a success.
const unknownExit = -1

// isIdle reports whether the ledger knows that the container of a placement, which may be nil, has ended, waits, or was stopped.
func isIdle(p *ledger.Placement) bool { return p != nil && (p.Rests() || p.Stopped || p.Muted) }

// findEnd returns how the container of a placement, which may be nil, has ended for good, if its host has reported that.
func findEnd(p *ledger.Placement) *ledger.End {
	if p.State() != ledger.StateResting {
		return nil
	}
	return p.End
}

// absentRows returns the containers that the ledger knows on a host that does not answer.
func (a *Containers) absentRows(on fleet.Answer, known *Holdings, f wire.Filters) []containerRow {
	var rows []containerRow
	mayServe, ip := a.MayServe(on.ID, on.Err), a.onlyAddress(on.ID)
	add := func(p *ledger.Placement, is *wire.Facts, image string, created int64, x protocol.ContainerExtra) {
		r := containerRow{id: is.ID, created: created, Owner: x.Owner, account: x.Account, idle: isIdle(p), end: findEnd(p)}
		last := a.lastRows.recall(is.ID, p, mayServe)
		if last != nil { // some proxies read only lists
			is.Labels = nil
			json.Unmarshal(wire.Field(last, "Labels"), &is.Labels) // CompleteRow wrote them
		}
		if !f.MayMatch(is) || !r.idle && !admitsServing(f) {
			return
		}
		x.Node, x.Unreachable = on.Name, true
		row := bareRow(is, image, created, x)
		switch {
		case r.end != nil:
			row["State"], row["Status"] = wire.Raw(container.StateExited), wire.Raw(DescribeExit(r.end)+" (host down)")
		case r.idle && p.Stopped:
			row["Status"] = wire.Raw("Host down, stopped")
		case r.idle:
			row["Status"] = wire.Raw("Host down, not running")
		default:
			row["Ports"] = wire.Raw(listPorts(is.Ports))
		}
		if last != nil {
			row["NetworkSettings"] = wire.Field(last, "NetworkSettings")
		}
		r.Data = showAddressInRow(wire.Raw(row), ip)
		rows = append(rows, r)
	}
	for _, id := range slices.Sorted(maps.Keys(known.Placed)) {
		p := known.Placed[id]
		if !p.IsFrozen() || p.IsReviving() { // see completeMoves
			add(p, factsOf(p, id), p.Image, p.Created.Unix(), known.placement(p))
		}
	}
	for i := range known.outsiders {
		o := &known.outsiders[i]
		if ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool { return l.IsFormer(o.ID) }) {
			continue
		}
		add(nil, &wire.Facts{ID: o.ID, Name: o.Name, ImageID: o.ImageID, Ports: o.Grant.Ports}, o.Image, o.Created.Unix(), known.outsider(o.ID, &o.Grant))
	}
	return rows
}

// admitsServing reports whether a list has a container that may be serving, as far as only its engine could judge the filters.
// Scripts pass lists such as that of status=exited to "rm -f", which gives a container up.
func admitsServing(f wire.Filters) bool {
	mayRun := (len(f["status"]) == 0 || slices.Contains(f["status"], container.StateRunning)) && len(f["exited"]) == 0
	needsEngine := len(f["expose"]) > 0 || slices.ContainsFunc(f["volume"], path.IsAbs)
	return mayRun && !needsEngine && !slices.Contains(f["health"], container.Unhealthy)
}

// admitsIdle reports whether a list has a container that the ledger knows not to run. End is nil if its state is not known.
func (q *movesQuery) admitsIdle(end *ledger.End) bool {
	states := q.filters["status"]
	if len(states) == 0 && !q.all {
		return false
	}
	if end != nil {
		return q.admitsState(container.StateExited) && q.admitsEnd(end)
	}
	return q.admitsState(container.StateExited) || q.admitsState(container.StateCreated)
}

func listPorts(granted []sched.Binding) []container.Port {
	ports := []container.Port{}
	for _, b := range granted {
		ports = append(ports, container.Port{IP: cmp.Or(b.IP, "0.0.0.0"), PrivatePort: b.Container, PublicPort: b.Host, Type: b.Proto})
	}
	return ports
}

// inspectAbsent returns the inspection of a container for which no engine answers.
func (a *Containers) inspectAbsent(t ledger.Target, away *fleet.Absence) []byte {
	text := a.lastInspections.recall(t.Container, t.Placement, away.MayServe)
	if text == nil {
		text = wire.Raw(describePlacement(a.placementOf(t), away))
	}
	return wire.Edit(wire.Set(text, "State/Error", away.Says), "Config/Labels", func(has []byte) []byte {
		labels := map[string]string{}
		if string(has) != "null" {
			json.Unmarshal(has, &labels) // none, if it fails
		}
		labels[protocol.LabelUnreachable] = away.Host
		return wire.Raw(labels)
	})
}

// placementOf returns a container's placement, or what the ledger knows of one that was made outside the cluster in that form.
func (a *Containers) placementOf(t ledger.Target) *ledger.Placement {
	if t.Placement != nil {
		p := *t.Placement
		p.Container = t.Container
		return &p
	}
	p := &ledger.Placement{Name: t.Name, Container: t.Container, Owner: t.GivenTo}
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		if n := l.Node(t.Node); n != nil {
			for _, o := range n.Observed.Containers {
				if o.ID == t.Container {
					p.Image, p.ImageID, p.Created, p.Grant = o.Image, o.ImageID, o.Created, o.Grant
				}
			}
		}
	})
	return p
}

// describePlacement returns an inspection from the ledger alone. It has no addresses, so that no proxy sends requests there.
func describePlacement(p *ledger.Placement, away *fleet.Absence) container.InspectResponse {
	stamp := func(at time.Time) string { return at.UTC().Format(time.RFC3339Nano) }
	state := &container.State{Status: stateUnreachable, ExitCode: unknownExit, StartedAt: stamp(p.Woke), FinishedAt: stamp(time.Time{})}
	if end := findEnd(p); away.IsLost {
		state.Status = stateLost
	} else if end != nil {
		state.Status, state.ExitCode, state.FinishedAt, state.OOMKilled = container.StateExited, end.Code, stamp(end.At), end.Cause == ledger.CauseMemory
	}
	labels := wire.WithOwner(p.Labels, p.Owner)
	labels[protocol.LabelNode] = away.Host
	ports := nat.PortMap{}
	if !away.IsLost && !isIdle(p) {
		for _, b := range listPorts(p.Grant.Ports) {
			port := nat.Port(strconv.Itoa(int(b.PrivatePort)) + "/" + b.Type)
			ports[port] = append(ports[port], nat.PortBinding{HostIP: b.IP, HostPort: strconv.Itoa(int(b.PublicPort))})
		}
	}
	mounts := []container.MountPoint{}
	for _, name := range p.Volumes {
		mounts = append(mounts, container.MountPoint{Type: "volume", Name: name})
	}
	settings := &container.NetworkSettings{Networks: map[string]*network.EndpointSettings{}}
	settings.Ports = ports
	return container.InspectResponse{
		ContainerJSONBase: &container.ContainerJSONBase{
			ID: cmp.Or(p.Container, p.ID), Name: "/" + p.Name, Created: stamp(p.Created), Args: []string{}, Image: p.ImageID, State: state,
			HostConfig: &container.HostConfig{AutoRemove: p.AutoRemove, PortBindings: ports},
		},
		Config:          &container.Config{Image: p.Image, Labels: labels, Env: []string{}},
		Mounts:          mounts,
		NetworkSettings: settings,
	}
}
