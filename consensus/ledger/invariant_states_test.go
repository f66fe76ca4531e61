package ledger

import (
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"time"
)

// applyChecked applies an entry, and fails if it changes a placement's state or presence in a way that
// container_transitions_test.go does not list. It also returns the transitions that the entry has made.
func applyChecked(t fataler, l *Ledger, index uint64, at time.Time, data []byte) (Result, []string) {
	t.Helper()
	before := maps.Clone(l.placements)
	result := l.Apply(index, at, data)
	var c Command
	if result.Refusal == nil || result.Refusal.Code == Unknown { // Confirms is carried out in spite of that refusal
		json.Unmarshal(data, &c) // the ledger has read it
	}
	changes, err := checkTransitions(&c, before, l.placements)
	if err != nil {
		t.Fatalf("%s: %v", data, err)
	}
	return result, changes
}

// checkTransitions returns the transitions between the placements before and after a command, or an
// error for one that is not listed.
func checkTransitions(c *Command, before, after map[string]*Placement) (changes []string, err error) {
	all := maps.Clone(before)
	maps.Copy(all, after)
	for id := range all {
		was, is, verbs := before[id], after[id], verbsOf(c)
		if is.Gang() != nil {
			verbs = append([]string{"Gang"}, verbs...)
		}
		if was.IsMigrating() && is != nil && !is.IsMigrating() && is.Migrated.Why != "" {
			verbs = append([]string{"Abort"}, verbs...)
		}
		if was.IsMigrating() && c.Displace != nil { // it stops the container before it calls the move off
			verbs = append(verbs, "Stop")
		}
		if was.IsRestoring() && was.Migration.Restore.Lost && is == nil {
			verbs = append([]string{"Abort"}, verbs...)
		}
		if done := c.Proceed; done != nil && done.To == MigrationDone && done.Placement != id && before[done.Placement].IsRestoring() {
			verbs = append([]string{"Displace"}, verbs...) // the other users of its volumes are given up
		}
		if changes, err = addTransition(changes, stateTransitions(), verbs, was.State(), is.State()); err != nil {
			return nil, fmt.Errorf("placement %s: %w", id, err)
		}
		if confirmsNothing(c, id) {
			continue
		}
		if changes, err = addTransition(changes, presenceTransitions(), verbs, was.Presence(), is.Presence()); err != nil {
			return nil, fmt.Errorf("placement %s: %w", id, err)
		}
	}
	return changes, nil
}

func addTransition[T State | Presence](changes []string, listed []transition[T], verbs []string, from, to T) ([]string, error) {
	if from == to {
		return changes, nil
	}
	for _, verb := range verbs {
		if made := (transition[T]{verb, from, to}); slices.Contains(listed, made) {
			return append(changes, made.describe()), nil
		}
	}
	return nil, fmt.Errorf("%v must not lead from %v to %v", verbs, from, to)
}

func (t transition[T]) describe() string { return fmt.Sprint(t.by, " from ", t.from, " to ", t.to) }

// verbsOf returns the names of the verbs that a command has. Only a damaged one has several.
func verbsOf(c *Command) (verbs []string) {
	for field, value := range reflect.ValueOf(*c).Fields() {
		if value.Kind() == reflect.Pointer && !value.IsNil() {
			verbs = append(verbs, field.Name)
		}
	}
	if c.Confirms != nil {
		verbs = append(verbs, "Confirm")
	}
	return verbs
}

// confirmsNothing reports whether the command confirms the placement without a container. No holder
// sends that, but a damaged entry may read so, and the ledger then forgets the container.
func confirmsNothing(c *Command, placement string) bool {
	empty := func(one Confirm) bool { return one.Placement == placement && one.Container == "" }
	return c.Confirm != nil && empty(*c.Confirm) || c.Confirms != nil && slices.ContainsFunc(*c.Confirms, empty)
}
