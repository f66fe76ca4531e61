package agent

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"ddocker/consensus/ledger"
)

// judgeQueue repeats the log. It returns the containers that got a place which one before them in the queue needed, the
// gangs that held a part of their places, and the GPUs that were overbooked.
func (s *simulation) judgeQueue() (wrong []string) {
	book, end := ledger.New(), uint64(0)
	s.hosts[0].inside().Log.View(func(l *ledger.Ledger) { end = l.Index() })
	waited, seen := map[string]bool{}, map[[2]string]bool{}
	whole := func(h *member) bool {
		book, wrong = ledger.New(), nil
		return h.stores.Commands(end, func(index uint64, at time.Time, data []byte) {
			for _, p := range book.Queue(at) {
				waited[p.ID] = true
			}
			wrong = slices.Concat(wrong, passed(book, index, at, data), findPartial(book), judgeShares(book, seen))
		})
	}
	if !slices.ContainsFunc(s.hosts, whole) {
		return []string{"no machine has the whole log any more"}
	}
	s.outcome.Waited = len(waited)
	for event := range seen {
		s.count(event[0])
	}
	return wrong
}

// passed applies a command. It returns the queued containers that had capacity before, and have none now
// because one behind them got it.
func passed(l *ledger.Ledger, index uint64, at time.Time, data []byte) (wrong []string) {
	line, fitsOn := capacityOf(l, at)
	if len(line) == 0 {
		l.Apply(index, at, data)
		return nil
	}
	held := holders(l)
	l.Apply(index, at, data)
	var c ledger.Command
	if json.Unmarshal(data, &c) != nil || c.Wake != nil && c.Wake.Runs || c.Adopt != nil {
		return nil // it ran already, or had its place before
	}
	_, now := capacityOf(l, at)
	for id, p := range holders(l) {
		if held[id] != nil || p.Replaces != "" {
			continue
		}
		for _, before := range line {
			if before == l.EntryOf(p).ID {
				break
			}
			if w := l.Placement(before); w != nil && w.Waits() && fitsOn[before] != "" && now[before] == "" {
				wrong = append(wrong, fmt.Sprintf("entry %d gave %s a place that %s needed, which stood in line before it", index, p.Name, w.Name))
			}
		}
	}
	return wrong
}

// capacityOf returns the containers in the queue, in order, and the hosts on which they have capacity.
func capacityOf(l *ledger.Ledger, at time.Time) (line []string, fitsOn map[string]string) {
	waiting, nodes := l.Next(at, func(p *ledger.Placement, _ string) bool { return !p.QueueEntry.Away })
	fitsOn = map[string]string{}
	for i, p := range waiting {
		line, fitsOn[p.ID] = append(line, p.ID), nodes[i]
	}
	return line, fitsOn
}

// holders returns the placements that hold something others may need.
func holders(l *ledger.Ledger) map[string]*ledger.Placement {
	all := map[string]*ledger.Placement{}
	for _, id := range l.NodeIDs() {
		for _, p := range l.Placed(id) {
			if !p.Rests() && p.Occupies() {
				all[p.ID] = p
			}
		}
	}
	return all
}

// idle returns the containers that wait although there is free capacity for them.
func (s *simulation) idle() (wrong []string) {
	s.hosts[0].inside().Log.View(func(l *ledger.Ledger) {
		_, fitsOn := capacityOf(l, time.Now())
		for _, id := range slices.Sorted(maps.Keys(fitsOn)) {
			if fitsOn[id] != "" && l.Placement(id).Container != "" { // else it is not made yet
				wrong = append(wrong, fmt.Sprintf("%s waits, although %s has room for it", l.Placement(id).Name, l.Node(fitsOn[id]).Name))
			}
		}
	})
	return wrong
}
