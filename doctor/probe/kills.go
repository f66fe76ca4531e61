package probe

import (
	"context"
	"slices"
	"sync"
	"time"

	"ddocker/doctor"
	"ddocker/machine/engine"
	"ddocker/machine/engine/survey"
)

const (
	// maxKills bounds the kills that are remembered, and the containers that are searched for more.
	maxKills = 50
	// byItself is how soon after a kill a start or removal counts as the engine's, by a restart policy or
	// --rm. A later one shows that somebody has dealt with it.
	byItself = 3 * time.Second
)

// kills remembers the engine's events about memory. Nothing else tells of a container that was removed
// or restarted at once, or that has lost only one of its processes.
type kills struct {
	mu   sync.Mutex
	list []doctor.Kill
}

// Notice takes an event of the engine. Describe returns what the cluster knows about its container. It does not block.
func (m *Machine) Notice(e engine.Event, describe func() doctor.Kill) {
	k := &m.kills
	k.mu.Lock()
	defer k.mu.Unlock()
	k.list = slices.DeleteFunc(k.list, func(old doctor.Kill) bool {
		dealtWith := e.Action == "update" || e.Action == "restart" || (e.Action == "start" || e.Action == "destroy") && time.Since(old.At) > byItself
		return old.ID == e.ID && (dealtWith || e.Action == "oom")
	})
	if e.Action == "oom" {
		kill := describe()
		kill.ID, kill.Name, kill.At = e.ID, e.Name, time.Now()
		k.list = append(k.list, kill)
		k.list = k.list[max(0, len(k.list)-maxKills):]
	}
}

// killed also asks the engine, for containers that ended before the agent started. For later ones the
// events are better: the engine also marks a container that lost a process long before its end.
func (m *Machine) killed(ctx context.Context) (func(*doctor.Facts), error) {
	m.kills.mu.Lock()
	suspects := slices.Clone(m.kills.list)
	m.kills.mu.Unlock()
	ended, err := survey.Killed(ctx, m.Engine, maxKills)
	if err != nil {
		return nil, err
	}
	for _, c := range ended {
		if !slices.ContainsFunc(suspects, func(k doctor.Kill) bool { return k.ID == c.ID }) {
			suspects = append(suspects, doctor.Kill{Container: c})
		}
	}
	var found []doctor.Kill
	for _, k := range suspects {
		switch c, err := survey.Inspect(ctx, m.Engine, k.ID); {
		case engine.IsNotFound(err) && k.Placed && !k.AutoRemove:
			continue // a retry, a move or its owner has dealt with it
		case engine.IsNotFound(err):
			k.Gone = true
		case err != nil:
			return nil, err
		case k.At.IsZero() && c.Killed.Before(m.Since):
			k.Container, k.At = c, c.Killed
		default:
			k.Container = c
		}
		if !k.At.IsZero() {
			found = append(found, k)
		}
	}
	return func(f *doctor.Facts) { f.Kills = found }, nil
}
