package containers

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"sync"

	"ddocker/api/request"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/sched"
)

// peer is a container of a group that moves to another host, or the new container for which the
// group moves.
type peer struct {
	*ledger.Placement
	body []byte   // recreates the container
	with []string // IDs of the group's placements whose containers it shares something with
	tied bool     // it shares something with a container outside the group
}

// findShares finds out which containers of a group share something with each other.
func (a *Containers) findShares(group []*peer) {
	for _, m := range group {
		m.findShares(a, group)
	}
}

// findShares finds the containers of the group that m shares something with. It makes m's body
// refer to them by name, because their IDs change with the move.
func (m *peer) findShares(a *Containers, group []*peer) {
	var top, host wire.Row
	var spec request.Spec
	if json.Unmarshal(m.body, &spec) != nil || json.Unmarshal(m.body, &top) != nil || json.Unmarshal(top["HostConfig"], &host) != nil {
		return // cannot happen: an engine wrote the body, or order has read it
	}
	nameOf := func(ref string) string {
		ref = strings.TrimPrefix(ref, "/")
		name := ref
		a.Cfg.Log.View(func(l *ledger.Ledger) {
			t, refusal := l.Resolve(ref)
			if refusal != nil || t.Placement == nil || !slices.ContainsFunc(group, func(g *peer) bool { return g.ID == t.Placement.ID }) {
				m.tied = true
				return
			}
			m.with, name = append(m.with, t.Placement.ID), t.Name
		})
		return name
	}
	for key, mode := range map[string]string{"NetworkMode": spec.HostConfig.NetworkMode, "IpcMode": spec.HostConfig.IpcMode, "PidMode": spec.HostConfig.PidMode} {
		if ref, ok := strings.CutPrefix(mode, "container:"); ok {
			host[key] = wire.Raw("container:" + nameOf(ref))
		}
	}
	for key, list := range map[string][]string{"VolumesFrom": spec.HostConfig.VolumesFrom, "Links": spec.HostConfig.Links} {
		for i, from := range list {
			ref, rest, more := strings.Cut(from, ":")
			if list[i] = nameOf(ref); more {
				list[i] += ":" + rest[strings.LastIndex(rest, "/")+1:] // engines report the alias as a path
			}
		}
		if len(list) > 0 {
			host[key] = wire.Raw(list)
		}
	}
	if len(m.with) > 0 {
		top["HostConfig"] = wire.Raw(host)
		m.body = wire.Raw(top)
	}
}

// free reports whether the container is tied to its host only by containers that move with it.
func (m *peer) free() bool {
	return len(m.with) > 0 && !m.tied && !m.Apart && m.Request.FollowsCompanion()
}

// wants returns what the container needs from the host to which the group moves.
func (m *peer) wants() sched.Request {
	r := m.Request
	if m.free() {
		r.Host, r.HostReason = "", ""
	}
	return r
}

// carryAll makes the containers of a group that has moved. Each is made after the containers that
// it refers to.
func (a *Containers) carryAll(ctx context.Context, group []*peer, index uint64) {
	made := map[string]bool{}
	for len(group) > 0 {
		ready := func(m *peer) bool {
			return !slices.ContainsFunc(m.with, func(id string) bool { return id != m.ID && !made[id] })
		}
		now := slices.DeleteFunc(slices.Clone(group), func(m *peer) bool { return !ready(m) })
		if len(now) == 0 {
			now = group // they refer to each other in a circle
		}
		var carrying sync.WaitGroup
		for _, m := range now {
			made[m.ID] = true
			carrying.Go(func() {
				if err := a.carry(ctx, m.Placement, index, m.body); err != nil {
					a.Log.Warn("could not move a container with its project", "container", m.Name, "err", err)
				}
			})
		}
		carrying.Wait()
		group = slices.DeleteFunc(slices.Clone(group), func(m *peer) bool { return made[m.ID] })
	}
}
