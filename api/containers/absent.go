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
	"ddocker/api/status"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/sched"
)

// What lists and inspections show of a container for which no engine answers.

// unknownExit stands for the exit code of such a container. A script that takes "not running" for an end must not see a success.
const unknownExit = -1

// absentRows returns the containers that the ledger knows on a host that does not answer.
func (a *Containers) absentRows(on fleet.Answer, known *Holdings, f wire.Filters) []containerRow {
	var rows []containerRow
	mayServe, ip := a.MayServe(on.ID, on.Err), a.onlyAddress(on.ID)
	add := func(s status.Status, is *wire.Facts, image string, created int64, x protocol.ContainerExtra) {
		r := containerRow{id: is.ID, created: created, Owner: x.Owner, account: x.Account, idle: s.IsInactive}
		last := a.lastRows.recall(is.ID, s.Placement, mayServe && !s.IsInactive)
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
		case s.State == container.StateExited:
			r.end = s.End
			row["State"], row["Status"] = wire.Raw(s.State), wire.Raw(status.DescribeExit(s.End, time.Now())+" (host down)")
		case s.StoppedByUser:
			row["Status"] = wire.Raw("Host down, stopped")
		case s.IsInactive:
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
	facts := status.Facts{Reach: a.WhyAbsent(on.ID)}
	for _, id := range slices.Sorted(maps.Keys(known.Placed)) {
		p := known.Placed[id]
		if s, x := known.describe(p, facts); s.Phase != status.Moving || p.IsRestoring() { // see completeMoves
			add(s, factsOf(p, id), p.Image, p.Created.Unix(), x)
		}
	}
	for i := range known.unmanaged {
		o := &known.unmanaged[i]
		if ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool { return l.IsFormer(o.ID) }) {
			continue
		}
		is := &wire.Facts{ID: o.ID, Name: o.Name, ImageID: o.ImageID, Ports: o.Grant.Ports}
		add(status.Status{Phase: status.Unreachable}, is, o.Image, o.Created.Unix(), known.describeUnmanaged(o.ID, &o.Grant))
	}
	return rows
}

// lostRows returns the lost containers that the caller sees, and that the filters may match.
func (a *Containers) lostRows(q *listQuery) (rows []containerRow) {
	known := Holdings{figures: q.figures}
	for _, lost := range a.Records(ledger.Lost) {
		p := lost.Placement
		is := factsOf(p, lost.ID())
		if !q.nodes.Admits(lost.Host) || !q.filters.MayMatch(is) || !q.sees(p.Owner) {
			continue
		}
		x := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) protocol.ContainerExtra {
			return known.format(l, new(status.Of(l, status.Facts{Record: lost})))
		})
		x.Node, x.Lost, x.Ports, x.GPUs = lost.Host, true, nil, nil // the ports and GPUs are free again
		r := bareRow(is, p.Image, p.Created.Unix(), x)
		r["State"], r["Status"] = wire.Raw(status.StateLost), wire.Raw(status.NameLoss(lost))
		rows = append(rows, containerRow{id: is.ID, created: p.Created.Unix(), stamp: p.Created.UnixNano(), Owner: p.Owner, account: p.Account, Data: wire.Raw(r)})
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
func (q *listQuery) admitsIdle(end *ledger.End) bool {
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
func (a *Containers) inspectAbsent(s status.Status, away *fleet.Absence) []byte {
	text := a.lastInspections.recall(s.Container, s.Placement, away.MayServe && !s.IsInactive)
	if text == nil {
		text = wire.Raw(describePlacement(a.placementOf(s.Target), s))
	}
	return wire.Edit(wire.Set(text, "State/Error", away.Says), "Config/Labels", func(has []byte) []byte {
		labels := map[string]string{}
		if string(has) != "null" {
			json.Unmarshal(has, &labels) // none, if it fails
		}
		labels[protocol.LabelUnreachable] = s.Host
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
func describePlacement(p *ledger.Placement, s status.Status) container.InspectResponse {
	stamp := func(at time.Time) string { return at.UTC().Format(time.RFC3339Nano) }
	state := &container.State{Status: s.State, ExitCode: unknownExit, StartedAt: stamp(p.Woke), FinishedAt: stamp(time.Time{})}
	if s.State == container.StateExited {
		state.ExitCode, state.FinishedAt, state.OOMKilled = s.End.Code, stamp(s.End.At), s.Has(protocol.ConditionOutOfMemory)
	}
	labels := wire.WithOwner(p.Labels, p.Owner)
	labels[protocol.LabelNode] = s.Host
	ports := nat.PortMap{}
	if s.Phase != status.Lost && !s.IsInactive {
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
