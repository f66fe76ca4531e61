package moves

import (
	"context"
	"fmt"
	"slices"

	"github.com/docker/go-units"

	"ddocker/api/fleet"
	"ddocker/consensus/ledger"
)

// A named volume that other containers mount, or that is not on the source, is no part of the container's move. It follows at the
// container's start.

// listTravelling returns the volumes whose files go along with the container.
func (m *planner) listTravelling() (travelling, staying []ledger.MountedVolume) {
	m.Cfg.Log.View(func(l *ledger.Ledger) { travelling, staying = l.SplitVolumes(m.p, m.Migrate.Volumes) })
	return travelling, staying
}

func (m *planner) willRun() bool { return m.Running || m.asked.Start || m.asked.Wait }

// examineStaying finds the volumes that could not follow the container. Such a volume ties it, or leads it to the volume's host.
func (m *planner) examineStaying(ctx context.Context) {
	_, staying := m.listTravelling()
	for _, mounted := range staying {
		ask, isHere := fleet.VolumeAsk{Name: mounted.Name, For: m.p}, false
		m.Cfg.Log.View(func(l *ledger.Ledger) {
			o := l.Object(ledger.Volume, mounted.Name)
			isHere = o == nil || o.Destination() == m.p.Node
			if followsLater := !m.willRun() || m.asked.Wait && isHere; followsLater && !m.asked.DryRun {
				ask.Limit = -1 // a drain or the queue would measure it for each of its containers
			} else if m.willRun() && !isHere && m.asked.Host == "" {
				ask.Limit = l.Settings().FollowLimit()
			}
		})
		v := m.JudgeVolume(ctx, ask)
		if v.Stay == fleet.StayRunning && slices.Equal(v.Running, []string{m.p.Container}) {
			v.Stay = fleet.StayNone // the move stops it
		}
		if v.Volume != nil {
			m.staying = append(m.staying, v)
		}
		switch {
		case v.Stay == fleet.StayNone:
		case !m.willRun() && (!isHere || v.MayFollowLater() || v.Stay == fleet.StayOff):
		case isHere, m.bound != nil && m.bound.Volume.Destination() != v.Volume.Destination():
			m.addTie(`%s, so it would not follow the container (see "ddocker ps -a --filter volume=%s")`, v.Why, mounted.Name)
		default:
			m.bound = &v
		}
	}
}

// followingBytes returns the size of the volumes that would have to follow the container to a node.
func (m *planner) followingBytes(node string) int64 {
	size, _ := fleet.SumTravel(m.staying, node)
	return size.Bytes()
}

// adviseTied returns the way out of a tie that only the ledger sees.
func (m *planner) adviseTied() string {
	if ledger.See(m.Cfg.Log, func(l *ledger.Ledger) bool { return !l.IsTiedBesideVolumes(m.p) }) {
		return "try again when they have run and stopped, or remove them"
	}
	return "recreate them together on the other host"
}

// bindTarget returns the one host that will do, or "". Target is the host that was asked for, if any.
func (m *planner) bindTarget(target string) (string, error) {
	if m.bound == nil {
		return target, nil
	}
	at, why := m.bound.Volume.Destination(), m.nameVolumes([]string{m.bound.Why})
	if target != "" && target != at {
		return "", refuseTied(m.Name, "can start only on host "+m.Hosts.Name(at), why)
	}
	m.passed = append(m.passed, "only "+m.Hosts.Name(at)+" will do: "+why[0])
	return at, nil
}

// describeStaying adds to the plan what becomes of the volumes that are not on the target.
func (m *planner) describeStaying(to string) {
	limit := ledger.See(m.Cfg.Log, (*ledger.Ledger).Settings).FollowLimit()
	for _, v := range m.staying {
		o, bytes := v.Volume, v.Size.Bytes()
		if o.Destination() == to {
			continue
		}
		name, fate := m.nameVolumes([]string{o.Name})[0], "follows when "+m.Name+" starts"
		switch {
		case m.willRun():
			m.Bytes, m.Files = m.Bytes+bytes, m.Files+v.Size.Files
			fate = "is copied while " + m.Name + " waits for its start"
		case limit == 0, bytes > limit:
			fate = fmt.Sprintf(`stays there: "ddocker volume move %s %s" brings it to %s`, name, m.Hosts.Name(to), m.Name)
		}
		if bytes > 0 {
			name += " (" + units.HumanSize(float64(bytes)) + ")"
		}
		m.Warnings = append(m.Warnings, fmt.Sprintf("volume %s is on host %s, and %s", name, m.Hosts.Name(o.Destination()), fate))
	}
}
